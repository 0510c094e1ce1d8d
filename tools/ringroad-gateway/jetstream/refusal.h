// The errors of JetStream.
#pragma once

#include "tools/ringroad-gateway/jetstream/json.h"

namespace ringroad::gateway {

// Clients tell errors apart by `number`. They are those of nats-server.
struct Refusal {
  int status = 0, number = 0;
  std::string description;
  bool is_outdated = false;  // the gateway knew too little, so it tries again
  bool is_conflict = false;  // only because another request has changed a record
  bool is_timeout = false;   // the cluster has not answered in time

  // Whether the same request may succeed soon, though nobody changes a limit.
  bool is_temporary() const { return is_timeout || number == 10008; }
  Json json() const {
    return {{"error", {{"code", status}, {"err_code", number}, {"description", description}}}};
  }
};
inline Refusal bad_request(std::string why = "bad request") { return {400, 10003, std::move(why)}; }
inline Refusal invalid_json() { return {400, 10025, "invalid JSON"}; }
inline Refusal no_stream() { return {404, 10059, "stream not found"}; }
inline Refusal no_consumer() { return {404, 10014, "consumer not found"}; }
inline Refusal unavailable() { return {503, 10008, "JetStream system temporarily unavailable"}; }
// `what` is something that JetStream has and the gateway has not.
inline std::string not_offered(std::string_view what) {
  return "ringroad-gateway does not offer " + std::string(what);
}

// A record has changed, or the engine lacks the stream's index or a consumer's group.
inline Refusal outdated() {
  Refusal refusal = unavailable();
  refusal.is_outdated = true;
  return refusal;
}
inline Refusal bad_stream(std::string why) { return {500, 10052, std::move(why)}; }
inline Refusal bad_consumer(std::string why) { return {500, 10012, std::move(why)}; }
inline Refusal being_indexed() {
  return {503, 10008, "the stream's older messages are being indexed; try again"};
}
inline Refusal being_deleted() {
  return {503, 10008, "an earlier stream of that name is still being deleted; try again"};
}
inline Refusal sealed() { return {400, 10109, "invalid operation on sealed stream"}; }

}  // namespace ringroad::gateway
