// Opening a table that the node's control process publishes, with an error that names its file.
#pragma once

#include <cerrno>
#include <cstring>
#include <string>

#include "dataplane/client/error.h"
#include "dataplane/host/table_view.h"

namespace ringroad::client {

// `hint` tells people what it takes to have the file. `is_filled`: it had its table before it got
// its name, so another table is of another release.
template <typename Table>
dist_net_error_t open_table(host::TableView<Table>& view, const char* hint, bool is_filled) {
  using enum host::TableOpened;
  const host::TableOpened opened = view.open();
  switch (opened == kEmpty && is_filled ? kOtherRelease : opened) {
    case kDone:
      return DIST_NET_SUCCESS;
    case kMissing:
      return fail(DIST_NET_UNAVAILABLE, view.path() + ": " + std::strerror(errno) + hint);
    case kOtherRelease:
      return fail(DIST_NET_VERSION,
                  view.path() +
                      ": the library and the control process are of different releases; fix: "
                      "restart whichever still runs the old one");
    case kNoMemory:
      return fail(DIST_NET_NO_MEMORY, view.path() + ": cannot be mapped");
    case kEmpty:
      break;
  }
  return fail(DIST_NET_UNAVAILABLE, view.path() + ": has no table yet");
}

}  // namespace ringroad::client
