// ringroad: shows and changes a running node. Without a command on a terminal, a shell.
#include "dataplane/system/program.h"
#include "tools/ringroad/run.h"

int main(int argc, char** argv) {
  return ringroad::run_main(argc, argv, ringroad::cli::run_program);
}
