// Events of topics that keep nothing. A publisher gathers them in a note for each address that
// follows. The followers of one pattern on a node share an address, so the node gets one copy.
#pragma once

#include <map>

#include "consensus/agent/directory.h"

namespace ringroad::agent {

class LivePublisher {
 public:
  LivePublisher(Line& line, const Directory& directory, const Presence& presence)
      : line_(line), directory_(directory), presence_(presence) {}

  struct Route {
    bool skips_self = false;
    const char* to = nullptr;  // the name of the only agent to get it
  };
  // False: a follower has to catch up first, and nothing was done. flush() follows.
  bool add(std::string_view topic, Bytes headers, Bytes data, const Route& route, Nanos now);
  // False: the dataplane is gone.
  bool flush();
  // As flush(), at the end of a call that began then. In a tight loop of calls it lets events
  // gather for a moment.
  bool flush_soon(Nanos begun_at);
  // The loop has ended.
  void end_gathering() {
    if (is_gathering_) (void)flush();
  }
  // Those that follow the topic, each once.
  const std::vector<Address>& followers_of(std::string_view topic);

 private:
  struct Gathered {
    Buffer note;
    bool is_dropped = false;  // its receiver does not read
  };

  // Events in a row of one topic are encoded once, and join their notes together.
  struct Run {
    Buffer events;
    std::vector<Buffer*> notes;
    std::size_t bytes_max = 0;  // that each of them takes
    bool skips_self = false;
  };

  bool begin_run(std::string_view topic, std::size_t bytes, const Route& route, Nanos now);
  void end_run();
  std::size_t note_bytes_max() const;
  bool begin(const Address& to, Gathered& gathered, std::size_t bytes, Nanos now);
  void send(const Address& to, Gathered& gathered);

  Line& line_;
  const Directory& directory_;
  const Presence& presence_;
  const std::string& name_ = presence_.name();
  std::map<Address, Gathered> gathered_;
  Run run_;
  bool is_detached_ = false, is_gathering_ = false, has_timer_ = false;
  std::uint32_t tight_calls_ = 0;
  std::size_t call_bytes_ = 0;  // that this call has copied, at most
  Nanos loop_begun_at_, call_ended_at_;
  std::map<std::string, std::uint64_t> counts_;  // of each topic's events
  // Of the latest topic.
  std::string topic_;
  std::uint64_t version_ = 0;
  std::vector<Address> followers_;
  std::uint64_t* count_ = nullptr;
};

}  // namespace ringroad::agent
