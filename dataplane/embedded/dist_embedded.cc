// The C functions of dist_embedded.h. No exception leaves them.
#include "dataplane/client/dist_embedded.h"

#include <cstdio>
#include <exception>

#include "dataplane/client/embedding.h"
#include "dataplane/embedded/embedded_node.h"
#include "dataplane/system/standard_streams.h"

struct dist_embedded {
  std::unique_ptr<ringroad::EmbeddedNode> node;
};

namespace {

dist_net_error_t fail_with(dist_net_error_t error, const absl::Status& status) {
  return ringroad_private_fail(error, std::string(status.message()).c_str());
}

void log_to_stderr(void* /*user*/, const char* text) {
  std::fprintf(stderr, "ringroad: %s\n", text);
}

}  // namespace

dist_net_error_t dist_embedded_start(const char* config_file, dist_embedded_log_t log, void* user,
                                     dist_embedded_t** node) try {
  if (config_file == nullptr || node == nullptr) {
    return ringroad_private_fail(DIST_NET_INVALID_ARGUMENT, "config_file or node is NULL");
  }
  if (!ringroad::hold_standard_streams(O_CLOEXEC)) {
    return ringroad_private_fail(DIST_NET_UNAVAILABLE, "/dev/null cannot be opened");
  }
  const auto config = ringroad::read_config(config_file);
  if (!config.ok()) return fail_with(DIST_NET_CONFIGURATION, config.status());
  if (log == nullptr) log = log_to_stderr;
  auto started = ringroad::EmbeddedNode::start(
      *config, [log, user](const std::string& text) { log(user, text.c_str()); });
  if (!started.ok()) {
    const bool is_second = absl::IsAborted(started.status());
    return fail_with(is_second ? DIST_NET_ALREADY_STARTED : DIST_NET_UNAVAILABLE, started.status());
  }
  *node = new dist_embedded{*std::move(started)};
  return DIST_NET_SUCCESS;
} catch (const std::exception& error) {
  return ringroad_private_fail(DIST_NET_NO_MEMORY, error.what());
}

void dist_embedded_stop(dist_embedded_t* node) { delete node; }
