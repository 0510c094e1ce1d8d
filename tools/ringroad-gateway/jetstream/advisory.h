// The advisories that tell of a message that a consumer has given up, and the samples of
// acknowledgements, in nats-server's format.
#pragma once

#include "tools/ringroad-gateway/jetstream/catalog.h"

namespace ringroad::gateway {

// The numbers in a delivery's reply subject.
struct DeliveryId {
  std::uint64_t deliveries = 0, stream_sequence = 0, consumer_sequence = 0, time_ns = 0;
};

struct Advisory {
  // `now` is the time since 1970.
  static Advisory of_max_deliveries(const ConsumerRecord& consumer, const DeliveryId& last,
                                    Nanos now);
  static Advisory of_termination(const ConsumerRecord& consumer, const DeliveryId& delivery,
                                 std::string_view reason, Nanos now);
  static Advisory of_acknowledgement(const ConsumerRecord& consumer, const DeliveryId& delivery,
                                     Nanos now);

  std::string subject, json;
  std::string id;  // each gateway derives the same one, so a stream can discard a repetition
};

}  // namespace ringroad::gateway
