// Lets a test see results dropped, without the GiB or the hour that it takes otherwise.
//
//   shrink-results NODE          each stream of results keeps only its latest entry
//   shrink-results NODE age      it keeps each for a millisecond
//   shrink-results NODE remove   it goes
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "consensus/agent/formats.h"
#include "dataplane/client/registry.h"

int main(int argc, char** argv) {
  using namespace ringroad;
  using machine::Kind;
  constexpr std::uint32_t kTimeoutMs = 60'000;
  dist_net_options_t where{};
  where.node_id = argc >= 2 ? static_cast<raft_node_id_t>(std::atoi(argv[1])) : 0;
  const std::string how = argc == 3 ? argv[2] : "";
  dist_registry_t* registry = nullptr;
  if (dist_registry_open(&where, &registry) != DIST_NET_SUCCESS) return 1;

  const std::string from = agent::results_name(0), end = agent::end_of(from.substr(0, 2));
  const RegistryEnd listed = registry->ask(
      {.request = {.kind = Kind::kListStreams, .key = bytes_in(from), .end = bytes_in(end)}},
      kTimeoutMs);
  if (listed.error != DIST_REGISTRY_OK) return 1;
  const agent::Buffer body(listed.body.begin(), listed.body.end());
  machine::AnswerReader reader(body);
  for (machine::StreamItem stream; reader.take(stream);) {
    stream.keep.bytes_max = 1;
    if (how == "age") stream.keep = {.age_max = milliseconds(1)};
    agent::Buffer keep;
    machine::append_item(stream.keep, keep);
    machine::Request request{.kind = Kind::kDeclare, .key = stream.name, .value = keep};
    if (how == "remove") request = {.kind = Kind::kRemoveStream, .key = stream.name};
    if (registry->ask({.request = request}, kTimeoutMs).error != DIST_REGISTRY_OK) return 1;
    std::puts(stream.last != 0 && stream.first > stream.last ? "emptied" : "shrunk");
  }
  dist_registry_close(registry);
  return 0;
}
