#include "tests/sim/agents/team.h"

namespace ringroad::agent {

Team::Team(std::uint64_t seed, const std::optional<consensus::ReplicaCluster::Path>& path,
           machine::Level level)
    : World(seed) {
  if (level != machine::kLevelKnown) cluster.set_release_level(3, level);
  if (path) set_paths(*path);
  boss = &open("boss");
  RR_CHECK(await_results(*boss, soon(), results_) == DIST_AGENT_OK);
  each_step([this] {
    for (MessagePointer one; results_->has_message() && results_->next({}, one) == DIST_AGENT_OK;) {
      const Result result{one->kind == DIST_AGENT_REPLY, std::string(one->text()), one->attempt};
      EXPECT_TRUE(results.emplace(one->id, result).second) << "a second result";
    }
  });
}

Agent& Team::hire(const std::string& name, const Handler& handler, const WorkerOptions& options) {
  Agent& agent = open(name, options.node);
  const auto window = std::max(options.window, static_cast<std::uint32_t>(options.threads));
  std::shared_ptr<Source> source;
  EXPECT_EQ(serve(agent, "work", "q/work", window, soon(), source), DIST_AGENT_OK);
  each_step([=, this, threads = std::make_shared<std::vector<Thread>>(options.threads)] {
    for (Thread& thread : *threads) run_thread(*source, thread, handler, options);
    const bool is_idle =
        !is_halted(source->agent()) &&
        std::ranges::any_of(*threads, [](const Thread& one) { return one.job == nullptr; });
    is_idle ? void(idle_since.try_emplace(&source->agent(), now()))
            : void(idle_since.erase(&source->agent()));
  });
  return agent;
}

void Team::run_thread(Source& source, Thread& thread, const Handler& handler,
                      const WorkerOptions& options) {
  for (Agent& agent = source.agent(); !is_halted(agent); thread.job.reset()) {
    if (thread.job == nullptr) {
      if (source.next({}, thread.job) != DIST_AGENT_OK) return;
      idle_since.erase(&agent);
      thread.started_at = now();
      starts.push_back(
          {agent.name(), thread.job->last_error, thread.job->id, thread.job->attempt, now()});
      thread.plan = handler(*thread.job);
    }
    const Message& job = *thread.job;
    const bool stops = options.heeds_revocation && source.is_revoked(job);
    revocations += stops ? 1 : 0;
    if (!stops && now() < thread.started_at + thread.plan.time) return;
    if (thread.plan.crashes) return halt(agent);
    EXPECT_EQ(thread.plan.failure ? source.give_up(job, *thread.plan.failure)
                                  : source.answer(job, Note::Type::kReply,
                                                  bytes_in(stops ? "stopped" : job.text())),
              DIST_AGENT_OK);
  }
}

void Team::declare(const std::function<void(machine::Keep&)>& change, const std::string& stream) {
  machine::Keep keep = default_keep(stream);
  change(keep);
  Buffer value;
  EXPECT_TRUE(boss->line().ask(declaration(stream, keep, false, value), soon()).ok());
}

std::uint64_t Team::submit(std::size_t count, const std::string& data,
                           const WriteOptions& options) {
  const std::vector jobs(count, dist_agent_bytes_t{data.data(), data.size()});
  dist_agent_written_t written{};
  EXPECT_EQ(agent::submit(*boss, "work", jobs, results_.get(), options, soon(), written),
            DIST_AGENT_OK)
      << last_error();
  submitted += written.count;
  return written.first;
}

Team::Job Team::inspect(std::uint64_t id) {
  Job found{"none", ""};
  const auto error = inspect_job(*boss, "work", id, soon(), [&](const dist_agent_job_t& job) {
    found = {job.state_name, job.last_error, job.attempts, job.due_in_ms};
  });
  EXPECT_TRUE(error == DIST_AGENT_OK || error == DIST_AGENT_NOT_FOUND) << last_error();
  return found;
}

std::size_t Team::finish(Nanos limit) {
  EXPECT_TRUE(run_until([this] { return results.size() == submitted; }, limit))
      << results.size() << " results of " << submitted;
  return std::ranges::count_if(results, [](const auto& one) { return one.second.is_ok; });
}

void Team::leave_free(std::uint16_t node, std::uint64_t bytes) {
  cluster.files(node).room_bytes = cluster.files(node).used_bytes() + bytes;
  run_for(seconds(3));
}

std::uint64_t Team::commands_for_jobs(std::size_t count) {
  const auto commands = [this] {
    return requests[Kind::kPost] + requests[Kind::kPublish] + requests[Kind::kClaim] +
           requests[Kind::kReport];
  };
  const std::uint64_t before = commands();
  for (std::size_t i = 0; i < count; ++i) {
    submit(1);
    finish();
    run_for(milliseconds(100));
  }
  return commands() - before;
}

// A snapshot that the replica is writing has the state to itself.
void Team::check_snapshot() {
  if (cluster.any(1).is_saving()) return;
  auto& state = const_cast<machine::State&>(cluster.any(1).machine().state());
  machine::SnapshotReader reader;
  Buffer piece(1 + prng.below(4000));
  for (machine::SnapshotWriter writer(state); !writer.is_done();) {
    ASSERT_TRUE(reader.feed(Bytes(piece).first(writer.write(piece))));
  }
  EXPECT_EQ(hash_of(*reader.finish()), hash_of(state));
}

std::vector<Team::Start> Team::starts_of(std::uint64_t id) const {
  std::vector<Start> found;
  std::ranges::copy_if(starts, std::back_inserter(found),
                       [id](const Start& one) { return one.id == id; });
  return found;
}

Ending ending_of(Team& team, std::uint64_t id) {
  MessagePointer result;
  const auto error = await_result(*team.boss, "work", id, team.soon(), result);
  EXPECT_TRUE(error == DIST_AGENT_OK || error == DIST_AGENT_NOT_FOUND) << last_error();
  return error == DIST_AGENT_OK ? Ending{result->state, std::string(result->text())} : Ending{};
}

std::uint64_t submit_unawaited(Team& team, const std::string& data, const WriteOptions& options) {
  const dist_agent_bytes_t job{data.data(), data.size()};
  dist_agent_written_t written{};
  EXPECT_EQ(submit(*team.boss, "work", {&job, 1}, nullptr, options, team.soon(), written),
            DIST_AGENT_OK);
  return written.first;
}

std::vector<std::uint64_t> all_ids(Team& team, dist_agent_stream_t kind, std::uint32_t page) {
  std::vector<std::uint64_t> ids;
  for (std::uint64_t after = 0;;) {
    const std::size_t before = ids.size();
    EXPECT_EQ(list_job_page(*team.boss, kind, "work", after, page, team.soon(),
                            [&](const dist_agent_job_t& job) {
                              ids.push_back(job.id);
                              after = job.position;
                            }),
              DIST_AGENT_OK)
        << last_error();
    if (ids.size() - before < page) return ids;
  }
}

}  // namespace ringroad::agent
