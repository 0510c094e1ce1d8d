#include "tools/ringroad/formats/slots.h"

#include <map>
#include <set>
#include <vector>

#include "dataplane/system/text.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/formats/survival.h"
#include "tools/ringroad/terminal/draw.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// "node 4", "nodes 1-2"
std::string named_nodes(const std::set<std::uint64_t>& nodes) {
  return cat(nodes.size() == 1 ? "node " : "nodes ", ranges_text(nodes));
}

// "remove 4", as `ringroad cluster` takes it; empty without a wish.
std::string wish_text(const json& member) {
  const json& wish = child_of(member, "wish");
  return wish.is_object() ? cat(text_of(wish, "change"), " ", count_of(wish, "node_id")) : "";
}

std::string wishes_facts(const json& mode, const Look& look) {
  std::map<std::string, std::set<std::uint64_t>> wishers;
  for (const json& member : list_of(mode, "members")) {
    if (!wish_text(member).empty()) wishers[wish_text(member)].insert(count_of(member, "node_id"));
  }
  const std::uint64_t needed = count_of(mode, "liars_max") + 1;
  std::string text;
  for (const auto& [wish, nodes] : wishers) {
    text += fact_line(look, "wish",
                      cat("cluster ", wish, ": asked at ", named_nodes(nodes), "; ",
                          nodes.size() >= needed
                              ? "it is in progress"
                              : cat(plural(needed - nodes.size(), "more voter"), " must ask")));
  }
  return text;
}

std::string evidence_fact(const json& mode, const Look& look) {
  const std::set<std::uint64_t> accused = ids_of(mode, "accused");
  std::set<std::uint64_t> former = ids_of(mode, "with_evidence");
  for (const std::uint64_t node : accused) former.erase(node);
  std::vector<std::string> parts;
  if (!accused.empty()) parts.push_back(cat("proves that ", named_nodes(accused), " lied"));
  if (!former.empty()) parts.push_back(cat("is kept against ", named_nodes(former), " (removed)"));
  if (parts.empty()) return fact_line(look, "evidence", "none");
  return fact_line(look, "evidence", cat(join(parts, "; "), "; next: ringroad audit evidence"));
}

}  // namespace

std::string slots_facts(const json& answer, const Look& look) {
  const json& mode = child_of(answer, "byzantine");
  const auto number = [&](const char* key) { return with_commas(count_of(mode, key)); };
  std::string text =
      fact_line(look, "quorum",
                cat(number("quorum"), " decide; ",
                    survival_text(list_of(answer, "voters").size(), count_of(mode, "liars_max"))));
  text += fact_line(look, "slots",
                    cat("at ", number("slot"), " of epoch ", number("epoch"), ", finalized to ",
                        number("finalized_slot"), ", applied to ", number("applied_slot")));
  if (flag_of(mode, "abstains")) {
    text += fact_line(look, "abstains", "damaged records may hide a vote of this slot");
  }
  text += wishes_facts(mode, look);
  for (const json& offer : list_of(mode, "offered_keys")) {
    text += fact_line(look, "no member",
                      cat("node ", count_of(offer, "node_id"), " offers the key ",
                          text_of(offer, "key_begins_hex"), "..."));
  }
  return text + evidence_fact(mode, look);
}

std::string keys_table(const json& answer, const Look& look) {
  const json& mode = child_of(answer, "byzantine");
  const std::set<std::uint64_t> accused = ids_of(mode, "accused");
  const auto votes = [](const json& member) { return flag_of(member, "votes") ? "yes" : "no"; };
  const auto heard = [](const json& member) {
    return flag_of(member, "heard") ? Cell{"yes"} : Cell{"no", Tone::kBad};
  };
  const auto lied = [&accused](const json& member) {
    return accused.contains(count_of(member, "node_id")) ? Cell{"proven", Tone::kBad} : Cell{"-"};
  };
  return table_of(list_of(mode, "members"),
                  {{{"MEMBER", true}, field("node_id", id_text)},
                   {{"VOTES"}, votes},
                   {{"APPLIED SLOT", true}, field("applied_slot", figure_text)},
                   {{"HEARD"}, heard},
                   {{"DELAY MS", true}, field("delay_ms", figure_text)},
                   {{"LIED", false, 0, accused.empty()}, lied},
                   {{"KEY BEGINS", false, 12}, field("key_begins_hex")}})
      .text(look);
}

}  // namespace ringroad::cli
