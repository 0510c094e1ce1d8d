// A handshake of two control processes while an attacker sends frames, too. Once he is silent, the
// two agree on a secret.
//
// The input is a list of frames: a byte, two of a length, then the frame. Bit 0 of the byte: it
// goes to the server. Bit 1: it gets the number of the present handshake. Bit 2: some time passes.
#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "control/tls/key_agreement.h"
#include "dataplane/base/byte_order.h"
#include "dataplane/base/check.h"
#include "tests/fuzz/control/two_credentials.h"
#include "tests/fuzz/input.h"

namespace {

using namespace ringroad;
using namespace ringroad::control;

class Conversation {
 public:
  explicit Conversation(const Both& credentials) {
    client_.set_credentials(credentials[0]);
    server_.set_credentials(credentials[1]);
    client_.want(now_);
    exchange();
  }

  void intrude(std::uint8_t how, std::span<const std::uint8_t> bytes) {
    const auto view = std::as_bytes(bytes);
    std::vector<std::byte> frame(view.begin(), view.end());
    if ((how & 2) != 0 && frame.size() >= sizeof handshake_) store_le(frame.data(), handshake_);
    ((how & 1) != 0 ? server_ : client_).on_frame(frame, now_);
    if ((how & 4) != 0) exchange();
  }

  bool comes_to_a_secret() {
    secrets_ = {};
    for (const Nanos end = now_ + seconds(60); now_ < end;) {
      client_.want(now_);
      server_.want(now_);
      exchange();
      if (secrets_[0] != 0 && secrets_[0] == secrets_[1]) return true;
    }
    return false;
  }

 private:
  void exchange() {
    now_ = now_ + milliseconds(10);
    carry(client_, server_, secrets_[0]);
    carry(server_, client_, secrets_[1]);
  }
  void carry(KeyAgreement& from, KeyAgreement& to, std::uint64_t& secret) {
    if (const auto agreed = from.take_agreed()) secret = agreed->secret.id;
    for (auto frame = from.poll_frame(now_); !frame.empty(); frame = from.poll_frame(now_)) {
      const auto header = read_handshake_header(frame);
      RR_CHECK(header);
      if (header->handshake != 0) handshake_ = header->handshake;
      to.on_frame(frame, now_);
    }
  }

  Nanos now_ = seconds(10);
  KeyAgreement client_{{"demo", NodeId{1}, NodeId{2}}, seconds(600), Prng{1}};
  KeyAgreement server_{{"demo", NodeId{2}, NodeId{1}}, seconds(600), Prng{2}};
  std::uint32_t handshake_ = 0;
  std::array<std::uint64_t, 2> secrets_{};
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const Both kCredentials = make_credentials();
  Conversation conversation(kCredentials);
  fuzz::Input input(data, size);
  while (input.size() >= 3) {
    const auto how = input.take<std::uint8_t>();
    conversation.intrude(how, input.take_piece());
  }
  RR_CHECK(conversation.comes_to_a_secret());
  return 0;
}
