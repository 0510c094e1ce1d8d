// Why a bound card cannot be driven, on planted machines.
#include "drivers/card_checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/planted_cards.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

using testing::HasSubstr;

class CardChecks : public ::testing::Test {
 protected:
  static std::string text_of(const std::optional<CardFault>& fault) {
    return fault ? fault->cause + "; " + fault->fix : "";
  }
  std::string machine_fault(const char* arguments = "") const {
    return text_of(find_machine_fault(card_, arguments, files_.root()));
  }
  std::string memlock_fault(std::uint64_t megabytes) const {
    return text_of(find_memlock_fault(card_, megabytes << 20, "/proc/7", files_.root()));
  }

  const TemporaryDirectory directory_;
  const PlantedCards files_{directory_.path()};
  Card card_{.address = "0000:3b:00.0", .driver = "vfio-pci", .iommu_group = 12, .has_iommu = true};
};

TEST_F(CardChecks, IceNeedsItsUncompressedFirmwareOrSafeMode) {
  card_.vendor_id = 0x8086;
  card_.device_id = 0x1889;
  EXPECT_EQ(machine_fault(), "") << "a virtual function needs none";
  card_.device_id = 0x1592;
  files_.plant("/lib/firmware/intel/ice/ddp/ice.pkg.xz", "x");
  files_.plant_link("/lib/firmware/intel/ice/ddp/ice.pkg", "ice-1.3.30.0.pkg");
  EXPECT_THAT(machine_fault(), HasSubstr("/lib/firmware/intel/ice/ddp/ice.pkg"));
  EXPECT_EQ(machine_fault("safe-mode-support=1"), "");
  files_.plant("/lib/firmware/intel/ice/ddp/ice-1.3.30.0.pkg", "x");
  EXPECT_EQ(machine_fault(), "");
}

TEST_F(CardChecks, EnaOnGenericUioHasToPoll) {
  card_.vendor_id = 0x1d0f;
  EXPECT_EQ(machine_fault(), "");
  card_.driver = "uio_pci_generic";
  EXPECT_THAT(machine_fault(), HasSubstr("igb_uio"));
  EXPECT_EQ(machine_fault("control_path_poll_interval=500"), "");
}

TEST_F(CardChecks, ALockedDownKernelBlocksOnlyUio) {
  files_.plant("/sys/kernel/security/lockdown", "none [integrity] confidentiality\n");
  EXPECT_EQ(machine_fault(), "");
  card_.driver = "uio_pci_generic";
  EXPECT_THAT(machine_fault(), HasSubstr("Secure Boot"));
  files_.plant("/sys/kernel/security/lockdown", "[none] integrity confidentiality\n");
  EXPECT_EQ(machine_fault(), "");
}

TEST_F(CardChecks, ADeviceFileThatCannotBeOpenedIsNamed) {
  EXPECT_THAT(text_of(find_access_fault(card_, files_.root())),
              HasSubstr("/dev/vfio/12 cannot be opened"));
  files_.plant("/dev/vfio/12", "");
  EXPECT_FALSE(find_access_fault(card_, files_.root()));
}

TEST_F(CardChecks, MemlockLimitsOnlyProcessesWithoutTheCapability) {
  files_.plant("/proc/7/limits", "Max locked memory   8388608   unlimited   bytes\n");
  EXPECT_EQ(memlock_fault(8), "");
  EXPECT_THAT(memlock_fault(9), HasSubstr("the memlock limit is 8 MB"));
  files_.plant("/proc/7/status", "CapEff:\t0000000000004000\n");
  EXPECT_EQ(memlock_fault(9), "");
}

}  // namespace
}  // namespace ringroad
