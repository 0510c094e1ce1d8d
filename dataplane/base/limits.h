// The hard limits of the protocol and of one node. Configuration may choose less, never more.
#pragma once

#include <cstddef>
#include <cstdint>

namespace ringroad {

inline constexpr std::size_t kNodesMax = 64;
inline constexpr std::size_t kPriorities = 8;
inline constexpr std::size_t kLanesMax = 16;     // of a link
inline constexpr std::uint8_t kSourcePorts = 4;  // of UDP, that each lane chooses from
// Packets in a ring from one io lcore to another; a power of two.
inline constexpr std::uint32_t kLcoreRingPackets = 512;

inline constexpr std::uint32_t kMessageBytesMaxDefault = 64 * 1024;
inline constexpr std::uint32_t kMessageBytesMaxLimit = 16 * 1024 * 1024;

// The batcher looks at no more than this many messages at a time.
inline constexpr std::size_t kBatchMessagesMax = 1024;

// One frame, header to checksum; what fits a 16-bit UDP length less its own header.
inline constexpr std::size_t kFrameBytesMax = 65'000;

inline constexpr std::uint16_t kUdpPortDefault = 8801;

// Datagrams of control processes, which look for nodes that they have no link to.
inline constexpr std::uint16_t kDiscoveryPort = 8899;
inline constexpr std::size_t kDatagramBytesMax = 1'200;  // without headers
inline constexpr std::size_t kCacheLineBytes = 64;

}  // namespace ringroad
