#include "tools/ringroad/formats/round_trips.h"

#include <algorithm>

#include "dataplane/system/text.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {

void RoundTrips::on_answer(double seconds) {
  seconds_.insert(std::upper_bound(seconds_.begin(), seconds_.end(), seconds), seconds);
}

std::string RoundTrips::text() const {
  const double share = sent() == 0 ? 0 : static_cast<double>(lost_) / static_cast<double>(sent());
  std::string text = cat("node ", peer_, ": ", with_commas(sent()), " sent, ",
                         with_commas(received()), " received, ", share_text(share), " lost\n");
  if (seconds_.empty()) return text;
  return cat(text, "round trip  min ", latency_text(seconds_.front()), "  p50 ",
             latency_text(quantile_of(seconds_, 0.5)), "  p99 ",
             latency_text(quantile_of(seconds_, 0.99)), "  max ", latency_text(seconds_.back()),
             "\n");
}

nlohmann::json RoundTrips::json() const {
  nlohmann::json object = {{"schema_version", 1},
                           {"peer_id", peer_},
                           {"bytes", bytes_},
                           {"sent", sent()},
                           {"received", received()}};
  const auto time = [&](double share) {
    return seconds_.empty() ? nlohmann::json{} : nlohmann::json(quantile_of(seconds_, share));
  };
  object["round_trip_smallest_seconds"] = time(0);
  object["round_trip_p50_seconds"] = time(0.5);
  object["round_trip_p99_seconds"] = time(0.99);
  object["round_trip_largest_seconds"] = time(1);
  return object;
}

}  // namespace ringroad::cli
