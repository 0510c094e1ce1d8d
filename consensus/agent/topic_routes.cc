#include "consensus/agent/topic_routes.h"

namespace ringroad::agent {

namespace {

constexpr std::size_t kTopicsMax = 65'536;
// The previous level tells publishers of no change. So they also ask their own node this often.
constexpr Nanos kLookAgainAfter = seconds(1);

Route route_in(const machine::AnswerReader& look) {
  if (look.answer().value != 0) return Route::kDurable;
  switch (static_cast<machine::Capture>(look.next().skip)) {
    case machine::Capture::kTopic:
      return Route::kIntoStream;
    case machine::Capture::kQueue:
      return Route::kIntoQueue;
    default:
      return Route::kLive;
  }
}

}  // namespace

RegistryQuestion look_at(const std::string& stream, bool may_be_stale) {
  RegistryQuestion question{.request = {.kind = Kind::kReadStream,
                                        .key = bytes_in(stream),
                                        .position = machine::LogPosition{machine::kKeptBytesMax}}};
  if (may_be_stale) question.consistency = DIST_REGISTRY_STALE;
  return question;
}

dist_agent_error_t TopicRoutes::look_up(const std::string& topic, Nanos deadline, Route& route) {
  const auto found = routes_.find(topic);
  const bool is_leased = found != routes_.end() && found->second.route == Route::kLive &&
                         line_.now() < lease_.valid_until();
  const std::string stream = stream_name(DIST_AGENT_TOPIC, topic);
  const std::uint64_t changes = changes_;
  const Reply look = line_.ask(look_at(stream, is_leased), deadline);
  if (!look.ok()) return look.fail(stream_words(stream));
  route = route_in(look.reader());
  // A change that came meanwhile may be later than the answer.
  set(topic, route == Route::kLive && changes != changes_ ? Route::kUnknown : route);
  return DIST_AGENT_OK;
}

void TopicRoutes::set(const std::string& topic, Route route) {
  if (routes_.size() == kTopicsMax && !routes_.contains(topic)) routes_.clear();
  routes_[topic] = {route, line_.now() + kLookAgainAfter};
}

void TopicRoutes::on_routes(const std::vector<machine::RouteChange>& changes,
                            std::function<void(bool)> done) {
  changes_ += changes.size();
  for (const machine::RouteChange& change : changes) {
    std::string_view patterns = change.names;
    if (patterns.empty()) doubt(">");
    while (!patterns.empty()) doubt(take_pattern(patterns));
  }
  done(true);
}

void TopicRoutes::doubt(std::string_view pattern) {
  const std::string_view prefix = pattern.substr(0, pattern.find_first_of("*>"));
  for (auto at = routes_.lower_bound(prefix); at != routes_.end() && at->first.starts_with(prefix);
       ++at) {
    if (at->second.route == Route::kLive && matches(pattern, at->first))
      at->second.route = Route::kUnknown;
  }
}

}  // namespace ringroad::agent
