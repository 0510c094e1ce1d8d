// The start and the end of each of our programs, so that none depends on what its process inherits.
#pragma once

#include <csignal>

namespace ringroad {

// A write to a pipe without a reader, or beyond the limit of a file's size, raises one of these.
// Our programs ignore them and get an error. A program that they start gets the default actions.
inline constexpr int kWriteSignals[] = {SIGPIPE, SIGXFSZ};

// Returns the exit code of `main`. Before it runs, closed standard streams are held, no
// signal is blocked, kWriteSignals are ignored, and children's exit codes can be waited for.
// std::cerr loses only the texts that cannot be written, and not all later ones.
// If std::cout or stdout could not be written, it says so, and 0 becomes 1. A reader that has left,
// as with "| head", is no error.
int run_main(int argc, char** argv, int (*main)(int, char**));

}  // namespace ringroad
