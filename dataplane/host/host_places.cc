// Which programs find a place on the node, and the words for those that don't.
//
// /limits/applications_max counts programs. A program's first attachment takes a place, and up to
// three more of its process take none, so that a program may have a registry and a watch. Tools of
// operators, and the control process, have places that no program can take. When these are rare,
// the tool that was there longest makes room for the next one.
//
// Indices name endpoints, and there are more of them than places. Programs get the lowest ones,
// their further attachments the highest below those of tools.
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/host/host_server.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/seats.h"
#include "dataplane/system/text.h"

namespace ringroad::host {
namespace {

constexpr std::size_t kToolIndices = 23;
constexpr std::size_t kIndices = kInlineEndpoint;  // the last one is never given away
constexpr std::size_t kProgramIndices = kIndices - kToolIndices;
// With no more of them free, a tool takes a program's place if it can, or makes another tool leave.
constexpr std::size_t kToolIndicesSpare = 4;
constexpr std::size_t kFurtherAPlace = 3;  // attachments that cost nothing

// Types. Programs with a place share the first number. Others have the second one each.
constexpr std::size_t kTypesOfPlaces = 4'096;
constexpr std::size_t kTypesWithoutPlace = 16;
static_assert(kTypesOfPlaces / kProgramsMax >= kTypesWithoutPlace, "promised by dist_net_bind()");
static_assert(kProgramsMax < kProgramIndices);
// The more programs have a place, the fewer indices are left for their further attachments.
static_assert(kTypesOfPlaces +
                  kTypesWithoutPlace *
                      (kProgramIndices * kFurtherAPlace / (kFurtherAPlace + 1) + kToolIndices) <=
              Bindings::kTypesMax);

constexpr std::size_t kNamesMax = 6;  // that a refusal lists

// "worker-12" is one of several unnamed programs of that command.
std::string without_number(std::string_view name) {
  const std::size_t dash = name.find_last_not_of("0123456789");
  const bool has_number =
      dash != std::string_view::npos && dash > 0 && dash + 1 < name.size() && name[dash] == '-';
  return printable(has_number ? name.substr(0, dash) : name);
}

std::string program_text(const Client& client) {
  return cat("\"", printable(client.name), "\" (process ", client.process, ")");
}

}  // namespace

std::size_t HostServer::places_taken() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(clients_, [](const auto& client) { return client->has_place; }));
}

std::size_t HostServer::free_indices(std::size_t begin, std::size_t end) const {
  std::size_t count = 0;
  for (std::size_t i = begin; i < end; ++i) count += indices_.test(i) ? 0 : 1;
  return count;
}

// Whether the client's process has a place already, and may have this attachment beside it.
bool HostServer::is_further(const Client& client) const {
  std::size_t places = 0, further = 0;
  for (const auto& other : clients_) {
    const bool is_same = other.get() != &client && other->process == client.process &&
                         other->user == client.user && other->index < kProgramIndices &&
                         !other->is_gone();
    if (is_same) ++(other->has_place ? places : further);
  }
  return client.process != 0 && further < places * kFurtherAPlace;
}

// The control process attaches as a program, too: to ask the registry.
bool HostServer::is_tool(const Client& client) const {
  const bool is_controls = control_ != nullptr && client.process != 0 &&
                           client.process == control_->process && client.user == control_->user;
  return is_controls || (client.flags & kHelloIsTool) != 0;
}

// Gives the client an index, and a place if it needs one. False: there is none.
bool HostServer::find_place(Client& client) {
  const std::size_t places_max = config_.limits.applications_max;
  const std::size_t taken = places_taken();
  const bool has_room = taken < places_max;
  const std::size_t free_for_tools = free_indices(kProgramIndices, kIndices);
  const bool as_tool =
      is_tool(client) && free_for_tools != 0 && (free_for_tools > kToolIndicesSpare || !has_room);
  if (as_tool) {
    take_index(client, kIndices);
    if (free_for_tools <= kToolIndicesSpare) displace_tool(client);
    return true;
  }
  // Each free place keeps an index.
  const std::size_t free = free_indices(0, kProgramIndices);
  if (is_further(client) && free > places_max - std::min(taken, places_max)) {
    take_index(client, kProgramIndices);
    return true;
  }
  if (!has_room || free == 0) return false;
  std::size_t index = 0;
  while (indices_.test(index)) ++index;
  indices_.set(index);
  client.index = static_cast<std::uint16_t>(index);
  client.has_place = true;
  return true;
}

// The io lcore with the fewest programs. The further attachments of a process spread over the
// lcores too, but they are often idle, so they count last. Tools do not count.
std::uint32_t HostServer::choose_home(const Client& client) const {
  if (is_tool(client)) return 0;
  std::vector<std::array<int, 3>> loads(config_.lanes);
  for (const auto& other : clients_) {
    if (other->state != Client::State::kLive || other->is_control() || is_tool(*other)) continue;
    auto& [of_process, programs, attachments] = loads[other->home];
    if (other->process == client.process) ++of_process;
    if (other->has_place) ++programs;
    ++attachments;
  }
  return static_cast<std::uint32_t>(std::ranges::min_element(loads) - loads.begin());
}

// The highest free one below `end`; there is one.
void HostServer::take_index(Client& client, std::size_t end) {
  while (indices_.test(--end)) RR_CHECK(end > 0);
  indices_.set(end);
  client.index = static_cast<std::uint16_t>(end);
}

// Hangs up on one of these, so that others find room.
void HostServer::displace(const std::vector<Client*>& candidates) {
  if (candidates.empty()) return;
  std::vector<Seat> seats;
  for (const Client* client : candidates) {
    seats.push_back({.user = std::to_string(client->user),
                     .is_busy = client->state == Client::State::kMapping,
                     .last_active = static_cast<std::uint64_t>(client->attached.count)});
  }
  ++statistics_.refused;
  hang_up(*candidates[choose_displaced(seats)]);
}

void HostServer::displace_tool(const Client& newcomer) {
  std::vector<Client*> tools;
  for (const auto& client : clients_) {
    const bool is_controls = control_ != nullptr && client->process == control_->process;
    if (client.get() != &newcomer && !client->is_control() && !is_controls && !client->is_gone() &&
        client->index != Client::kNoIndex && client->index >= kProgramIndices) {
      tools.push_back(client.get());
    }
  }
  displace(tools);
}

// A client that says nothing could otherwise keep all others out, also control and root.
void HostServer::displace_attaching() {
  std::vector<Client*> attaching;
  for (const auto& client : clients_) {
    if (client->is_attaching()) attaching.push_back(client.get());
  }
  displace(attaching);
}

// Each application's share of the node's table, so that none can keep the others from binding.
std::size_t HostServer::bindings_max(const Client& client) const {
  return client.has_place
             ? kTypesOfPlaces / std::max<std::size_t>(1, config_.limits.applications_max)
             : kTypesWithoutPlace;
}

// An attachment that cost nothing takes a place when it binds many types.
bool HostServer::may_bind_more(Client& client) {
  if (client.bindings.size() < bindings_max(client)) return true;
  if (!client.has_place && client.index < kProgramIndices &&
      places_taken() < config_.limits.applications_max) {
    client.has_place = true;
  }
  return client.bindings.size() < bindings_max(client);
}

// ---- what people are told ----

std::string HostServer::places_text() const {
  std::map<std::string, std::size_t> counts;
  for (const auto& client : clients_) {
    if (client->has_place) ++counts[without_number(client->name)];
  }
  std::vector<std::pair<std::string, std::size_t>> names(counts.begin(), counts.end());
  std::ranges::sort(names, [](const auto& a, const auto& b) {
    return a.second != b.second ? a.second > b.second : a.first < b.first;
  });
  std::string text;
  std::size_t others = 0;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i >= kNamesMax) {
      others += names[i].second;
      continue;
    }
    const auto& [name, count] = names[i];
    text += cat(i == 0 ? "" : ", ", name, count == 1 ? "" : cat(" (", count, " times)"));
  }
  if (others != 0) text += cat(" and ", plural(others, "other"));
  return cat("/limits/applications_max is ", config_.limits.applications_max,
             ", and as many programs are attached: ", text);
}

std::string HostServer::types_text(const Client& client) const {
  return cat("it is bound to ", client.bindings.size(), " types, which is its share; ",
             "/limits/applications_max (", config_.limits.applications_max, ") divides ",
             with_commas(kTypesOfPlaces));
}

std::string HostServer::name_text(const std::string& name) const {
  const auto found = std::ranges::find(clients_, name, [](const auto& c) { return c->name; });
  return found == clients_.end() ? "" : cat("the name is that of ", program_text(**found));
}

// Who is bound where the client wants to be.
std::string HostServer::owner_text(const Client& client, MessageType type, BindMode mode) const {
  for (const auto& other : clients_) {
    const bool is_bound =
        mode == BindMode::kCatchAll
            ? other->has_catch_all
            : std::ranges::find(other->bindings, type, &Binding::type) != other->bindings.end();
    if (other.get() == &client || !is_bound) continue;
    if (mode == BindMode::kCatchAll) return cat(program_text(*other), " gets all other types");
    return cat("type ", type.value, " belongs to ", program_text(*other));
  }
  return "";
}

// What the dataplane lacks, by the error of the call that failed; 0: it is not known.
std::string HostServer::missing_text(int error) {
  rlimit files{};
  if (error == 0) return "the dataplane has no memory for it";
  if (error != EMFILE || ::getrlimit(RLIMIT_NOFILE, &files) != 0) {
    return cat("the dataplane has no space for it: ", std::strerror(error));
  }
  const Advice advice;
  return cat(
      "the dataplane has ", with_commas(files.rlim_cur), " open files, and may have no more; fix: ",
      advice.is_in_container() ? advice.raise(Advice::Limit::kFiles)
                               : "a higher LimitNOFILE= (systemd) or ulimit -n, and a restart");
}

void HostServer::send_reason(int socket, const std::string& reason) {
  auto message = make_message<Reason>();
  reason.copy(message.text, sizeof message.text - 1);
  // If it does not fit, the program does not read.
  (void)send_message(socket, message);
}

// The last words to a program that has no place here.
void HostServer::refuse(int socket, Reply reply, const std::string& reason) {
  auto message = make_message<Answer>();
  message.reply = reply;
  if (send_message(socket, message) == SocketResult::kDone) send_reason(socket, reason);
}

}  // namespace ringroad::host
