// The text of --help, made from the tree of commands. Fits 80 columns. Pure.
#pragma once

#include <string>

#include "tools/ringroad/tree.h"

namespace ringroad::cli {

// Also of the man pages.
inline constexpr char kIntroduction[] =
    "Sets up, inspects and manages a Ringroad cluster. Alone, it starts a shell.";
inline constexpr char kExitCodes[] =
    "0 ok, 1 failed, 2 wrong usage, 3 not found, 4 unreachable,\n"
    "5 unhealthy, 6 timed out, 7 denied";

// One screen with all groups (an empty path), or help for a noun's commands, or for one command.
std::string help_text(const Tree& tree, const std::string& path);

// The commands of a group, or every command for "all", with the options that they share. Empty if
// no group has that name.
std::string group_help(const Tree& tree, const std::string& name);

}  // namespace ringroad::cli
