#include "tools/ringroad-gen/node_ports.h"

#include "dataplane/client/control_call.h"
#include "dataplane/system/text.h"
#include "drivers/port_kinds.h"

namespace ringroad::gen {
namespace {

using nlohmann::json;

CardReading card_in(const json& card, std::uint32_t port) {
  const json& firmware = card.at("firmware");
  CardReading reading{.port = port,
                      .device = printable(card.at("device").get<std::string>()),
                      .driver = printable(card.at("driver").get<std::string>()),
                      .firmware = firmware.is_null() ? "" : printable(firmware.get<std::string>()),
                      .omitted = card.at("counters_omitted").get<std::uint32_t>()};
  for (const auto& [name, value] : card.at("counters").items()) {
    reading.counters.push_back({printable(name), value.get<std::uint64_t>()});
  }
  return reading;
}

NodePorts ports_in(const json& answer) {
  NodePorts ports{.are_all_null = !answer.at("ports").empty()};
  for (const json& port : answer.at("ports")) {
    ports.are_all_null &= port.at("kind") == row_of(PortKind::kNull).name;
    for (const json& card : port.value("cards", json::array())) {
      ports.cards.push_back(card_in(card, port.at("index").get<std::uint32_t>()));
    }
  }
  return ports;
}

}  // namespace

absl::StatusOr<NodePorts> ask_for_ports(const std::string& control_socket) {
  constexpr std::uint32_t kTimeoutMs = 1'000;
  json answer;
  if (const auto fault =
          client::call_control(control_socket, "port.list", json::object(), kTimeoutMs, answer)) {
    return absl::UnavailableError(printable(fault.text));
  }
  try {
    return ports_in(answer);
  } catch (const json::exception&) {
    return absl::InternalError("the control process's answer to port.list cannot be read");
  }
}

}  // namespace ringroad::gen
