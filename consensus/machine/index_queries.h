// The queries of index_items.h. Pure.
#pragma once

#include "consensus/machine/state.h"

namespace ringroad::machine {

Answer query_index(const State& state, const Request& request, AnswerWriter& out, Next& next);

}  // namespace ringroad::machine
