// A node inside the program, in C++20. dist_embedded.h has its contract. Link with
// ringroad::embedded, or with `pkg-config --libs ringroad-embedded`.
//
//   ringroad::EmbeddedNode embedded("node.json");
//   ringroad::Node node(embedded.options());
#ifndef RINGROAD_EMBEDDED_HPP
#define RINGROAD_EMBEDDED_HPP

#include <functional>
#include <string>

#include "dist_embedded.h"
#include "ringroad_result.hpp"

namespace ringroad::inline agents_v1 {

// Runs a node until the object is destroyed. A process can start only one, and only once. The
// constructor throws NetError.
class EmbeddedNode {
 public:
  // The node's threads call `log`, one at a time, and it must not throw. If it is empty, the node
  // logs to standard error.
  explicit EmbeddedNode(std::string config_file, std::function<void(std::string_view)> log = {})
      : config_file_(std::move(config_file)), log_(std::move(log)) {
    dist_embedded_t* node = nullptr;
    Status(dist_embedded_start(config_file_.c_str(), log_ ? on_log : nullptr, this, &node)).check();
    node_.reset(node);
  }
  EmbeddedNode(const EmbeddedNode&) = delete;
  EmbeddedNode& operator=(const EmbeddedNode&) = delete;

  // The options with which a Node, Keys, Replica or Client attaches to this node. They point into
  // this object.
  NodeOptions options() const noexcept {
    NodeOptions options{};
    options.config_file = config_file_.c_str();
    return options;
  }

 private:
  static void on_log(void* self, const char* text) noexcept {
    static_cast<EmbeddedNode*>(self)->log_(text);
  }

  const std::string config_file_;
  const std::function<void(std::string_view)> log_;
  internal::Owned<dist_embedded_t, dist_embedded_stop> node_;
};

}  // namespace ringroad::inline agents_v1

#endif
