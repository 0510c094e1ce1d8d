// Agents that work together, in C++: jobs, calls, a topic, an inbox, presence and a leader.
//
//   team worker NAME NODE    serves "jobs", calls to its name, and its inbox, until it is killed
//   team alice NODE COUNT    waits for two workers, leads, and hands out COUNT jobs
//   team reader NODE         reads the news from their beginning, until "the end"
#include <algorithm>
#include <chrono>
#include <cstdio>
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

void hand_out(const Agent& me, const ringroad::Topic& news, std::size_t count) {
  std::vector<std::string> payloads = {"hard", "poison"};
  while (payloads.size() < count) payloads.push_back("job " + std::to_string(payloads.size()));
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
    if (ended.size() % (count / 10) == 0) news.publish(std::to_string(ended.size()) + " done");
  };
  me.map("jobs", payloads, on_done, {.window = 64, .deadline = 120s});
  say(std::to_string(ended.size()) + " jobs have ended");
}

void dispatch(const Agent& me, std::size_t count) {
  const ringroad::Topic news = me.topic("news", {.bytes_max = 1 << 30});
  const ringroad::Term term = me.lead("dispatcher");
  say("leads");
  await_workers(me, 2);
  greet(me);
  hand_out(me, news, count);
  term.put("dispatched", std::to_string(count));  // only while it leads
  news.publish("the end");
}

void read_news(const Agent& me) {
  for (const Message& event : me.topic("news").follow({.since = ringroad::Since::beginning()})) {
    say(std::to_string(event.position()) + " " + std::string(event.text()));
    if (event.text() == "the end") return;
  }
}

Agent join(const std::string& name, const std::string& node) {
  return Agent(name, {.node = static_cast<raft_node_id_t>(std::stoul(node)), .timeout = 60s});
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 3 && words[0] == "worker") {
    work(join(words[1], words[2]));
  } else if (words.size() == 3 && words[0] == "alice") {
    dispatch(join("alice", words[1]), std::max(std::stoul(words[2]), 10UL));
  } else if (words.size() == 2 && words[0] == "reader") {
    read_news(join("reader", words[1]));
  } else {
    throw std::invalid_argument("expected: worker NAME NODE, alice NODE COUNT, or reader NODE");
  }
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "team: %s\n", error.what());
  return 1;
}
