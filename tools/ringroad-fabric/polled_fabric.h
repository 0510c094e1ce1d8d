// A fabric with its control socket and the signals that end it, as a Loop polls them. The clock is
// the loop's.
//
// A busy loop looks at connections, control socket and signals only every kServiceInterval; after a
// signal it looks as soon as no frame waits. Ports without news wait for kSweepInterval, so the
// system calls do not grow with the number of ports.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"
#include "dataplane/loop/pollable.h"
#include "dataplane/system/file_descriptor.h"
#include "tools/ringroad-fabric/control_server.h"
#include "tools/ringroad-fabric/fabric.h"

namespace ringroad::fabric {

class PolledFabric final : public Pollable {
 public:
  static constexpr Nanos kServiceInterval = microseconds(200);
  static constexpr Nanos kSweepInterval = milliseconds(100);

  struct Options {
    std::optional<Nanos> duration;  // none: until a signal
    std::function<void()> on_end;   // called once, in a pass, at SIGINT, SIGTERM or the end
  };

  // Takes over SIGINT and SIGTERM of the calling thread. Both objects outlive this one.
  static absl::StatusOr<std::unique_ptr<PolledFabric>> create(Fabric& fabric,
                                                              ControlServer& control,
                                                              const Options& options);

  std::uint32_t poll(Nanos now) override;
  bool arm() override;
  void disarm() override { fabric_.disarm(); }
  void on_signal() override { is_signalled_ = true; }
  Nanos next_deadline() const override;
  int wait_descriptor() const override { return epoll_.get(); }
  bool has_signal() const override { return has_signal_; }

  // Prints to standard error, once, why a capture ended by itself. Passes do so, too.
  void print_capture_failure();

 private:
  PolledFabric(Fabric& fabric, ControlServer& control, const Options& options)
      : fabric_(fabric), control_(control), options_(options) {}
  absl::Status open_descriptors();
  std::uint32_t service(Nanos now);
  std::uint32_t serve_commands(Nanos now);
  void check_open_files(Nanos now);

  Fabric& fabric_;
  ControlServer& control_;
  Options options_;
  FileDescriptor epoll_, signals_;
  bool has_signal_ = true;  // of each port
  bool is_over_ = false;
  Nanos stop_at_ = kNever;
  Nanos service_at_, sweep_at_, files_check_at_;
  bool is_signalled_ = false;
};

}  // namespace ringroad::fabric
