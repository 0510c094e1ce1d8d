// Many services whose instances share a few nodes. Their servers fail, slow down and come and go, a
// node loses its link, and choices without a service fail too.
//
// Each service runs three times: among all the others, alone in the cluster, and with an oracle
// that knows the queues and speeds of its servers, and nothing else.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace ringroad::sim {

// Prints a line for each service, and returns what is wrong.
std::vector<std::string> judge_services(std::size_t count, std::uint64_t seed);

}  // namespace ringroad::sim
