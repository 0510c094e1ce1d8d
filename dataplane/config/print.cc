// A configuration as JSON, in the order of its lists of keys.
#include <string>

#include "dataplane/config/check.h"
#include "dataplane/config/config.h"
#include "dataplane/config/keys.h"

namespace ringroad {
namespace {

using Ordered = nlohmann::ordered_json;

Ordered document_of(const NodeConfig& config) {
  Ordered document = config;
  for (Ordered& port : document["ports"]) {
    const auto kind = port["kind"].get<PortKind>();
    for (const std::string& key : keys_of_other_kinds(kind)) port.erase(key);
  }
  return document;
}

// Removes the values that are as in `defaults`, and the objects that had no others.
void erase_defaults(Ordered& object, const Ordered& defaults) {
  for (const auto& [key, value] : defaults.items()) {
    Ordered& own = object[key];
    if (own.is_object()) erase_defaults(own, value);
    if (own == value || own == Ordered::object()) object.erase(key);
  }
}

std::string text_of(const Ordered& document) {
  return document.dump(2, ' ', false, Ordered::error_handler_t::replace) + "\n";
}

}  // namespace

std::string print_config(const NodeConfig& config) { return text_of(document_of(config)); }

std::string print_started_config(const NodeConfig& config) {
  Ordered document = document_of(config);
  NodeConfig defaults;
  defaults.security.tls_directory = default_tls_directory(config.local_node.node_id);
  erase_defaults(document, document_of(defaults));
  return text_of(document);
}

}  // namespace ringroad
