// One command from its words to its exit code: parsing, settings, help, errors.
#pragma once

#include <string>
#include <vector>

#include "tools/ringroad/exit_code.h"

namespace ringroad::cli {

class Session;

// The body of main(). Returns the exit code.
int run_program(int argc, char** argv);

// Errors are told as talk. If the output could not be printed, that is a failure too, unless its
// reader has left.
ExitCode run_words(Session& session, const std::vector<std::string>& words);

// The interactive form: lines edited by libedit, completed from the tree and the living system, and
// kept in $XDG_STATE_HOME/ringroad/history (else ~/.local/state). A line is a command without
// "ringroad" in front. "exit", "quit" and ctrl-D leave the shell. ctrl-C drops a line, or ends the
// running command.
ExitCode run_shell(Session& session);

}  // namespace ringroad::cli
