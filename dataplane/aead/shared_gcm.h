// AES-256-GCM from and to memory that another core can write meanwhile, such as a port's. Libraries
// promise neither how often they read a byte nor that they do not read back what they wrote. So
// what they encrypt or decrypt has to be copied besides, from or to memory of this core's. Here,
// each byte is read once and written once: what was authenticated is what is used. So payloads can
// be encrypted from where they lie, even if their owners change them meanwhile.
//
// It also hides the way between two cores. While some lines are encrypted, others are on their way.
//
// `perf/run --only p2p.memif.1024B.sealed` shows what that gains. With memory of one core it is
// ahead, too (`--only seal`), so that it serves all long frames. Its width is that of the node's
// kernels; RINGROAD_KERNELS=portable turns it off. FIPS mode never uses it.
//
// This header declares plain data only: see dataplane/kernels/kernels.h.
#pragma once

#include <cstddef>
#include <cstdint>

#include "dataplane/kernels/kernels.h"

namespace ringroad::shared_gcm {

inline constexpr std::size_t kBlocks = 32;  // of 16 bytes, the most that are encrypted together
inline constexpr std::size_t kHeaderBytesMax = 64;

// Values derived from a key. Its owner wipes them.
struct Key {
  alignas(64) std::uint8_t rounds[15][16];
  // Powers of the hash's key, from kBlocks + 1 down to 1, and zeros. Power kBlocks begins a line.
  alignas(64) std::uint8_t unused[48];
  std::uint8_t powers[kBlocks + 8][16];
  // The sums of their halves, from kBlocks down: of a vector's powers and the next one's in turn.
  alignas(64) std::uint8_t joined_powers[kBlocks / 2][16];
};

// The cipher for one width of vectors. No function leaves a round key on the stack or in registers.
// `bytes` is below 2^32, as in all frames, so that the counter's 32 bits last.
struct Cipher {
  std::size_t vector_blocks;
  // Encrypts the pieces, one directly behind the other, and writes the tag behind them. `bytes` is
  // the sum of their lengths. The nonce has 12 bytes. `is_far`: the core that reads what is
  // written. Then lines may go past the caches, and a store fence comes before the store that tells
  // it.
  void (*seal)(const Key& key, const std::byte* nonce, const std::byte* header,
               std::size_t header_bytes, const Piece* pieces, std::size_t bytes, std::byte* to,
               bool is_far);
  // Decrypts `bytes` bytes, and writes to `tag` what their tag should be.
  void (*open)(const Key& key, const std::byte* nonce, const std::byte* header,
               std::size_t header_bytes, const std::byte* from, std::size_t bytes, std::byte* to,
               std::byte* tag);
};

// Both need VAES and VPCLMULQDQ: one with AVX2, the other with AVX-512 and VBMI.
extern const Cipher kAvx2Cipher, kAvx512Cipher;
// The widest that runs here, and is no wider than those kernels. Null: none.
const Cipher* cipher_for(KernelSet widest);

// Makes a key for that cipher. `rounds`: AES's 15 round keys, each 16 bytes.
void prepare(Key& key, const std::uint8_t* rounds, const Cipher& cipher);

}  // namespace ringroad::shared_gcm
