// The tools. A description teaches a model when to use its tool, and when another one.
#include <algorithm>

#include "dataplane/system/text.h"
#include "tools/mcp/desk.h"
#include "tools/mcp/job_tools.h"
#include "tools/mcp/tool.h"
#include "tools/ringroad/agents/queue_settings.h"

namespace ringroad::mcp {
namespace {

constexpr std::size_t kRowsMax = 50, kServicesMax = 10, kAbilityBytesMax = 300;
constexpr std::uint64_t kTopicBytes = 64 << 20;  // of a topic that `publish` declares

std::string rows_text(const std::vector<std::string>& rows) {
  std::string text;
  for (std::size_t i = 0; i < std::min(rows.size(), kRowsMax); ++i) text += rows[i] + "\n";
  if (rows.size() <= kRowsMax) return text;
  return cat(text, "Left out: ", with_commas(rows.size() - kRowsMax),
             " more. A longer prefix finds them.\n");
}

std::string list_agents(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::string prefix = given.text("prefix");
  std::vector<std::string> rows;
  for (const AgentInfo& other : me.agent.agents(me.terms.timeout)) {
    if (other.name == me.agent.name() || !other.name.starts_with(prefix)) continue;
    std::string row = cat("Agent ", in_quotes(other.name), " on node ", other.node);
    for (std::size_t i = 0; i < std::min(other.services.size(), kServicesMax); ++i) {
      row += cat(i == 0 ? " serves " : ", ", in_quotes(other.services[i]));
    }
    if (other.services.size() > kServicesMax) {
      row += cat(" and ", other.services.size() - kServicesMax, " more");
    }
    if (const auto note =
            rows.size() < kRowsMax ? desk.notes.read("agents/" + other.name) : std::nullopt) {
      row = desk.member.quoter.quote(row + ", with the note", note->text, kAbilityBytesMax);
      row.pop_back();
    }
    rows.push_back(row);
  }
  const char* next = me.terms.is_read_only ? "list_streams or list_notes."
                     : rows.empty()        ? "send_letter reaches an agent that is away."
                                           : "call_agent, send_letter or submit_job.";
  return cat("You are ", in_quotes(me.agent.name()), ".\n",
             rows.empty() ? "No other such agent is there.\n" : rows_text(rows), "Next: ", next);
}

std::string describe_queue(const StreamInfo& queue) {
  const std::uint64_t delayed = std::min(queue.delayed, queue.waiting);
  return cat(plural(queue.waiting - delayed, "job"), " waiting, ",
             delayed == 0 ? "" : with_commas(delayed) + " delayed, ", with_commas(queue.in_work),
             " in work", queue.queue.is_paused ? "; paused" : "",
             queue.queue.rate == 0 ? "" : "; rate limit " + cli::rate_limit_text(queue.queue.rate));
}

std::string list_streams(Desk& desk, const Arguments& given, Wait&) {
  const std::string prefix = given.text("prefix");
  std::vector<std::string> rows;
  for (const auto kind :
       {DIST_AGENT_QUEUE, DIST_AGENT_DEAD_LETTERS, DIST_AGENT_TOPIC, DIST_AGENT_INBOX}) {
    for (const StreamInfo& stream : desk.member.streams(kind)) {
      if (!stream.name.starts_with(prefix)) continue;
      const std::string name = in_quotes(stream.name);
      if (kind == DIST_AGENT_QUEUE) {
        rows.push_back(cat("Queue ", name, ": ", describe_queue(stream)));
      } else if (kind == DIST_AGENT_DEAD_LETTERS) {
        const std::uint64_t count = cli::dead_letter_count(stream);
        if (count == 0) continue;
        rows.push_back(
            cat("Dead letters of ", name, ": ", plural(count, "job"), " that failed for good"));
      } else if (kind == DIST_AGENT_INBOX) {
        if (stream.waiting == 0) continue;
        rows.push_back(cat("Inbox of ", name, ": ", plural(stream.waiting, "letter"), " waiting"));
      } else {
        rows.push_back(stream.first > stream.last
                           ? cat("Topic ", name, ": no event")
                           : cat("Topic ", name, ": events ", stream.first, " to ", stream.last));
      }
    }
  }
  return cat(rows.empty() ? "No such queue or kept topic is there.\n" : rows_text(rows),
             "Next: follow_topic", desk.member.terms.is_read_only ? "." : ", or take_job.");
}

std::string send_letter(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::string to = given.text("to");
  const std::vector<AgentInfo> agents = me.agent.agents(me.terms.timeout);
  me.agent.send(to, given.text("text"), me.terms.timeout);
  const bool is_there = std::ranges::find(agents, to, &AgentInfo::name) != agents.end();
  return cat("Kept in the inbox of ", in_quotes(to), ".",
             is_there ? "" : " No agent has that name now, so the letter waits for one.",
             "\nNext: wait_for_messages, if you expect an answer.");
}

std::string publish(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::string topic = given.text("topic");
  if (given.flag("keep") && !me.describe(DIST_AGENT_TOPIC, topic)) {
    me.agent.declare(DIST_AGENT_TOPIC, topic, {.bytes_max = kTopicBytes}, me.terms.timeout);
  }
  const auto [count, position] =
      me.agent.topic(topic).publish_with(given.text("text"), write_options(me, given));
  if (position != 0) {
    return cat(count == 0 ? "Kept already as event " : "Kept as event ", position, " of ",
               in_quotes(topic), ".\nNext: follow_topic, if you want what others publish there.");
  }
  return cat("Sent to those who follow ", in_quotes(topic), " now. The topic keeps nothing.\n",
             "Next: publish with keep=true, if later followers need it.");
}

std::string read_note(Desk& desk, const Arguments& given, Wait&) {
  const auto note = desk.notes.read(given.text("name"));
  const bool may_write = !desk.member.terms.is_read_only;
  if (!note) {
    return cat("There is no such note.\nNext: list_notes",
               may_write ? ", or write_note if_revision=0 to make it." : ".");
  }
  if (!may_write) return desk.notes.quote(*note) + "Next: list_notes for others.";
  return cat(desk.notes.quote(*note),
             "Next: to change it, write_note if_revision=", note->revision);
}

// `text` null: deletes it.
std::string change_note(Desk& desk, const Arguments& given, const std::string* text) {
  const std::string name = given.text("name");
  if (const auto revision = desk.notes.write(name, text, given.number("if_revision"))) {
    if (text == nullptr) return "Deleted.\nNext: list_notes shows the others.";
    return cat("Written.\nNext: to change it again, write_note if_revision=", *revision);
  }
  const auto note = desk.notes.read(name);
  if (!note) {
    throw Refusal{cat("Nothing was changed: there is no such note.\nNext: list_notes",
                      text == nullptr ? "." : ", or write_note if_revision=0 to make it.")};
  }
  throw Refusal{
      cat("Nothing was changed: the note is at another revision.\n", desk.notes.quote(*note),
          "Next: take this text into account, and try again with if_revision=", note->revision)};
}

constexpr Parameter kWaitSeconds{"wait_seconds", Parameter::kSeconds, false,
                                 "How long to wait at most."};
constexpr Parameter kPrefix{"prefix", Parameter::kText, false, "Only names that begin so."};
constexpr Parameter kNoteName{"name", Parameter::kName, true, "Like plans/release."};
constexpr Parameter kQueue{"queue", Parameter::kName, true, "Like reviews or build.linux."};
constexpr Parameter kJobId{"id", Parameter::kName, true, "As submit_job or take_job showed it."};
constexpr Parameter kKey{"key", Parameter::kText, false,
                         "A repeat with this key in 10 minutes stores nothing."};
constexpr Parameter text_of(const char* help) { return {"text", Parameter::kText, true, help}; }

constexpr Tool kTools[] = {
    {"list_agents",
     Tool::kReads,
     "Shows your own name, the other agents that are there now, and the services and queues that "
     "they work on. It adds the note agents/NAME, in which each may say what it can do. "
     "Use it first, to learn whom you can reach.",
     {kPrefix},
     list_agents},
    {"list_streams",
     Tool::kReads,
     "Shows the queues with their waiting and failed jobs, the topics that keep events, and "
     "inboxes with unread letters. Use it to find "
     "work, or news to follow.",
     {kPrefix},
     list_streams},
    {"send_letter",
     Tool::kAdds,
     "Leaves a text in one agent's inbox, where it is kept until that agent reads it. Use it to "
     "tell something, to answer a letter, or to reach an agent that is away.",
     {{{"to", Parameter::kName, true, "The agent's name."}, text_of("The letter.")}},
     send_letter},
    {"call_agent",
     Tool::kAdds,
     "Asks an agent or a service that is there now, and returns its reply. A reply that takes "
     "longer than the wait comes by wait_for_messages. If the agent may be away, use send_letter.",
     {{{"to", Parameter::kName, true, "The name of an agent or a service."},
       text_of("The question."),
       kWaitSeconds}},
     [](Desk& desk, const Arguments& given, Wait& wait) {
       return desk.mailbox.call(given.text("to"), given.text("text"), wait, given.wait());
     }},
    {"wait_for_messages",
     Tool::kAdds,
     "Returns what has come for you: letters, calls, late replies, and results of your jobs. If "
     "there is none, it waits for the first. Use it when you begin, and whenever you expect "
     "something. Each call that it shows needs answer_call.",
     {kWaitSeconds},
     [](Desk& desk, const Arguments& given, Wait& wait) {
       return desk.mailbox.wait_for_messages(wait, given.wait());
     }},
    {"answer_call",
     Tool::kAdds,
     "Replies to a call that you were shown. Do it soon, since the caller waits. To answer a "
     "letter, use send_letter.",
     {{{"id", Parameter::kName, true, "The call's id, like call-3fa2c1."},
       text_of("The reply, or why there is none."),
       {"failed", Parameter::kFlag, false, "True if you cannot or will not do what was asked."}}},
     [](Desk& desk, const Arguments& given, Wait&) {
       return desk.mailbox.answer(given.text("id"), given.text("text"), given.flag("failed"));
     }},
    {"publish",
     Tool::kAdds,
     "Tells all agents that follow a topic. Use it for news and progress that nobody has to "
     "answer.",
     {{{"topic", Parameter::kName, true, "Like news or builds.linux."},
       text_of("The event."),
       {"keep", Parameter::kFlag, false,
        "True makes the topic keep its events, for agents that follow it later."},
       kKey}},
     publish},
    {"follow_topic",
     Tool::kReads,
     "Returns the events of a topic that you have not read yet, the oldest first. If there is "
     "none, it waits for the next. Your position is kept, so call it again for more.",
     {{{"topic", Parameter::kName, true,
        "A name, or a pattern: news.* has one more part, news.> one or more."},
       {"from", Parameter::kNumber, false, "Moves your position to this event, to skip or reread."},
       {"history", Parameter::kNumber, false,
        "With from: the event's history, 1 if none was shown."},
       kWaitSeconds}},
     [](Desk& desk, const Arguments& given, Wait& wait) {
       return desk.topics.follow(given.text("topic"), given.number("from"),
                                 given.number("history").value_or(0), wait, given.wait());
     }},
    {"submit_job",
     Tool::kAdds,
     "Puts work into a queue, for whichever agent takes it. It is given out again if that agent "
     "fails. Use it when it does not matter who does the work. The result comes by "
     "wait_for_messages, also for a repeat with the same key.",
     {{kQueue,
       text_of("All that the worker needs to know."),
       {"delay_seconds", Parameter::kNumber, false, "No agent gets it earlier."},
       kKey}},
     submit_job},
    {"take_job",
     Tool::kAdds,
     "Takes the next job of a queue, or waits for one. No other agent gets it meanwhile. Do the "
     "work, and then use finish_job. Until then it returns the same job.",
     {kQueue, kWaitSeconds},
     take_job},
    {"finish_job",
     Tool::kAdds,
     "Ends a job that you took, and sends its result to the agent that submitted it. Use it also "
     "to give back a job that you cannot do.",
     {{kJobId,
       text_of("The result, or why there is none."),
       {"failed", Parameter::kFlag, false, "True gives the job back, for another attempt."},
       {"retry_seconds", Parameter::kNumber, false, "Gives it back, for an attempt so much later."},
       {"postpone_seconds", Parameter::kNumber, false,
        "As retry_seconds, but uses no attempt: for a rate limit or an outage."},
       {"give_up", Parameter::kFlag, false, "True fails it for good: nobody could do it."},
       {"pass_on", Parameter::kFlag, false,
        "True leaves it to another agent: you have not begun."}}},
     finish_job},
    {"inspect_job",
     Tool::kReads,
     "Shows whether a job waits, runs or has failed, and its last error. Use it if a result is "
     "late.",
     {kQueue, kJobId},
     inspect_job},
    {"job_result",
     Tool::kReads,
     "Returns how a job ended, with its result, or waits for that. Use it for a job that another "
     "agent submitted, or to read a result again. Results are kept for an hour by default.",
     {kQueue, kJobId, kWaitSeconds},
     job_result},
    {"list_jobs",
     Tool::kReads,
     "Shows a queue's unfinished jobs with their ids and states, the oldest first. Use it to find "
     "a job to cancel or resubmit.",
     {{kQueue,
       {"dead", Parameter::kFlag, false, "True shows the jobs that failed for good instead."},
       {"after", Parameter::kNumber, false, "For a next page, as the previous one showed it."}}},
     list_jobs},
    {"cancel_job",
     Tool::kReplaces,
     "Removes a job, also a running one. Use it when the work is not needed any more.",
     {kQueue, kJobId},
     cancel_job},
    {"resubmit_dead_jobs",
     Tool::kAdds,
     "Puts jobs that failed for good back into their queue. Use it once the cause is fixed.",
     {{kQueue, {"id", Parameter::kText, false, "Only this job. Without it, all of them."}}},
     resubmit_dead_jobs},
    {"delete_dead_job",
     Tool::kReplaces,
     "Deletes one job that failed for good. Use it when that job should never be tried again.",
     {kQueue, kJobId},
     delete_dead_job},
    {"configure_queue",
     Tool::kReplaces,
     "Changes the given settings of a queue for all agents, and shows all its settings. Use it to "
     "pause a queue while its jobs cannot succeed, or to stay within a service's rate limit.",
     {{kQueue,
       {"paused", Parameter::kFlag, false,
        "True: it accepts jobs, but starts none. False resumes it."},
       {"rate_per_minute", Parameter::kNumber, false,
        "Attempts that may start, over all workers. 0: no limit."},
       {"backoff_seconds", Parameter::kNumber, false,
        "The delay after a job's first failure. It then doubles."},
       {"backoff_max_seconds", Parameter::kNumber, false, "The longest such delay."},
       {"keep_results_seconds", Parameter::kNumber, false,
        "How long job_result finds a result. 0: none are kept."}}},
     configure_queue},
    {"remove_queue",
     Tool::kReplaces,
     "Removes a queue that has no jobs. Use it for one that was made by mistake.",
     {kQueue},
     remove_queue},
    {"list_notes",
     Tool::kReads,
     "Shows the names of the shared notes. Use it to see what the agents have written down.",
     {{kPrefix,
       {"after", Parameter::kText, false, "Only names behind this one, for a next page."}}},
     [](Desk& desk, const Arguments& given, Wait&) {
       return desk.notes.overview(given.text("prefix"), given.text("after"));
     }},
    {"read_note",
     Tool::kReads,
     "Returns a shared note's latest text, and its revision. Use it before you change a note.",
     {kNoteName},
     read_note},
    {"write_note",
     Tool::kReplaces,
     "Replaces the whole text of a note that all agents share. Use notes for plans, decisions and "
     "claims. With if_revision it is a compare-and-swap: of several agents that try, one succeeds.",
     {{kNoteName,
       text_of("The new text."),
       {"if_revision", Parameter::kNumber, false,
        "Only if the note is still at this revision. 0: only if there is no such note."}}},
     [](Desk& desk, const Arguments& given, Wait&) {
       const std::string text = given.text("text");
       return change_note(desk, given, &text);
     }},
    {"delete_note",
     Tool::kReplaces,
     "Removes a shared note for all agents. Use it to give up a claim, or to tidy up.",
     {{kNoteName,
       {"if_revision", Parameter::kNumber, false, "Only if the note is still at this revision."}}},
     [](Desk& desk, const Arguments& given, Wait&) { return change_note(desk, given, nullptr); }},
    {kReadMore,
     Tool::kReads,
     "Returns the next part of a long text that another tool cut short. Use it only if you need "
     "the rest.",
     {{{"id", Parameter::kName, true, "The text's id, like text-3fa2c1."},
       {"offset", Parameter::kNumber, true, "The byte to begin with."}}},
     [](Desk& desk, const Arguments& given, Wait&) {
       return desk.member.quoter.quote_more(given.text("id"), *given.number("offset"));
     }},
};

}  // namespace

std::span<const Tool> all_tools() { return kTools; }

}  // namespace ringroad::mcp
