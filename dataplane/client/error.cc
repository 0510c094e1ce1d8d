#include "dataplane/client/error.h"

#include <algorithm>
#include <cstring>

#include "dataplane/client/text_writer.h"

namespace ringroad::client {
namespace {

struct LastError {
  dist_net_error_details_t details{};
  bool is_refused_access = false;
  char text[512] = "";   // given with the error, or empty
  char words[640] = "";  // what dist_net_last_error returned
};

// Per thread, like errno: the one piece of state that belongs to no context.
LastError& last_error() {
  thread_local LastError error;
  return error;
}

// Of this thread's last broadcast.
std::uint64_t& accepted_nodes() {
  thread_local std::uint64_t nodes = 0;
  return nodes;
}

const char* reason_words(dist_net_reason_t reason) {
  constexpr const char* kWords[] = {
      "",
      "transmit ring full (the dataplane has not taken earlier messages yet)",
      "transmit arena full (messages without outcome hold it)",
      "too many messages without outcome",
      "quota full: messages without outcome toward this node",
      "quota full: bytes without outcome toward this node",
      "outcomes asked for and not collected (dist_net_poll_outcomes)",
      "node's queue full",
      "link window full: messages (the peer's application is not reading)",
      "link window full: bytes (the peer's application is not reading)",
      "link full of frames the peer has not acknowledged",
      "local channel full (the other program is not releasing)",
      "enough on its way: more bytes toward this node would wait for milliseconds",
      "the program bound to this type is not reading"};
  return kWords[static_cast<std::size_t>(reason)];
}

}  // namespace

dist_net_error_t fail(const dist_net_error_details_t& details) {
  LastError& last = last_error();
  last.details = details;
  last.is_refused_access = false;
  last.text[0] = 0;
  return details.error;
}

dist_net_error_t fail(dist_net_error_t error) {
  return fail(dist_net_error_details_t{error, DIST_NET_REASON_NONE, 0, 0, 0, 0});
}

dist_net_error_t fail(dist_net_error_t error, const std::string& text) {
  fail(error);
  LastError& last = last_error();
  const std::size_t size = std::min(text.size(), sizeof last.text - 1);
  std::memcpy(last.text, text.data(), size);
  last.text[size] = 0;
  return error;
}

dist_net_error_t fail_without_access(const std::string& text) {
  fail(DIST_NET_UNAVAILABLE, text);
  last_error().is_refused_access = true;
  return DIST_NET_UNAVAILABLE;
}

bool was_refused_access() { return last_error().is_refused_access; }

void note_accepted_nodes(std::uint64_t nodes) { accepted_nodes() = nodes; }

}  // namespace ringroad::client

using namespace ringroad::client;

extern "C" {

dist_net_error_details_t dist_net_error_details(void) { return last_error().details; }

uint64_t dist_net_accepted_nodes(void) { return accepted_nodes(); }

const char* dist_net_last_error(void) {
  LastError& last = last_error();
  const dist_net_error_details_t& details = last.details;
  TextWriter words{last.words, sizeof last.words};
  words.add("%s", dist_net_strerror(details.error));
  if (details.node != 0) words.add(": node %u", static_cast<unsigned>(details.node));
  if (details.node != 0 && details.priority != 0) words.add(", priority %u", details.priority);
  if (details.reason != DIST_NET_REASON_NONE) words.add(": %s", reason_words(details.reason));
  if (details.reason == DIST_NET_REASON_RECEIVER) {
    words.add(" (type %llu)", static_cast<unsigned long long>(details.used));
  } else if (details.limit != 0) {
    words.add(" (%llu of %llu)", static_cast<unsigned long long>(details.used),
              static_cast<unsigned long long>(details.limit));
  }
  if (last.text[0] != 0) words.add(": %s", last.text);
  return last.words;
}

}  // extern "C"
