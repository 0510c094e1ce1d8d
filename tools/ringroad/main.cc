// ringroad: shows and changes a running node. Without a command on a terminal, a shell.
#include "tools/ringroad/run.h"

int main(int argc, char** argv) { return ringroad::cli::run_program(argc, argv); }
