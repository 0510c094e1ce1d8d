// Streams are named by a letter for their kind, a slash, and the program's name for them.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace ringroad::machine {

// By dist_agent_stream_t, and then staged pieces, a submitter's results, those kept for an agent,
// those of a queue, the ordered log, and a replicated service.
inline constexpr std::string_view kStreamLetters = "tqidsrkeov";
inline constexpr std::string_view kOrderedLogStream = "o/log";

constexpr bool is_inbox_name(std::string_view stream) { return stream.starts_with("i/"); }
// Queues and dead letters.
constexpr bool has_job_ids(std::string_view stream) {
  return stream.starts_with("q/") || stream.starts_with("d/");
}

// The topic of a bucket is named by the pattern of its subjects: "t/$KV.notes.>".
inline constexpr std::string_view kBucketSubjects = "$KV.", kBucketKeys = "nats/kv/";
// The gateway's records of consumers, and the keys of services and agents.
inline constexpr std::string_view kConsumerKeys = "nats/consumers/", kSystemKeys = "ringroad/";
inline constexpr std::string_view kServiceKeys = "ringroad/service/";

// "$KV.notes."; empty if the stream is no bucket.
constexpr std::string_view bucket_subjects_of(std::string_view stream) {
  const bool is_bucket = stream.starts_with("t/$KV.") && stream.ends_with(".>") &&
                         stream.find_first_of("./", 6) == stream.size() - 2;
  return is_bucket ? stream.substr(2, stream.size() - 3) : std::string_view();
}

// "nats/kv/notes/a.b" for "$KV.notes.a.b". Invariant: it begins with the subjects of a bucket.
inline std::string bucket_key_of(std::string_view subject) {
  std::string key = std::string(kBucketKeys).append(subject.substr(kBucketSubjects.size()));
  key[key.find('.')] = '/';
  return key;
}

// "topic news"
inline std::string stream_words(std::string_view stream) {
  constexpr std::array kWords = {
      "topic ",       "queue ",       "the inbox of ",   "the dead letters of ",
      "the pieces ",  "the results ", "the results of ", "the results of queue ",
      "the ordered ", "service "};
  const bool has_kind = stream.size() > 1 && stream[1] == '/';
  const std::size_t kind = has_kind ? kStreamLetters.find(stream[0]) : kWords.size();
  if (kind >= kWords.size()) return std::string("stream ").append(stream);
  return std::string(kWords[kind]).append(stream.substr(2));
}

}  // namespace ringroad::machine
