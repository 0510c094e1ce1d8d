// The main of test programs: PROGRAM [FILE_test.cc...]
#include "tests/select_files.h"

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  return ringroad::select_files(argc, argv) ? RUN_ALL_TESTS() : 2;
}
