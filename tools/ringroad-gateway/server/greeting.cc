#include "tools/ringroad-gateway/server/greeting.h"

#include "tools/ringroad-gateway/jetstream/json.h"

namespace ringroad::gateway {

std::string info_line(const Info& info, std::uint64_t client_id, const std::string& client_host) {
  // Clients choose the features that they use by the version of nats-server.
  Json json = {{"server_id", info.id},   {"server_name", info.name},
               {"version", "2.10.0"},    {"proto", 1},
               {"go", "none"},           {"host", info.host},
               {"port", info.port},      {"headers", true},
               {"jetstream", true},      {"max_payload", info.payload_bytes_max},
               {"client_id", client_id}, {"cluster", info.cluster}};
  if (!client_host.empty()) json["client_ip"] = client_host;
  if (info.has_tls) json["tls_required"] = true;
  if (info.needs_certificate) json["tls_verify"] = true;
  if (info.asks) json["auth_required"] = true;
  if (info.is_leaving) json["ldm"] = true;
  if (info.addresses.size() > 1) json["connect_urls"] = info.addresses;
  return "INFO " + text_of(json) + "\r\n";
}

std::optional<Connect> parse_connect(std::string_view text) {
  const Json json = parse_object(text);
  Fields fields(json);
  Connect connect{.greeting = {.is_verbose = fields.flag("verbose", true),
                               .is_pedantic = fields.flag("pedantic", true),
                               .wants_echo = fields.flag("echo", true),
                               .knows_headers = fields.flag("headers"),
                               .wants_no_responders = fields.flag("no_responders"),
                               .takes_news = fields.number("protocol") >= 1},
                  .token = fields.text("auth_token", fields.text("pass"))};
  if (!fields.are_right() || text.find('{') == std::string_view::npos) return std::nullopt;
  return connect;
}

}  // namespace ringroad::gateway
