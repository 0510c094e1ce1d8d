// How many liars the voters of the Byzantine mode survive, in words. Pure.
#pragma once

#include <cstdint>
#include <string>

namespace ringroad::cli {

// "4 voters survive 1 liar". It also says if some of them add nothing.
std::string survival_text(std::uint64_t voters, std::uint64_t liars_max);

}  // namespace ringroad::cli
