// Reading whole files, making and replacing them.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/system/open_file.h"

namespace ringroad {

// The file's text, cut after `bytes_max` bytes. Reads files of /proc and /sys too, which have no
// size. None: errno says why.
std::optional<std::string> read_file(const std::string& path, std::size_t bytes_max);

// As read_file(), but a longer file is an error. All errors begin with the path. kNotFound: there
// is no such file.
absl::StatusOr<std::string> read_whole_file(const std::string& path, std::size_t bytes_max);

// For files that people edit: as read_whole_file(), then normalized_text(). It must be UTF-8.
absl::StatusOr<std::string> read_text_file(const std::string& path, std::size_t bytes_max);

// open_file(), with an error that begins with the path.
absl::StatusOr<FileDescriptor> open_named_file(const std::string& path, int flags, Pipes pipes,
                                               mode_t mode = 0);

// The names in a folder, ascending. None when it cannot be read.
std::vector<std::string> names_in(const std::string& folder);

struct NewFile {
  std::string path;
  std::string text;
  mode_t mode;
};
// Makes a file where none was. Its bytes are on the disk then. kAlreadyExists: there is one. After
// any other error there is none. Errors begin with the path.
absl::Status make_file(const NewFile& file);

// Puts files where others were, or none. All are on the disk before the first gets its name. They
// get their names in this order, directly after each other. So a reader finds each file whole, and
// hardly ever a mix of old and new ones. An owner stays. Errors begin with the path.
absl::Status replace_files(const std::vector<NewFile>& files);

}  // namespace ringroad
