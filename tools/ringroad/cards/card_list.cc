#include "tools/ringroad/cards/card_list.h"

#include "dataplane/system/text.h"
#include "drivers/card_checks.h"
#include "tools/ringroad/cards/card_binding.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// Why the card cannot be bound, or what else stands in a node's way then. Empty: nothing.
std::string note_on(const absl::StatusOr<CardBinding>& binding, const std::string& root) {
  if (!binding.ok()) return std::string(binding.status().message());
  Card bound = binding->card;
  if (!binding->driver.empty()) bound.driver = binding->driver;
  const auto fault = find_machine_fault(bound, "", root);
  return fault ? cat(fault->cause, "; fix: ", fault->fix) : "";
}

json card_json(const Card& card, const std::string& root) {
  const auto or_null = [](std::optional<std::uint32_t> number) {
    return number ? json(*number) : json();
  };
  const auto binding = plan_bind(card.address, /*may_cut_off=*/false, root);
  return {{"address", card.address},
          {"model", card.model},
          {"interfaces", card.interfaces.empty() ? card.former_interfaces : card.interfaces},
          {"driver", card.driver.empty() ? json() : json(card.driver)},
          {"numa_node", or_null(card.numa_node)},
          {"iommu_group", or_null(card.has_iommu ? card.iommu_group : std::nullopt)},
          {"is_bound", card.is_bifurcated() ? binding.ok() : card.is_free_for_dpdk()},
          {"can_bind", binding.ok()},
          {"note", note_on(binding, root)}};
}

}  // namespace

json card_list(const std::string& root) {
  json cards = json::array();
  for (const Card& card : list_cards(root)) cards.push_back(card_json(card, root));
  return {{"schema_version", 1}, {"cards", std::move(cards)}};
}

std::string card_list_text(const json& list, const Look& look) {
  const json& cards = list_of(list, "cards");
  if (cards.empty()) return "this machine has no PCI network card\n";
  const auto interfaces = [](const json& card) {
    return or_dash(printable(join(card["interfaces"].get<std::vector<std::string>>(), ",")));
  };
  const auto bind = [](const json& card) {
    if (flag_of(card, "is_bound")) return Cell{"done", Tone::kGood};
    return flag_of(card, "can_bind") ? Cell{"yes"} : Cell{"no", Tone::kWarning};
  };
  std::string text = table_of(cards, {{{"ADDRESS"}, field("address")},
                                      {{"MODEL", false, 9}, field("model")},
                                      {{"INTERFACE"}, interfaces},
                                      {{"DRIVER"}, field("driver")},
                                      {{"NUMA", true}, field("numa_node", figure_text)},
                                      {{"IOMMU", true}, field("iommu_group", figure_text)},
                                      {{"BIND"}, bind}})
                         .text(look);
  for (const json& card : cards) {
    const std::string note = text_of(card, "note");
    if (!note.empty()) text += wrapped("! " + note, look.columns, "  ") + "\n";
  }
  return text;
}

}  // namespace ringroad::cli
