// Agents that work together, in C++: jobs, calls, a topic, an inbox, presence and a leader.
//
//   team worker NAME NODE    serves "jobs", calls to its name, and its inbox, until it is killed
//   team alice NODE          waits for two workers, leads, and makes a job of each word of input
//   team reader NAME NODE    reads the news from their beginning, until "the end"
//   team archiver NAME NODE  shares the news with the other members of a consumer group
#include <chrono>
#include <cstdio>
#include <iostream>
#include <ranges>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include "dataplane/client/ringroad.hpp"

namespace {

using namespace std::chrono_literals;
using ringroad::Agent;
using ringroad::Message;

void say(const std::string& line) {
  std::printf("%s\n", line.c_str());
  std::fflush(stdout);
}

std::string digest(std::string_view data) { return {data.rbegin(), data.rend()}; }

void work(const Agent& me) {
  // To return acknowledges a job, and to throw gives it back.
  const auto jobs = me.serve("jobs",
                             [](const Message& job) {
                               if (job.text() == "poison") throw std::runtime_error("no digest");
                               if (job.text() == "hard" && job.attempt() == 1) {
                                 throw std::runtime_error("not at once");
                               }
                               return digest(job.text());
                             },
                             {.workers = 4, .window = 32});
  const auto calls = me.serve("", [](const Message& call) {
    call.reply_part("fine, ");
    return "thanks, " + std::string(call.sender());
  });
  const auto letters = me.serve_inbox([](const Message& letter) {
    say(std::string(letter.sender()) + " wrote: " + std::string(letter.text()));
  });
  say("serving");
  jobs.wait();
}

// First comes who is there, then who comes and goes.
void await_workers(const Agent& me, std::size_t count) {
  std::set<std::string> workers;
  for (const Message& change : me.presence("jobs")) {
    if (change.kind() == DIST_AGENT_CAME) {
      workers.emplace(change.sender());
    } else {
      workers.erase(std::string(change.sender()));
    }
    if (workers.size() == count) return;
  }
}

void greet(const Agent& me) {
  say("bob says: " + std::string(me.call("bob", "how are you?", 30s).text()));
  try {
    me.call("dave", "and you?", 30s);
  } catch (const ringroad::Error& error) {
    if (error.code() != DIST_AGENT_NO_RECEIVER) throw;
    me.send("dave", "call me when you are back");
    say("dave is away");
  }
}

// Returns how many jobs have ended.
std::size_t hand_out(const Agent& me, const ringroad::Topic& news) {
  std::vector<std::string> payloads;
  const auto remember = [&](const std::string& word) { return payloads.emplace_back(word); };
  std::set<std::size_t> ended;
  const auto on_done = [&](const ringroad::Done& done) {
    const std::string& payload = payloads[done.index];
    if (!ended.insert(done.index).second) throw std::runtime_error(payload + " has ended twice");
    if (!done.ok()) {
      say(payload + " failed: " + std::string(done.error()));
    } else if (done.result() != digest(payload)) {
      throw std::runtime_error(payload + " has a wrong result");
    } else if (done.attempts() > 1) {
      say(payload + " was given out again");
    }
    if (ended.size() % 500 == 0) news.publish(std::to_string(ended.size()) + " done", 60s);
  };
  me.map("jobs", std::views::istream<std::string>(std::cin) | std::views::transform(remember),
         on_done, {.window = 64, .deadline = 300s});
  return ended.size();
}

void dispatch(const Agent& me) {
  const ringroad::Topic news = me.topic("news", {.bytes_max = 1 << 30});
  const ringroad::Term term = me.lead("dispatcher");
  say("leads");
  await_workers(me, 2);
  greet(me);
  const std::string count = std::to_string(hand_out(me, news));
  say(count + " jobs have ended");
  term.put("dispatched", count, 60s);  // only while it leads
  news.publish("the end", 60s);
}

void read_news(const Agent& me) {
  for (const Message& event : me.topic("news").follow({.since = ringroad::Since::beginning()})) {
    say(std::to_string(event.position()) + " " + std::string(event.text()));
    if (event.text() == "the end") return;
  }
}

void archive_news(const Agent& me) {
  const ringroad::FollowOptions group{.since = ringroad::Since::beginning(), .follower = "archive"};
  for (auto&& event : me.topic("news").consume(group)) {
    say(std::string(event.text()));
    event.finish();
  }
}

Agent join(const std::string& name, const std::string& node, ringroad::Duration lease = 3s) {
  const auto id = static_cast<raft_node_id_t>(std::stoul(node));
  return Agent(name, {.node = id, .lease = lease, .timeout = 60s});
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 3 && words[0] == "worker") {
    work(join(words[1], words[2]));
  } else if (words.size() == 2 && words[0] == "alice") {
    dispatch(join("alice", words[1], 30s));  // her term outlasts a restart of her node
  } else if (words.size() == 3 && words[0] == "reader") {
    read_news(join(words[1], words[2]));
  } else if (words.size() == 3 && words[0] == "archiver") {
    archive_news(join(words[1], words[2]));
  } else {
    throw std::invalid_argument("expected: worker|reader|archiver NAME NODE, or alice NODE");
  }
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "team: %s\n", error.what());
  return 1;
}
