#include "dataplane/system/advice.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>

#include "dataplane/system/text.h"

namespace ringroad {
namespace {

constexpr std::string_view kOnHost = "on the host: ";

bool is_there(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

bool finds_pod(const std::string& root) {
  return is_there(root + "/var/run/secrets/kubernetes.io") ||
         (root.empty() && std::getenv("KUBERNETES_SERVICE_HOST") != nullptr);
}

// Podman and our image set the variable, and Docker leaves a file. A privileged container of
// Docker's may change the kernel's settings, as a machine may.
bool finds_container(const std::string& root) {
  if (is_there(root + "/run/systemd/system")) return false;
  if (root.empty()) {
    if (const char* const kind = std::getenv("container")) return *kind != '\0';
  }
  if (finds_pod(root)) return true;
  if (root.empty()) {
    struct statvfs settings{};
    if (::statvfs("/proc/sys", &settings) == 0 && (settings.f_flag & ST_RDONLY) == 0) return false;
  }
  return is_there(root + "/.dockerenv") || is_there(root + "/run/.containerenv");
}

}  // namespace

bool is_installed() {
  std::error_code ignored;
  const std::filesystem::path program = std::filesystem::read_symlink("/proc/self/exe", ignored);
  return is_there(program.parent_path() / "ringroad-hugepages");
}

const char* deploy_tool() {
  return is_installed() ? "ringroad deploy" : "tools/deploy_distributed.sh";
}

Advice::Advice(const std::string& root)
    : is_in_container_(finds_container(root)), is_in_pod_(finds_pod(root)) {}

std::string Advice::on_host(std::string_view advice) const {
  return cat(is_in_container_ && !advice.starts_with(kOnHost) ? kOnHost : "", advice);
}

std::string Advice::as_root(std::string_view command) const {
  return cat(is_in_container_ ? "as the container's root: " : "sudo ", command);
}

std::string Advice::raise(Limit limit) const {
  struct Ways {
    const char* shell;
    const char* engine;
    const char* pod;  // which has no say over its limits
  };
  constexpr std::array<Ways, 3> kWays = {
      {{"ulimit -n", "--ulimit nofile=65536", "LimitNOFILE in the container runtime's unit"},
       {"ulimit -l", "--ulimit memlock=-1", "LimitMEMLOCK in the container runtime's unit"},
       {"ulimit -u", "a higher --pids-limit", "the kubelet's podPidsLimit"}}};
  const Ways& ways = kWays[static_cast<std::size_t>(limit)];
  if (!is_in_container_) return ways.shell;
  return is_in_pod_ ? cat(kOnHost, "raise ", ways.pod)
                    : cat("start the container with ", ways.engine);
}

std::string Advice::reserve_hugepages(std::uint64_t mb, std::string_view options) const {
  if (is_in_container_) {
    return cat(kOnHost, "raise vm.nr_hugepages by ", (mb + 1) / 2,
               " with sysctl; a pod also has to ask for hugepages-2Mi");
  }
  return cat("sudo ", is_installed() ? "ringroad-hugepages" : "hugepages/reserve", " --mb ", mb,
             options);
}

std::string Advice::bind_card(std::string_view address) const {
  if (!is_in_container_) return cat("sudo ringroad port bind ", address);
  return cat(kOnHost, "sudo driverctl set-override ", address,
             " vfio-pci, and give the container its devices in /dev/vfio");
}

std::string Advice::install_drivers() const {
  return is_in_container_ ? "an image of tools/container --cards" : "apt install librte-meta-net";
}

// Debian's packages end with the number of DPDK's ABI.
std::string Advice::install_driver(std::string_view driver) const {
  if (is_in_container_) return install_drivers();
  std::string name(driver);
  std::ranges::replace(name, '_', '-');
  return cat("sudo apt install 'librte-", name, "*'");
}

std::string Advice::add_group(const std::string& name) const {
  if (is_in_container_) return "name a group that the image has, such as ringroad";
  return cat("sudo groupadd --system ", shell_word(name));
}

std::string Advice::add_tun_device() const {
  if (!is_in_container_) return "sudo modprobe tun";
  return is_in_pod_ ? "give the pod /dev/net/tun, by a device plugin"
                    : "start the container with --device /dev/net/tun";
}

std::string Advice::run_as(std::uint32_t user, std::uint32_t group) const {
  return is_in_pod_
             ? cat("give this pod runAsUser: ", user, ", or supplementalGroups: [", group, "]")
             : cat("start this container with --user ", user, ", or --group-add ", group);
}

}  // namespace ringroad
