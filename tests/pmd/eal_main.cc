// The main of test programs that need EAL and ordinary memory.
#include "tests/pmd/eal_fixture.h"
#include "tests/select_files.h"

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  return ringroad::select_files(argc, argv) ? ringroad::run_with_eal(argv[0]) : 2;
}
