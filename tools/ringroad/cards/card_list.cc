#include "tools/ringroad/cards/card_list.h"

#include "dataplane/system/text.h"
#include "drivers/card_checks.h"
#include "tools/ringroad/cards/bond_binding.h"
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

json bond_json(const KernelBond& bond, const std::string& root) {
  const auto binding = plan_bond_bind(bond, /*may_cut_off=*/false, root);
  std::string note(binding.status().message());
  for (std::size_t i = 0; binding.ok() && note.empty() && i < binding->members.size(); ++i) {
    note = note_on(binding->members[i], root);
  }
  return {{"name", bond.name},
          {"mode", bond.mode},
          {"mac", bond.mac},
          {"members", bond.members},
          {"is_bound", binding.ok() && binding->is_done()},
          {"can_bind", binding.ok()},
          {"note", note}};
}

std::string names_text(const json& names) {
  return or_dash(printable(join(names.get<std::vector<std::string>>(), ",")));
}

Cell bind_cell(const json& card) {
  if (flag_of(card, "is_bound")) return Cell{"done", Tone::kGood};
  return flag_of(card, "can_bind") ? Cell{"yes"} : Cell{"no", Tone::kWarning};
}

std::string notes_text(const json& cards, const Look& look) {
  std::string text;
  for (const json& card : cards) {
    const std::string note = text_of(card, "note");
    if (!note.empty()) text += wrapped("! " + note, look.columns, "  ") + "\n";
  }
  return text;
}

std::string bonds_text(const json& bonds, const Look& look) {
  if (bonds.empty()) return "";
  const auto members = [](const json& bond) { return names_text(bond["members"]); };
  const Table table = table_of(bonds, {{{"BOND"}, field("name")},
                                       {{"MODE"}, field("mode")},
                                       {{"MAC"}, field("mac")},
                                       {{"MEMBERS"}, members},
                                       {{"BIND"}, bind_cell}});
  return "\n" + table.text(look) + notes_text(bonds, look);
}

}  // namespace

json card_list(const std::string& root) {
  json cards = json::array();
  for (const Card& card : list_cards(root)) cards.push_back(card_json(card, root));
  json bonds = json::array();
  for (const KernelBond& bond : list_bonds(root)) bonds.push_back(bond_json(bond, root));
  return {{"schema_version", 1}, {"cards", std::move(cards)}, {"bonds", std::move(bonds)}};
}

std::string card_list_text(const json& list, const Look& look) {
  const json& cards = list_of(list, "cards");
  if (cards.empty()) return "this machine has no PCI network card\n";
  const auto interfaces = [](const json& card) { return names_text(card["interfaces"]); };
  const Table table = table_of(cards, {{{"ADDRESS"}, field("address")},
                                       {{"MODEL", false, 9}, field("model")},
                                       {{"INTERFACE"}, interfaces},
                                       {{"DRIVER"}, field("driver")},
                                       {{"NUMA", true}, field("numa_node", figure_text)},
                                       {{"IOMMU", true}, field("iommu_group", figure_text)},
                                       {{"BIND"}, bind_cell}});
  return table.text(look) + notes_text(cards, look) + bonds_text(list_of(list, "bonds"), look);
}

}  // namespace ringroad::cli
