// The fuzz targets of a replay program. join_targets.py writes the definition.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

using FuzzTarget = int (*)(const std::uint8_t* data, std::size_t size);

// Null if this program lacks it.
FuzzTarget find_fuzz_target(std::string_view name);
