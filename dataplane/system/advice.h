// Advice that its reader can follow. Installed scripts have other names than those of the source
// tree. A container has no sudo, no systemd and no say over the kernel.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace ringroad {

// Whether the running program lies beside the installed scripts.
bool is_installed();
// The name of tools/deploy_distributed.sh beside the running program.
const char* deploy_tool();

// Each function returns a command, or a few words, to stand behind "fix: ".
class Advice {
 public:
  enum class Limit : std::uint8_t { kFiles, kLockedMemory, kThreads };

  // For the machine whose files lie below `root`. On this one, the variable "container" decides
  // where it is set; empty means that there is none.
  explicit Advice(const std::string& root = "");

  // One that runs single programs. A container that has booted systemd counts as a machine.
  bool is_in_container() const { return is_in_container_; }

  std::string on_host(std::string_view advice) const;   // what changes the kernel or the hardware
  std::string as_root(std::string_view command) const;  // what works where the reader is
  std::string raise(Limit limit) const;
  // `options`: further ones of the script, with a space before.
  std::string reserve_hugepages(std::uint64_t mb, std::string_view options = "") const;
  std::string bind_card(std::string_view address) const;
  std::string install_drivers() const;
  std::string install_driver(std::string_view driver) const;  // such as "net_tap"
  std::string add_group(const std::string& name) const;
  std::string add_tun_device() const;
  // Only for a container: how it gets the rights of a file's owner, or of its group.
  std::string run_as(std::uint32_t user, std::uint32_t group) const;

 private:
  bool is_in_container_;
  bool is_in_pod_;  // of Kubernetes
};

}  // namespace ringroad
