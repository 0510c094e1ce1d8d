// Lets the doorbells of the programs with one home end the sleep of that lcore's loop.
#pragma once

#include "dataplane/host/host_server.h"
#include "dataplane/loop/pollable.h"

namespace ringroad {

class ProgramBells : public Pollable {
 public:
  // `server` outlives it. Null: the node serves no programs.
  ProgramBells(host::HostServer* server, std::size_t lane) : server_(server), lane_(lane) {}

  std::uint32_t poll(Nanos /*now*/) override { return 0; }
  bool arm() override { return true; }
  void disarm() override {}
  Nanos next_deadline() const override { return kNever; }
  int wait_descriptor() const override {
    return server_ == nullptr ? -1 : server_->wake_descriptor(lane_);
  }
  void on_signal() override { server_->clear_wake(lane_); }

 private:
  host::HostServer* const server_;
  const std::size_t lane_;
};

}  // namespace ringroad
