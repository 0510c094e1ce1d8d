// A RegistryClient and the real replicated state. A test carries requests and replies between them.
#pragma once

#include <gtest/gtest.h>

#include <cstring>
#include <vector>

#include "consensus/client/registry_client.h"
#include "tests/unit/machine/driven.h"

namespace ringroad {

struct Sent {
  host::RegistryRequestHeader header;
  std::vector<std::byte> body;

  machine::Request request() const {
    machine::Request decoded;
    EXPECT_EQ(machine::decode(body, machine::kLevelKnown, decoded), machine::Status::kOk);
    return decoded;
  }
};

class ClientFixture {
 public:
  virtual ~ClientFixture() = default;

 protected:
  virtual void take_ends() = 0;
  virtual machine::Answer apply(machine::Bytes command) { return registry_.apply(command); }

  std::vector<Sent> send() {
    std::vector<Sent> all;
    while (const auto request = client_.poll_request(now_)) {
      Sent& sent = all.emplace_back();
      std::memcpy(&sent.header, request->bytes.data(), sizeof sent.header);
      const machine::Bytes body = request->bytes.subspan(sizeof sent.header);
      sent.body.assign(body.begin(), body.end());
      client_.on_sent(now_);
    }
    return all;
  }

  // The registry's answer.
  std::vector<std::byte> execute(const Sent& sent) {
    std::vector<std::byte> answer(4'096);
    machine::Machine& state = registry_.machine();
    const machine::Request request = sent.request();
    if (machine::is_query(request.kind)) {
      answer.resize(state.query(sent.body, answer));
      return answer;
    }
    const machine::Answer result = needs_batches(request) && !state.state().has_batches()
                                       ? machine::Answer{.status = machine::Status::kUnsupported}
                                       : apply(sent.body);
    answer.resize(request.kind == machine::Kind::kPutBatch && result.status == machine::Status::kOk
                      ? state.describe_puts(result, answer)
                      : machine::AnswerWriter(answer).finish(request.kind, result));
    return answer;
  }
  void reply(const Sent& sent, host::RegistryOutcome outcome,
             const std::vector<std::byte>& body = {}) {
    const host::RegistryReplyHeader header{.token = sent.header.token,
                                           .version = host::kRegistryVersion,
                                           .outcome = outcome,
                                           .restore_tag = restore_tag_};
    std::vector<std::byte> bytes(sizeof header + body.size());
    std::memcpy(bytes.data(), &header, sizeof header);
    std::ranges::copy(body, bytes.begin() + sizeof header);
    client_.on_reply(bytes, now_);
    take_ends();
  }
  void answer(const Sent& sent) { reply(sent, host::RegistryOutcome::kDone, execute(sent)); }
  void answer_all() {
    for (auto all = send(); !all.empty(); all = send()) {
      for (const Sent& sent : all) answer(sent);
    }
  }
  void pass(Nanos time) {
    now_ = now_ + time;
    client_.on_time(now_);
    take_ends();
  }

  machine::Driven registry_;
  RegistryClient client_{{}};
  Nanos now_ = seconds(1);
  std::uint16_t restore_tag_ = 0;
};

}  // namespace ringroad
