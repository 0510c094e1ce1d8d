#include "consensus/replica/needed_right.h"

#include <algorithm>
#include <cstring>
#include <tuple>
#include <vector>

#include "consensus/agent/formats.h"
#include "consensus/machine/answer.h"
#include "consensus/machine/batch_items.h"
#include "consensus/machine/index_items.h"
#include "consensus/machine/service_items.h"
#include "dataplane/base/gateway_name.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

using machine::Kind;

// As a first job makes it.
bool is_usual_queue(const machine::Keep& keep) {
  const auto fields = [](const machine::Keep& k) {
    return std::tuple(k.is_queue, k.when_full, k.copies, k.attempts_max, k.bytes_max, k.patience);
  };
  return fields(keep) == fields(machine::kUsualQueue);
}

// Who may cancel a job must not write a success, or the result of another job.
bool is_failure_of(machine::Bytes result, std::uint64_t job) {
  const auto entry = agent::decode_entry(result);
  return entry && entry->id == job && entry->is_failure;
}

class Asker {
 public:
  Asker(const Rights& rights, Rights::Grant grant) : permit_{&rights, grant} {}

  bool may(Right right, std::string_view name) const { return permit_.allows(right, name); }

  bool may_write(std::string_view key) const {
    const auto is_under = [&key](std::string_view prefix) {
      if (!key.starts_with(prefix)) return false;
      key.remove_prefix(prefix.size());
      key = key.substr(0, key.find(' '));
      return true;
    };
    if (key.starts_with(kGatewayKeys))
      return may_use_for_gateway(Right::kPublish, key.substr(kGatewayKeys.size()));
    if (is_under(kAgentNames)) return permit_.may_be(key);
    if (is_under(kPublisherKeys)) return !key.empty() && permit_.may_be(key);
    if (is_under(kAgentServices) || is_under(kAgentLeaders)) return may(Right::kServe, key);
    if (is_under(kAgentPatterns) || is_under(kFollowerMarks)) return may(Right::kFollow, key);
    return !key.starts_with(kAgentKeys) && !key.starts_with(kOwnerKeys);
  }

  // Also after the right to serve or follow was taken away. The agent's name is the second word,
  // or the last of a waiter for the lead.
  bool may_withdraw(std::string_view key) const {
    if (key.starts_with(kAgentLeaders) && key.contains(' '))
      return permit_.may_be(key.substr(key.rfind(' ') + 1));
    if (!key.starts_with(kAgentServices) && !key.starts_with(kAgentPatterns)) return false;
    key.remove_prefix(key.find(' ') + 1);
    return permit_.may_be(key.substr(0, key.find(' ')));
  }

  // A bucket's key needs what a client of NATS needs for it.
  bool may_use_for_gateway(Right right, std::string_view key) const {
    if (may(Right::kServe, std::string(kGatewayNamePrefix) + "*")) return true;
    const std::size_t slash = key.find('/', 3);
    return key.starts_with("kv/") && slash != key.npos &&
           may(right, std::string("$KV.")
                          .append(key.substr(3, slash - 3))
                          .append(".")
                          .append(key.substr(slash + 1)));
  }

  // Readers see no sender in what is no entry.
  bool may_sign(machine::Bytes payload) const {
    const auto entry = agent::decode_entry(payload);
    return !entry || permit_.may_be(text_in(entry->sender));
  }

  // A dead letter has its job's sender, and a piece has none.
  bool may_sign_entries(const machine::Request& request) const {
    const std::string_view kind = text_in(request.key).substr(0, 2);
    bool is_allowed = true;
    if (kind == "d/" || kind == machine::kStagedPrefix) return true;
    machine::for_each_post(request.kind, request.value, [&](const machine::PostItem& item) {
      // It may go into a work queue that has the topic as a subject.
      const bool is_job = kind == "t/" && item.terms && machine::job_id_of(item.payload) != 0;
      const bool deletes_letter = text_in(item.key).starts_with(machine::kResubmitKeys);
      return is_allowed = may_sign(item.payload) &&
                          (!deletes_letter || may(Right::kServe, text_in(request.key).substr(2))) &&
                          (!is_job || may(Right::kCall, text_in(request.key).substr(2)));
    });
    return is_allowed;
  }

  bool may_submit(const machine::Request& request) const {
    const auto entry = machine::item_in<machine::ServiceEntry>(request.value);
    const auto client = text_in(request.value.subspan(machine::ServiceEntry::kBytes));
    const bool is_named = entry.kind == machine::ServiceEntry::Kind::kOpen && !client.empty();
    return may(entry.is_of_client() ? Right::kCall : Right::kServe,
               text_in(request.key).substr(2)) &&
           (!is_named || permit_.may_be(client));
  }

  bool may_publish_outputs(const machine::Request& request) const {
    bool is_allowed = may_use_stream(request);
    machine::for_each_item<machine::OutputItem>(request.value, [&](const auto& output) {
      const machine::Request publish{
          .kind = Kind::kPublish, .key = output.topic, .value = output.entries};
      return is_allowed = is_allowed && may_use_stream(publish) && may_sign_entries(publish);
    });
    return is_allowed;
  }

  // A caller needs the job's id, also for the pieces of a large result.
  bool may_read_result(const machine::Request& request, std::string_view queue) const {
    const bool reads_pieces = request.kind == Kind::kReadStream && request.revision.value != 0;
    const std::uint64_t id = request.kind == Kind::kReadJob ? request.revision.value
                             : reads_pieces                 ? request.lease.value
                                                            : 0;
    return machine::is_query(request.kind) &&
           (may(Right::kServe, queue) || (id >= agent::kJobIdsFirst && may(Right::kCall, queue)));
  }

  bool may_use_stream(const machine::Request& request) const {
    const std::string_view stream = text_in(request.key), kind = stream.substr(0, 2);
    const std::string_view name = stream.substr(kind.size());
    // Only their writer knows the names of these.
    if (kind == "r/" || kind == machine::kStagedPrefix) {
      if (request.kind != Kind::kDeclare) return request.kind != Kind::kConfigure;
      const machine::Keep keep = keep_in(request);
      return keep.is_temporary && keep.age_max <= seconds(3600) &&
             keep.bytes_max <= machine::kUsualQueue.bytes_max;
    }
    if (kind == "t/") {
      const bool reads = machine::is_query(request.kind) || request.kind == Kind::kSeek ||
                         request.kind == Kind::kDeclareGroup || request.kind == Kind::kDeliver ||
                         request.kind == Kind::kAcknowledge ||
                         (request.kind == Kind::kRemoveStream && !request.end.empty());
      const bool only_looks = request.position.value == machine::kKeptBytesMax;
      return may(reads ? Right::kFollow : Right::kPublish, name) ||
             (request.kind == Kind::kReadStream && only_looks && request.after == 0 &&
              may(Right::kPublish, name));
    }
    if (stream == machine::kOrderedLogStream)
      return request.kind == Kind::kConfigure && may(Right::kPublish, kOrderedLogTopic);
    if (kind == machine::kServicePrefix) return may(Right::kServe, name);
    if (kind == "k/") return may(Right::kServe, name);  // the results that are kept for an agent
    if (kind == machine::kEndedPrefix) return may_read_result(request, name);
    if (kind != "q/" && kind != "i/" && kind != "d/") return false;
    if (request.kind == Kind::kAwaitEnds && may(Right::kCall, name)) return true;
    // Stored jobs may have lower ids, which can be guessed.
    const bool names_job = request.revision.value >= agent::kJobIdsFirst &&
                           (request.kind == Kind::kReadJob || request.kind == Kind::kListJobs ||
                            request.kind == Kind::kCancel);
    if (names_job && may(Right::kCall, name)) return true;
    const bool submits = machine::adds_entries(request.kind) ||
                         (request.kind == Kind::kDeclare && request.has(machine::kIfAbsent) &&
                          is_usual_queue(keep_in(request)));
    if (submits && kind != "d/") return may(Right::kCall, name);
    return may(Right::kServe, name);
  }

 private:
  const Permit permit_;
};

// Whether [key, end) has a key that begins so. An empty end is that of everything.
bool reaches(const machine::Request& request, std::string_view prefix) {
  const std::string_view key = text_in(request.key), end = text_in(request.end);
  return (key < prefix || key.starts_with(prefix)) && (end.empty() || end > prefix);
}

// A range that reaches the gateway's keys must stay within one bucket.
bool may_read(const Asker& asker, const machine::Request& request) {
  const std::string_view key = text_in(request.key), end = text_in(request.end);
  const auto may = [&](std::string_view whole) {
    return asker.may_use_for_gateway(Right::kFollow, whole.substr(kGatewayKeys.size()));
  };
  if (request.kind == Kind::kReadAll) return may(kGatewayKeys);
  if (request.kind != Kind::kRange && !request.has(machine::kOfRange))
    return !key.starts_with(kGatewayKeys) || may(key);
  if (!reaches(request, kGatewayKeys) || may(kGatewayKeys)) return true;
  const std::string bucket(key.substr(0, key.find('/', kGatewayKeys.size() + 3) + 1));
  return bucket.starts_with(kGatewayKeys) && !end.empty() && end <= agent::end_of(bucket) &&
         may(bucket + ">");
}

std::size_t hide_leased_keys(const Asker& asker, std::span<std::byte> answer) {
  const std::vector<std::byte> copy(answer.begin(), answer.end());
  machine::AnswerReader reader(copy);
  machine::AnswerWriter writer(answer);
  for (machine::HoldItem item; reader.take(item);) {
    if (!may_read(asker, {.kind = Kind::kGet, .key = item.first_key})) item.first_key = {};
    (void)writer.add(item);  // it is no larger than before
  }
  return writer.finish(Kind::kListLeases, reader.answer(), reader.next());
}

}  // namespace

bool is_allowed(const Rights& rights, Rights::Grant grant, const machine::Request& request) {
  const Asker asker(rights, grant);
  switch (request.kind) {
    case Kind::kDelete:
      if (request.has(machine::kOfRange)) {
        return !reaches(request, kAgentKeys) && !reaches(request, kAgentLeaders) &&
               !reaches(request, kOwnerKeys) && !reaches(request, kFollowerMarks) &&
               !reaches(request, kPublisherKeys) &&
               (!reaches(request, kGatewayKeys) || asker.may_use_for_gateway(Right::kPublish, ""));
      }
      return asker.may_write(text_in(request.key)) || asker.may_withdraw(text_in(request.key));
    case Kind::kGet:
    case Kind::kRange:
    case Kind::kWatch:
    case Kind::kReadAll:
      return may_read(asker, request);
    case Kind::kPut:
    case Kind::kCompareAndSwap:
    case Kind::kPutWhile:
    case Kind::kPutBatch:
      return for_each_write(
          request, [&](const machine::Request& put) { return asker.may_write(text_in(put.key)); });
    case Kind::kAppend:
    case Kind::kAppendBatch:
      return asker.may(Right::kPublish, kOrderedLogTopic);
    case Kind::kReadLog:
      return asker.may(Right::kFollow, kOrderedLogTopic);
    case Kind::kSubmit:
      return asker.may_submit(request);
    case Kind::kPublishOutput:
      return asker.may_publish_outputs(request);
    case Kind::kListServices:  // as open as the list of streams
      return true;
    case Kind::kListStreams:
    case Kind::kListQueues:
      return !reaches(request, "r/") && !reaches(request, machine::kStagedPrefix);
    case Kind::kAwaitStreams: {  // it tells no more than a list does
      const std::string_view kind = text_in(request.key).substr(0, 2);
      return !kind.empty() && kind != "r/" && kind != machine::kStagedPrefix;
    }
    case Kind::kAcceptLosses:
    case Kind::kListLosses:
    case Kind::kBackUp:
    case Kind::kJumpRevision:
      return grant == Rights::kEverything;
    case Kind::kDeclareGroup:
      if (machine::item_in<machine::RecordWrite>(request.value).key.empty())
        return asker.may_use_stream(request);
      [[fallthrough]];
    case Kind::kIndex:
    case Kind::kBackfill:
    case Kind::kShortenKeyWindow:
      return asker.may_use_for_gateway(Right::kPublish, "") && asker.may_use_stream(request);
    case Kind::kPublish:
    case Kind::kPost:
      return asker.may_use_stream(request) && asker.may_sign_entries(request);
    case Kind::kAcknowledge:
    case Kind::kBuryJob:
    case Kind::kCancel:
    case Kind::kReport:
    case Kind::kSettle: {
      bool are_results = true;
      machine::for_each_item<machine::Settlement>(request.value, [&](const auto& job) {
        const std::string_view kind = text_in(job.results).substr(0, 2);
        const bool is_its_own = request.kind != Kind::kCancel || request.revision.value == 0 ||
                                is_failure_of(job.result, request.revision.value);
        are_results = kind.empty() ||
                      ((kind == "r/" || kind == "k/") && is_its_own && asker.may_sign(job.result));
        return are_results && request.kind != Kind::kBuryJob;  // its letter follows
      });
      return are_results && asker.may_use_stream(request);
    }
    default:
      return level_of(request.kind) == machine::kLevelFirst || asker.may_use_stream(request);
  }
}

bool has_owner(const machine::Request& request) {
  if (request.kind == Kind::kGrantLease) return true;
  if (request.kind == Kind::kRevokeLease) return request.lease != machine::kNoLease;
  const std::string_view kind = text_in(request.key).substr(0, 2);
  return may_have_owner(request.kind) && !request.end.empty() &&
         (kind == "t/" || kind == "q/" || kind == "d/");
}

Scope scope_of(const Permit* permit, const machine::Request& request) {
  if (!has_owner(request)) return Scope::kUnchecked;
  if (request.end.empty()) return permit == nullptr ? Scope::kUnchecked : Scope::kOwn;
  if (permit == nullptr) return Scope::kAll;
  const Asker asker(*permit->rights, permit->grant);
  if (asker.may_use_for_gateway(Right::kPublish, "")) return Scope::kAll;
  // A publisher could remove the whole topic.
  const std::string_view stream = text_in(request.key);
  const bool is_publisher =
      stream.starts_with("t/") && asker.may(Right::kPublish, stream.substr(2));
  return is_publisher || asker.may(Right::kServe, text_in(request.end)) ? Scope::kAllButGateways
                                                                        : Scope::kOwn;
}

std::string owner_key_of(const machine::Request& request) {
  return request.end.empty() ? std::string(kLeaseOwnerKeys) + std::to_string(request.lease.value)
                             : owner_key_of(text_in(request.key), text_in(request.end));
}

std::size_t redact(const Permit& permit, host::RegistryVerb verb, std::span<std::byte> body) {
  if (body.size() <= machine::kAnswerHeaderBytes) return body.size();
  if (verb != host::RegistryVerb::kAsk || machine::AnswerReader(body).kind() != Kind::kListLeases) {
    return body.size();
  }
  return hide_leased_keys(Asker(*permit.rights, permit.grant), body);
}

void redact(host::LogRow& row) {
  if (row.kind != host::LogEntryKind::kRequest) return;
  std::strncpy(row.what, "hidden by /rights", sizeof row.what);  // also clears the rest
}

std::string rights_text(const Permit* permit) {
  if (permit == nullptr) return "all\n";
  std::string text;
  for (const Right right : {Right::kCall, Right::kPublish, Right::kServe, Right::kFollow}) {
    for (std::size_t i = 0; i < permit->rights->rules.size(); ++i) {
      if ((permit->grant >> i & 1) == 0) continue;
      for (const std::string& pattern : permit->rights->rules[i].patterns(right)) {
        text.append(kRightNames[static_cast<std::size_t>(right)])
            .append(" ")
            .append(pattern)
            .append("\n");
      }
    }
  }
  return text;
}

}  // namespace ringroad::consensus
