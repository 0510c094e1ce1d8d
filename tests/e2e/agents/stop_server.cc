// A handler in C++ stops its own server, goes on to use the agent, and rejects its job.
#include <future>
#include <iostream>

#include "dataplane/client/ringroad.hpp"

int main() {
  const ringroad::Agent me("stopper");
  std::promise<const ringroad::Server*> made;
  const auto own = made.get_future().share();
  const ringroad::Server server = me.serve("work",
                                           [&](const ringroad::Message& job) {
                                             own.get()->stop();
                                             me.submit("next", job.text());
                                             job.reject("handed on");
                                             std::cout << job.id() << "\n";
                                           },
                                           {.window = 2});
  made.set_value(&server);
  server.wait();
}
