// An item as one line of a trace.
#pragma once

#include <string>

#include "consensus/byzantine/items.h"

namespace ringroad::byzantine::twins {

std::string summary_of(Bytes item);

}  // namespace ringroad::byzantine::twins
