#include "tools/ringroad-gateway/jetstream/advisory.h"

#include "absl/strings/ascii.h"
#include "control/tls/sha256.h"
#include "dataplane/system/text.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kIdBytes = 22;  // as in nats-server
constexpr std::size_t kReasonBytesMax = 4096;

Advisory make(std::string_view event, std::string_view type, const ConsumerRecord& consumer,
              const DeliveryId& delivery, Nanos now, Json json) {
  std::string subject = cat(kEventPrefix, event, ".", consumer.stream, ".", consumer.name);
  std::string id = control::sha256_hex(
      cat(subject, " ", consumer.created, " ", delivery.stream_sequence, " ", delivery.time_ns));
  id.resize(kIdBytes);
  json["type"] = cat("io.nats.jetstream.", type);
  json["id"] = id;
  json["timestamp"] = time_text(now);
  json["stream"] = consumer.stream;
  json["consumer"] = consumer.name;
  json["stream_seq"] = delivery.stream_sequence;
  json["deliveries"] = delivery.deliveries;
  return {std::move(subject), text_of(json), std::move(id)};
}

}  // namespace

Advisory Advisory::of_max_deliveries(const ConsumerRecord& consumer, const DeliveryId& last,
                                     Nanos now) {
  return make("ADVISORY.CONSUMER.MAX_DELIVERIES", "advisory.v1.max_deliver", consumer, last, now,
              Json::object());
}

Advisory Advisory::of_termination(const ConsumerRecord& consumer, const DeliveryId& delivery,
                                  std::string_view reason, Nanos now) {
  Json json;
  json["consumer_seq"] = delivery.consumer_sequence;
  std::string text(reason.substr(0, kReasonBytesMax));
  absl::StripAsciiWhitespace(&text);
  if (!text.empty()) json["reason"] = text;
  return make("ADVISORY.CONSUMER.MSG_TERMINATED", "advisory.v1.terminated", consumer, delivery, now,
              std::move(json));
}

// It has no `ack_time`, since the cluster does not keep the time of a delivery.
Advisory Advisory::of_acknowledgement(const ConsumerRecord& consumer, const DeliveryId& delivery,
                                      Nanos now) {
  Json json;
  json["consumer_seq"] = delivery.consumer_sequence;
  return make("METRIC.CONSUMER.ACK", "metric.v1.consumer_ack", consumer, delivery, now,
              std::move(json));
}

}  // namespace ringroad::gateway
