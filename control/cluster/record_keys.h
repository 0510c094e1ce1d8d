// Reads and writes the registry keys of the cluster's record (core/lifecycle/record.h). In the
// Byzantine mode each value ends with a line that has its author's signature.
//
// The event loop's. One call at a time.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "control/base/worker.h"
#include "control/core/lifecycle/reconciler.h"
#include "control/registry/registry_link.h"
#include "control/tls/credentials.h"

namespace ringroad::control {

class RecordKeys {
 public:
  struct Signer {
    std::string cluster;
    NodeId self;
    std::shared_ptr<const Credentials> credentials;  // null: links are not encrypted
  };

  // Both outlive it.
  RecordKeys(RegistryLink& link, Worker& worker) : link_(link), worker_(worker) {}

  // All keys at one revision, as this node has them. Nothing if they cannot be read now.
  asio::awaitable<std::optional<std::vector<RecordEntry>>> read(Signer signer);
  // Returns the first error.
  asio::awaitable<dist_registry_error_t> write(std::vector<RecordWrite> writes, Signer signer);

 private:
  struct Item {
    std::string key, text;
    std::uint64_t revision = 0;
  };
  asio::awaitable<std::optional<std::vector<Item>>> read_items();

  RegistryLink& link_;
  Worker& worker_;
  std::map<std::string, RecordEntry> checked_;  // by key
  Nanos checked_until_;
};

}  // namespace ringroad::control
