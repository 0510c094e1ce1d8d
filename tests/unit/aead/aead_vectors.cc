// aead-vectors FILE...: checks both encryption libraries against vectors in Wycheproof's JSON form,
// for AES-GCM and ChaCha20-Poly1305. Keys, nonces and tags of sizes that frames never have are
// skipped, and counted. Exit code: 0 all right, 1 a vector failed, 2 a file is no such file.
#include <cstdio>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "dataplane/aead/libraries.h"

namespace {

using namespace ringroad;
using nlohmann::json;
using Bytes = std::vector<std::byte>;

Bytes bytes_of(const json& hex) {
  const auto text = hex.get<std::string>();
  Bytes bytes;
  for (std::size_t i = 0; i + 1 < text.size(); i += 2) {
    bytes.push_back(std::byte(std::stoul(text.substr(i, 2), nullptr, 16)));
  }
  return bytes;
}

struct Counts {
  int checked = 0, failed = 0, skipped = 0;
};

bool is_right(AeadLibrary& library, AeadSuite suite, const json& vector) {
  const Bytes key = bytes_of(vector["key"]), iv = bytes_of(vector["iv"]);
  const Bytes header = bytes_of(vector["aad"]), plain = bytes_of(vector["msg"]);
  Bytes sealed = bytes_of(vector["ct"]);
  const Bytes tag = bytes_of(vector["tag"]);
  sealed.insert(sealed.end(), tag.begin(), tag.end());
  AeadNonce nonce;
  std::copy_n(iv.begin(), nonce.size(), nonce.begin());
  const auto cipher = library.make_key(suite);
  cipher->set(std::span(key).first<kAeadKeyBytes>());

  const bool is_valid = vector["result"] != "invalid";
  Bytes made(plain.size() + kAeadTagBytes);
  const Piece whole{plain.data(), plain.size()};
  cipher->seal(nonce, header, {&whole, 1}, plain.size(), made.data());
  if ((made == sealed) != is_valid) return false;
  if (cipher->open(nonce, header, sealed) != is_valid) return false;
  return !is_valid || std::equal(plain.begin(), plain.end(), sealed.begin());
}

void check(const json& document, const std::string& file, Counts& counts) {
  const auto algorithm = document.at("algorithm").get<std::string>();
  const bool is_gcm = algorithm == "AES-GCM";
  if (!is_gcm && algorithm != "CHACHA20-POLY1305") {
    throw std::runtime_error(algorithm + " is neither AES-GCM nor CHACHA20-POLY1305");
  }
  const AeadSuite suite = is_gcm ? AeadSuite::kAes256Gcm : AeadSuite::kChaCha20Poly1305;
  const auto fast = make_ipsec_mb(), other = make_openssl();
  for (const json& group : document.at("testGroups")) {
    const bool is_usual = group.at("keySize") == 8 * kAeadKeyBytes &&
                          group.at("ivSize") == 8 * kAeadNonceBytes &&
                          group.at("tagSize") == 8 * kAeadTagBytes;
    for (const json& vector : group.at("tests")) {
      if (!is_usual) {
        ++counts.skipped;
        continue;
      }
      for (AeadLibrary* const library : {fast.get(), other.get()}) {
        ++counts.checked;
        if (is_right(*library, suite, vector)) continue;
        ++counts.failed;
        std::printf("%s: vector %d is wrong with %s\n", file.c_str(), vector.at("tcId").get<int>(),
                    library->name());
      }
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  Counts counts;
  if (argc < 2) {
    std::fputs("usage: aead-vectors FILE...   (vectors in Wycheproof's JSON form)\n", stderr);
    return 2;
  }
  for (int i = 1; i < argc; ++i) {
    try {
      std::ifstream file(argv[i]);
      if (!file) throw std::runtime_error("cannot be read");
      check(json::parse(file), argv[i], counts);
    } catch (const std::exception& fault) {
      std::fprintf(stderr, "aead-vectors: %s: %s\n", argv[i], fault.what());
      return 2;
    }
  }
  std::printf("%d checked, %d failed, %d skipped for their sizes\n", counts.checked, counts.failed,
              counts.skipped);
  return counts.failed == 0 ? 0 : 1;
}
