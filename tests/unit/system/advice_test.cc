#include "dataplane/system/advice.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <vector>

#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

Advice advice_with(const std::vector<std::string>& folders) {
  const TemporaryDirectory root;
  for (const std::string& folder : folders) std::filesystem::create_directories(root / folder);
  return Advice(root.path());
}

TEST(Advice, SaysWhoCanRaiseALimit) {
  constexpr Advice::Limit kLimit = Advice::Limit::kLockedMemory;
  EXPECT_EQ(advice_with({}).raise(kLimit), "ulimit -l");
  EXPECT_EQ(advice_with({".dockerenv"}).raise(kLimit),
            "start the container with --ulimit memlock=-1");
  EXPECT_EQ(advice_with({"var/run/secrets/kubernetes.io"}).raise(kLimit),
            "on the host: raise LimitMEMLOCK in the container runtime's unit");
}

TEST(Advice, NamesNoOptionOfAnEngineInAPod) {
  const Advice engine = advice_with({".dockerenv"});
  const Advice pod = advice_with({"var/run/secrets/kubernetes.io"});
  EXPECT_EQ(engine.add_tun_device(), "start the container with --device /dev/net/tun");
  EXPECT_EQ(pod.add_tun_device(), "give the pod /dev/net/tun, by a device plugin");
  EXPECT_EQ(engine.run_as(7, 8), "start this container with --user 7, or --group-add 8");
  EXPECT_EQ(pod.run_as(7, 8), "give this pod runAsUser: 7, or supplementalGroups: [8]");
}

TEST(Advice, NamesSudoAndAptInAContainerOnlyForItsHost) {
  const Advice advice = advice_with({"run/.containerenv"});
  for (const std::string& text :
       {advice.as_root("chmod 660 x"), advice.reserve_hugepages(64), advice.bind_card("3b:00.0"),
        advice.install_drivers(), advice.add_group("traders"), advice.on_host("sudo modprobe x")}) {
    const bool needs_machine =
        text.find("sudo") != std::string::npos || text.find("apt ") != std::string::npos;
    EXPECT_TRUE(!needs_machine || text.starts_with("on the host: ")) << text;
  }
}

}  // namespace
}  // namespace ringroad
