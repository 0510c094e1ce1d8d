#include "tools/ringroad/formats/survival.h"

#include "dataplane/system/text.h"

namespace ringroad::cli {

std::string survival_text(std::uint64_t voters, std::uint64_t liars_max) {
  const std::string text = cat(plural(voters, "voter"), voters == 1 ? " survives " : " survive ");
  if (liars_max == 0) return cat(text, "no liar: that takes 4");
  const std::uint64_t enough = 3 * liars_max + 1;
  if (voters <= enough) return cat(text, plural(liars_max, "liar"));
  return cat(text, plural(liars_max, "liar"), ", as ", enough,
             " do: ", voters == enough + 1 ? "one adds" : "two add", " nothing; ", enough + 3,
             " would survive ", liars_max + 1);
}

}  // namespace ringroad::cli
