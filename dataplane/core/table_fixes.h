// What frees space in each table of the replicated state, for messages about a full one.
#pragma once

#include <array>

#include "dataplane/base/table_use.h"

namespace ringroad {

// By StateTable.
inline constexpr std::array kTableFixes = {
    "delete data, or raise /memory/budget_mb on the smallest members",
    "delete keys, or purge or delete a bucket",
    "delete keys, or purge or delete a bucket",
    "revoke leases, or stop the program that renews them",
    "stop the program that holds the sessions",
    "remove unused topics, queues or streams",
    "remove unused named followers",
    "purge the stream, or lower its max_msgs or max_age",
    "purge the stream, or publish with shorter TTLs",
    "shorten the stream's duplicate_window or the publishers' key window",
    "cancel delayed jobs, let them run, or remove the queue",
    "let workers finish the jobs, or remove the queue",
    "let workers finish their jobs, or give them smaller windows",
    "delete unused consumers or named followers",
    "acknowledge the messages, or delete the consumers that do not"};
static_assert(kTableFixes.size() == kStateTableNames.size());

}  // namespace ringroad
