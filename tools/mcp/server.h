// Answers the requests of clients, whatever carries them. One thread calls it. Each request that
// asks the cluster gets a thread of its own, so a long wait holds up no other.
//
// The messages of a result count as read when it was delivered, and its client has then asked for
// another tool. They are shown again if it is cancelled, and once to a client that connects anew.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <list>
#include <memory>
#include <string>

#include "tools/mcp/desk.h"
#include "tools/mcp/protocol.h"
#include "tools/mcp/resources.h"

namespace ringroad::mcp {

// Takes a line without its end. Any thread calls it, and it does not block. A request's last line
// is its answer, or empty if it was cancelled.
using Send = std::function<void(std::string line, bool is_last)>;

// Within a client, ids of requests are unique. Those without a session cannot be told apart.
struct Client {
  Send notify = {};  // about the resources that its session has subscribed to
  std::shared_ptr<Watch> watch = {};
};
using ClientPointer = std::shared_ptr<Client>;

class Server {
 public:
  static constexpr std::size_t kWorksMax = 48;  // requests and subscriptions under way

  Server(const Agent& agent, Terms terms) : desk_(agent, std::move(terms)) {}
  ~Server();

  // `send` is not called for a notification.
  void receive(const ClientPointer& client, Request request, const Send& send);
  // The answer has reached the client. `ids` is a Request::id, here and in cancel().
  void on_delivered(const ClientPointer& client, const Json& ids);
  // Of the results that were delivered to the client.
  void confirm(const ClientPointer& client);
  bool has_unconfirmed() const;
  // A client has connected. It may be one that has died with results.
  void doubt_all();
  // The client will not get the answer, be it under way or sent.
  void cancel(const ClientPointer& client, const Json& ids);
  // Cancels all that the client has asked.
  void part(const ClientPointer& client);
  // Ends all waits after that time, and returns when each request has its answer.
  void finish(Duration patience = {});

  std::string_view agent_name() const { return desk_.member.agent.name(); }

 private:
  struct Work {
    Work(Bell& bell, RequestNumber number) : wait(bell, number) {}

    ClientPointer client;
    Request request;  // without an id: the watch of the client's session
    Wait wait;
    std::atomic<bool> is_cancelled = false;
    std::future<void> thread;  // its end waits for the thread
  };

  // A tool's, from its request on, for as long as it may have shown something.
  struct Result {
    ClientPointer client;
    Json id;
    RequestNumber request;
    bool is_delivered = false;
  };

  void receive_one(const ClientPointer& client, Request request, const Send& send);
  void settle_if(Fate fate, const std::function<bool(const Result&)>& is_meant);
  std::optional<Json> answer_at_once(const Request& request);
  Json greeting() const;
  // Throws a Fault if there are too many.
  RequestNumber start(const ClientPointer& client, Request request, std::function<void(Work&)> run);
  void begin_watch(const ClientPointer& client);
  void cancel(Work& work);

  // In a work's thread.
  void work_on(Work& work, const Send& send);
  Json answer(Work& work, const Send& send);
  Json call_tool(Work& work);
  Json listen(Work& work, const Send& send);

  Desk desk_;
  std::list<Result> results_;
  std::list<Work> works_;
  std::uint64_t started_ = 0;
};

}  // namespace ringroad::mcp
