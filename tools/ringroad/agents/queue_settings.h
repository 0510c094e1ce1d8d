// A queue's settings as they are typed and shown, and the count of its dead letters.
#pragma once

#include <string>
#include <vector>

#include "dataplane/client/ringroad_jobs.hpp"
#include "nlohmann/json_fwd.hpp"
#include "tools/ringroad/tree.h"

namespace ringroad::cli {

std::vector<Option> queue_setting_options();
// From those options. Throws a WrongValue.
QueueChanges typed_queue_changes(const Given& given);

nlohmann::json queue_settings_json(const QueueSettings& settings);
// "paused; rate limit 10/s; backoff 1 s to 64 s; results are kept for 1 h"
std::string queue_settings_text(const QueueSettings& settings);
std::string rate_limit_text(double per_second);  // "10/s", "6/m", as --rate takes it
std::string span_text(Duration time);            // "0.5 s", "24 h"

std::uint64_t dead_letter_count(const StreamInfo& letters);

}  // namespace ringroad::cli
