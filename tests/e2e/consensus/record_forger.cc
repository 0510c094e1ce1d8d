// Does to the cluster's record what a compromised node can: it uses control's flag to write a key,
// or without a value to delete all the record's keys.
//
// usage: record-forger SOCKET [NAME VALUE]
#include <iostream>

#include "asio/co_spawn.hpp"
#include "consensus/machine/record_keys.h"
#include "control/base/rethrow.h"
#include "control/registry/registry_link.h"

int main(int argc, char** argv) {
  using namespace ringroad;  // NOLINT(google-build-using-namespace)
  if (argc != 2 && argc != 4) return 2;
  const std::string key = std::string(machine::kRecordKeys) + (argc == 4 ? argv[2] : "");
  RegistryQuestion question{.request = {.kind = machine::Kind::kDelete,
                                        .flags = machine::kOfRange,
                                        .key = bytes_in(key),
                                        .end = bytes_in(machine::kRecordKeysEnd)},
                            .flags = host::kOfRecord};
  if (argc == 4) {
    question.request = {.kind = machine::Kind::kPut,
                        .key = bytes_in(key),
                        .value = bytes_in(std::string_view(argv[3]))};
  }
  asio::io_context loop{1};
  control::RegistryLink link(loop, argv[1]);
  dist_registry_error_t error = DIST_REGISTRY_TIMED_OUT;
  asio::co_spawn(loop, link.run(), control::rethrow);
  asio::co_spawn(loop, link.ask(question, seconds(60)),
                 [&](const std::exception_ptr&, const control::RegistryReply& reply) {
                   error = reply.error;
                   link.stop();
                 });
  loop.run();
  std::cout << dist_registry_strerror(error) << "\n";
  return error == DIST_REGISTRY_OK ? 0 : 1;
}
