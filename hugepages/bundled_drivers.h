// The tarball brings its own DPDK, whose drivers are loaded with the program. The drivers that the
// host has installed are then irrelevant. tools/packaging/tarball/bundle.py arranges this.
#pragma once

#include <dlfcn.h>
#include <unistd.h>

#include <filesystem>

namespace ringroad {

inline bool are_drivers_bundled() {
  Dl_info eal{};
  if (::dladdr(::dlsym(RTLD_DEFAULT, "rte_eal_init"), &eal) == 0) return false;
  const auto drivers =
      std::filesystem::path(eal.dli_fname).replace_filename("libringroad-drivers.so");
  return ::access(drivers.c_str(), F_OK) == 0;
}

}  // namespace ringroad
