// Uses the C++20 headers for messages, keys, the embedded node and services, as a user's program.
// Usage: headers CONFIG. It hosts that node, and exits with 1 at the first thing that is wrong.
#include <ringroad/ringroad.hpp>
#include <ringroad/ringroad_embedded.hpp>
#include <ringroad/ringroad_keys.hpp>
#include <ringroad/ringroad_messages.hpp>
#include <ringroad/ringroad_posts.hpp>
#include <ringroad/ringroad_service.hpp>
#include <ringroad/ringroad_writes.hpp>

#include <error.h>  // the C library's, which no header of Ringroad may hide

#include <source_location>

using namespace std::chrono_literals;

namespace {

thread_local std::uint64_t allocations = 0;

void expect(bool holds, std::source_location at = std::source_location::current()) {
  if (!holds) error(1, 0, "line %u does not hold", at.line());
}

void use_messages(const ringroad::NodeOptions& options) {
  ringroad::Node node(options);
  node.bind(7);
  const ringroad::Destination to{.node = node.info().node_id, .type = 7};
  node.send(to, "one", 10s).check();
  expect(node.claim(8).value().bytes().size() == 8);  // it is abandoned
  ringroad::Claim claim = node.claim(8).value();
  std::ranges::copy(ringroad::to_bytes("two"), claim.bytes().begin());
  claim.commit({.node = to.node, .type = 7, .token = 5}, 3).check();
  std::array last{to.with("three")};
  expect(node.send(last).value() == 1);
  expect(node.send({.node = to.node, .type = 7, .priority = 0}, "").code() ==
         DIST_NET_BAD_PRIORITY);

  std::string texts;
  while (texts != "one two three ") {
    expect(texts.size() < 14);
    node.wait(10ms);
    try {
      node.receive([&](const ringroad::Received& message) {
            texts += std::string(message.text()) + " ";
            if (message.text() == "one") throw std::logic_error("the others must not be lost");
          })
          .check();
    } catch (const std::logic_error&) {
      expect(texts == "one ");
    }
  }
  std::array<dist_net_outcome_report_t, 4> reports{};
  while (node.poll_outcomes(reports).value().empty()) node.wait(10ms);
  expect(reports[0].token == 5 && reports[0].outcome == DIST_NET_DELIVERED);
}

void use_keys(const ringroad::NodeOptions& options) {
  ringroad::Keys keys(options, 60s);
  const std::uint64_t first = keys.put("a/1", "x");
  expect(!keys.get("a/2") && keys.put_if("a/2", 0, "") && !keys.put_if("a/2", 0, "y"));
  expect(keys.put_if("a/1", first, "z") && keys.get("a/1").value().text() == "z");
  const std::uint64_t lease = keys.hold_lease(60s);
  keys.put("b", "", lease);
  std::string seen;
  keys.for_each("a/", [&](const ringroad::KeyView& item) { seen += item.key(); });
  expect(seen == "a/1a/2" && keys.revoke(lease) && !keys.erase("b") && keys.erase("a/1"));
  dist_registry_watch_t watch{.next_revision = first};
  expect(keys.watch("a/", watch, 60s, [](auto, const ringroad::KeyView&) {}) == 4);
  try {
    keys.put("", "");
    expect(false);
  } catch (const ringroad::RegistryError& refusal) {
    expect(refusal.code() == DIST_REGISTRY_BAD_REQUEST);
  }
}

void use_posts(const char* config) {
  const ringroad::Agent agent("poster", {.config_file = config});
  const ringroad::Poster poster(agent, "work", DIST_AGENT_QUEUE, 60s);
  for (std::uint64_t token = 1; token <= 3; ++token)
    expect(poster.post("job", token) == DIST_AGENT_OK);
  ringroad::MessageBatch receipts(poster.receipts());
  for (std::uint64_t token = 0; token < 3;) {
    expect(receipts.read(60s) == DIST_AGENT_OK);
    for (const auto* receipt : receipts.messages())
      expect(receipt->error == DIST_AGENT_OK && receipt->id == ++token);
  }
  expect(receipts.read() == DIST_AGENT_TIMEOUT && receipts.messages().empty());
}

struct Sum : ringroad::StateMachine {
  void apply(const ringroad::Entry& command, ringroad::Context& context) override {
    if (command.text() == "poison") throw std::logic_error("poison");
    total += ringroad::from_bytes<std::uint64_t>(command.bytes()).value();
    context.reply(ringroad::to_bytes(total));
    context.publish("sums", ringroad::to_bytes(total));
    context.schedule(1, command.time() + 10ms);
  }
  void on_timer(const ringroad::Entry&, ringroad::Context&) override { ++timers; }
  void save(ringroad::SnapshotWriter& snapshot) const override { snapshot.write_value(total); }
  void load(ringroad::SnapshotReader& snapshot) override {
    total = snapshot.read_value<std::uint64_t>();
  }

  std::uint64_t total = 0, timers = 0;
};

void use_service(const ringroad::NodeOptions& options) {
  Sum sum;
  ringroad::Replica replica("sum", sum, {.node = options, .timeout = 60s});
  std::optional<ringroad::Client> client;
  std::atomic<bool> is_connected = false;
  std::thread connecting([&] {
    client.emplace("sum", ringroad::ClientOptions{.node = options, .timeout = 60s});
    is_connected = true;
  });
  while (!is_connected) replica.poll(1ms).check();
  connecting.join();

  // Buffers grow until the load has had its peak, so some rounds allocate.
  std::uint64_t replied = 0, rounds_without = 0;
  for (int round = 0; round < 30; ++round) {
    const std::uint64_t before = allocations;
    for (int step = 0; step < 150; ++step) {
      for (int i = 0; i < 4; ++i) client->submit(ringroad::to_bytes(std::uint64_t{1})).check();
      while (replied < client->last_number()) {
        replica.poll(100us).check();
        client
            ->poll([&](const ringroad::Reply& reply) {
              expect(ringroad::from_bytes<std::uint64_t>(reply.bytes()) == ++replied);
            })
            .check();
      }
    }
    if (allocations == before && ++rounds_without == 2) break;
  }
  expect(rounds_without == 2 && allocations > 0);
  while (sum.timers == 0) replica.poll().check();

  for (int i = 0; i < 3; ++i) client->submit(ringroad::to_bytes(std::uint64_t{1})).check();
  while (replied < client->last_number()) {
    replica.poll(100us).check();
    try {
      (void)client->poll([&](const ringroad::Reply& reply) {
        expect(ringroad::from_bytes<std::uint64_t>(reply.bytes()) == ++replied);
        throw std::logic_error("the others must not be lost");
      });
    } catch (const std::logic_error&) {
      continue;
    }
  }

  expect(client->submit(std::string(DIST_SERVICE_BYTES_MAX + 1, ' ')).code() == DIST_NET_TOO_LARGE);
  client->submit("poison").check();
  try {
    for (;; client->poll([](const ringroad::Reply&) {}).check()) replica.poll().check();
  } catch (const std::logic_error&) {
    expect(replica.poll().code() == DIST_NET_CALLBACK_FAILED);
  }
}

}  // namespace

// The library has its own operator new, which calls this.
extern "C" void* __libc_malloc(std::size_t);  // NOLINT(bugprone-reserved-identifier)
extern "C" void* malloc(std::size_t size) {
  ++allocations;
  return __libc_malloc(size);
}

int main(int, char** argv) {
  const ringroad::EmbeddedNode node(argv[1], [](std::string_view) {});
  use_messages(node.options());
  use_keys(node.options());
  use_posts(argv[1]);
  use_service(node.options());
}
