// The generator as a program of a node: plays the io lcore toward a role, with libringroad behind
// it. Messages that arrive are verified where they lie.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "tools/ringroad-gen/host.h"

namespace ringroad::gen {

// As `spin_us`: the CPU is its own, so it neither sleeps nor yields.
inline constexpr std::uint32_t kSpinsForEver = UINT32_MAX;

// `node` is what --node says. kInvalidArgument when it names no node, kUnavailable when nothing
// answers there.
absl::StatusOr<std::unique_ptr<Host>> attach_to(const std::string& node,
                                                std::optional<std::uint32_t> spin_us);

}  // namespace ringroad::gen
