// ringroad-control: a node's slow path. Attaches to the node's dataplane, answers the ringroad
// command and the metrics' readers, and tells the other nodes how this one is. It may be stopped
// and started at any time: messages go on without it.
//
// Exit codes: 0 stopped as asked, 1 failed, 2 the command line or the configuration is wrong.
#include "control/process/control_main.h"
#include "dataplane/system/program.h"

int main(int argc, char** argv) {
  return ringroad::run_main(argc, argv, ringroad::control::control_main);
}
