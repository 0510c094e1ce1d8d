#include "tools/ringroad/rpc/attachment.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "dataplane/host/socket_path.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/formats/fields.h"

namespace ringroad::cli {

absl::StatusOr<std::string> host_socket(Session& session) {
  auto local = session.require_local("this takes the shared memory of the node's own machine");
  if (!local.ok()) return local;
  const auto status = session.ask("node.status");
  if (status.ok()) {
    std::string socket = text_of(*status, "host_socket");
    if (!socket.empty()) return socket;
    return absl::InternalError("node.status names no host_socket");
  }
  const auto target = session.target();
  if (!absl::IsUnavailable(status.status()) || !target.ok() || !target->node_id) {
    return status.status();
  }
  // Without that socket there is no such node here, which the status says, with those that are.
  std::string socket =
      host::find_socket(NodeId{static_cast<std::uint16_t>(*target->node_id)}, host::kHostSuffix);
  if (::access(socket.c_str(), F_OK) != 0) return status.status();
  return socket;
}

const ErrorWords& words_of(dist_net_error_t error) {
  static constexpr struct {
    dist_net_error_t error;
    ErrorWords words;
  } kWords[] = {
      {DIST_NET_WOULD_BLOCK,
       {absl::StatusCode::kResourceExhausted, "there was no space for the message",
        "next: ringroad link show"}},
      {DIST_NET_INVALID_ARGUMENT,
       {absl::StatusCode::kInvalidArgument, "the client library does not take such an argument",
        "next: ringroad version"}},
      {DIST_NET_DISCONNECTED,
       {absl::StatusCode::kUnavailable, "the dataplane went away meanwhile",
        "next: ringroad cluster status"}},
      {DIST_NET_NO_SUCH_NODE,
       {absl::StatusCode::kNotFound, "no such node is configured",
        "next: ringroad cluster members"}},
      {DIST_NET_NOT_CONNECTED,
       {absl::StatusCode::kUnavailable, "the link to it is down", "next: ringroad link show"}},
      {DIST_NET_TOO_LARGE,
       {absl::StatusCode::kInvalidArgument, "larger than a message may be",
        "fix: /limits/message_bytes_max of all nodes; next: ringroad config show"}},
      {DIST_NET_BAD_PRIORITY,
       {absl::StatusCode::kInvalidArgument, "not a priority of messages", "fix: one from 1 to 7"}},
      {DIST_NET_TYPE_TAKEN,
       {absl::StatusCode::kAlreadyExists, "another program is bound to that type alone",
        "next: ringroad app show"}},
      {DIST_NET_LIMIT_REACHED,
       {absl::StatusCode::kResourceExhausted,
        "the node has as many programs, or this one as many bindings, as there may be",
        "next: ringroad app show"}},
      {DIST_NET_NO_MEMORY,
       {absl::StatusCode::kResourceExhausted, "there is no memory for it",
        "next: ringroad doctor"}},
      {DIST_NET_CONFIGURATION,
       {absl::StatusCode::kInternal, "the node did not take this program in",
        "next: ringroad doctor"}},
      {DIST_NET_UNAVAILABLE,
       {absl::StatusCode::kUnavailable, "no dataplane listens there",
        "next: ringroad cluster status"}},
      {DIST_NET_VERSION,
       {absl::StatusCode::kInternal, "this program and the running node are of different releases",
        "fix: restart the node, or use its own ringroad; next: ringroad version"}},
      {DIST_NET_TIMEOUT,
       {absl::StatusCode::kDeadlineExceeded, "no answer came in time",
        "fix: give it longer with --timeout SECONDS"}},
  };
  static constexpr ErrorWords kOther = {absl::StatusCode::kInternal, "the client library refused",
                                        "next: ringroad doctor"};
  for (const auto& row : kWords) {
    if (row.error == error) return row.words;
  }
  return kOther;
}

std::string known_nodes(Session& session) {
  const auto members = session.ask_quietly("cluster.members");
  if (!members.ok()) return "";
  std::string ids;
  for (const auto& member : list_of(*members, "members")) {
    ids += cat(ids.empty() ? "" : ", ", count_of(member, "node_id"));
  }
  return ids.empty() ? "" : cat("; the configured ones: ", ids);
}

// By its group, or its user alone where no group is configured.
absl::Status socket_denied(const std::string& what) {
  return absl::PermissionDeniedError(
      cat("the dataplane's socket may not be opened: ", what,
          "; fix: ask as the user that runs the node, or join the group that /host/group of its "
          "configuration names"));
}

absl::Status status_of(dist_net_error_t error) {
  if (error == DIST_NET_SUCCESS) return absl::OkStatus();
  const ErrorWords& words = words_of(error);
  const std::string said = dist_net_last_error();  // begins with the error's name
  if (said.find(std::strerror(EACCES)) != std::string::npos) return socket_denied(said);
  return absl::Status(words.code, cat(words.what, " (", said, "); ", words.mend));
}

absl::StatusOr<Attachment> attach(Session& session) {
  const auto socket = host_socket(session);
  if (!socket.ok()) return socket.status();
  dist_net_options_t options{};
  options.socket = socket->c_str();
  options.flags = DIST_NET_TOOL;
  dist_net_context_t* context = nullptr;
  const auto error = dist_net_open(&options, &context);
  // Whichever part does not answer: a node that a program cannot attach to is unreachable.
  if (error == DIST_NET_TIMEOUT) {
    return absl::UnavailableError(
        cat("the dataplane at ", *socket, " does not answer; next: ringroad cluster status"));
  }
  if (error != DIST_NET_SUCCESS) return status_of(error);
  return Attachment{context};
}

}  // namespace ringroad::cli
