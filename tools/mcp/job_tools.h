// What the tools for jobs and queues do. tools.cc describes them.
#pragma once

#include "tools/mcp/desk.h"
#include "tools/mcp/tool.h"

namespace ringroad::mcp {

// From "key" and "delay_seconds".
WriteOptions write_options(const Member& me, const Arguments& given);

std::string submit_job(Desk& desk, const Arguments& given, Wait& wait);
std::string take_job(Desk& desk, const Arguments& given, Wait& wait);
std::string finish_job(Desk& desk, const Arguments& given, Wait& wait);
std::string inspect_job(Desk& desk, const Arguments& given, Wait& wait);
std::string job_result(Desk& desk, const Arguments& given, Wait& wait);
std::string list_jobs(Desk& desk, const Arguments& given, Wait& wait);
std::string cancel_job(Desk& desk, const Arguments& given, Wait& wait);
std::string resubmit_dead_jobs(Desk& desk, const Arguments& given, Wait& wait);
std::string delete_dead_job(Desk& desk, const Arguments& given, Wait& wait);
std::string configure_queue(Desk& desk, const Arguments& given, Wait& wait);
std::string remove_queue(Desk& desk, const Arguments& given, Wait& wait);

}  // namespace ringroad::mcp
