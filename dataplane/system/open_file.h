// Opens a path that a user has named. This is the one check for paths that are not regular files.
// It needs no Abseil, since libringroad uses it too. Any thread may call it.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <optional>
#include <string>

#include "dataplane/system/file_descriptor.h"

namespace ringroad {

// Pipes and character devices, such as /dev/stdin and a shell's <(command).
enum class Pipes : bool { kRefused, kAllowed };

// "is a directory, not a regular file". Empty if the path is usable, or does not exist.
std::string file_type_fault(const std::string& path, Pipes pipes);

struct OpenedFile {
  FileDescriptor file;  // blocking, unless the flags say otherwise
  std::string fault;    // without the path; errno is set too. Empty: `file` is valid
};
// `flags` and `mode` are those of open(). It waits a second at most for the other end of a named
// pipe, and then fails with ENXIO. With O_NONBLOCK it does not wait, and a reader needs no writer.
OpenedFile open_file(const std::string& path, int flags, Pipes pipes, mode_t mode = 0);

// Reads to the end, or `bytes_max` bytes. None: errno says why.
std::optional<std::string> read_to_end(int descriptor, std::size_t bytes_max);

}  // namespace ringroad
