// A worker for conformance_test.py, which describes its input and output. Usage: QUEUE
#include <iostream>

#include "dataplane/client/ringroad.hpp"

int main(int count, char** arguments) {
  if (count != 2) return 2;
  const ringroad::Agent me;
  const ringroad::Source revocations = me.revocations();
  const auto handler = [&](const ringroad::Message& job) {
    std::cout << job.text() << '\n' << std::flush;
    std::string verb, text;
    while (std::cin >> verb >> text && verb == "await") {
      while (revocations.next().request() != job.request() || !job.revoked()) continue;
      std::cout << "revoked\n" << std::flush;
    }
    verb == "finish" ? job.finish(text) : verb == "fail" ? job.fail(text) : job.reject(text);
  };
  me.serve(arguments[1], handler, {.window = 4}).wait();
}
