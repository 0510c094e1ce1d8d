// The text of --help, made from the tree of commands. Fits 80 columns. Pure.
#pragma once

#include <string>

#include "tools/ringroad/tree.h"

namespace ringroad::cli {

// Also of the man pages.
inline constexpr char kIntroduction[] =
    "Inspects and manages a running Ringroad node. Without a command, on a terminal,\n"
    "it starts a shell with history and completion.";
inline constexpr char kExitCodes[] =
    "0 ok, 1 failed, 2 wrong usage, 3 not found, 4 unreachable,\n"
    "5 unhealthy, 6 timed out, 7 denied";

// Help for all (an empty path), for a noun's commands, or for one command.
std::string help_text(const Tree& tree, const std::string& path);

}  // namespace ringroad::cli
