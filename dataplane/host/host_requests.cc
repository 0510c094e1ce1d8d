// Reads the requests of a connection, and answers them. All of it is input from outside: a request
// that no library sends ends the connection. Runs on the slow path, and never waits for an
// application.
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <optional>

#include "dataplane/host/host_server.h"
#include "dataplane/host/pair_layout.h"
#include "dataplane/system/text.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad::host {
namespace {

std::string read_name(const char (&text)[kApplicationNameMax]) {
  return {text, ::strnlen(text, kApplicationNameMax)};
}

std::optional<Binding> binding_of(std::uint32_t type, std::uint32_t mode) {
  if (mode > static_cast<std::uint32_t>(BindMode::kLive)) return std::nullopt;
  return Binding{MessageType{type}, static_cast<BindMode>(mode)};
}

// The kernel's name of a process: up to 15 bytes of its file's name. Keeps only characters that are
// harmless in a name. "application" if none is left.
std::string command_of(pid_t process) {
  std::string command;
  std::ifstream file("/proc/" + std::to_string(process) + "/comm");
  std::getline(file, command);
  std::erase_if(command, [](unsigned char c) {
    return std::isalnum(c) == 0 && c != '-' && c != '_' && c != '.';
  });
  return command.empty() ? "application" : command.substr(0, 15);
}

// Whether Linux refuses memory early (proc_sys_vm(5)). A page that is missing could then be a
// SIGBUS.
bool is_memory_strict() {
  std::ifstream file("/proc/sys/vm/overcommit_memory");
  int mode = 0;
  return file >> mode && mode == 2;
}

// The rings' pages, and those that a program of few messages uses. Linux adds the others when they
// are first written, so that a program takes no more memory than it needs.
bool populate(SharedSegment& segment, const ChannelGeometry& geometry, std::uint32_t lanes) {
  constexpr std::uint32_t kFrontBytes = 256 * 1024;
  if (is_memory_strict()) return segment.populate(0, segment.bytes()).ok();
  const std::uint32_t front = std::min(kFrontBytes, geometry.receive_arena_bytes);
  absl::Status status = segment.populate(0, geometry.transmit_arena + front);
  if (lanes <= 1) return status.ok() && segment.populate(geometry.receive_arena, front).ok();
  std::byte* const start = segment.at<std::byte>(0);
  const LaneArea area = LaneArea::in(start, geometry, lanes);
  for (std::uint32_t lane = 0; lane < lanes; ++lane) {
    const auto offset = static_cast<std::size_t>(area.start(lane) - start);
    status.Update(segment.populate(offset, LaneArea::kRingsBytes + front));
  }
  return status.ok();
}

// As people know it: by the whole name of its file, and a script of Python's by its own.
std::string title_of(pid_t process, const std::string& command) {
  std::ifstream words("/proc/" + std::to_string(process) + "/cmdline");
  std::string word, title = command;
  for (int i = 0; i < 4 && std::getline(words, word, '\0'); ++i) {
    word.erase(0, word.rfind('/') + 1);
    if (i == 0 && word.starts_with(command)) title = word;
    if (i > 0 && command.starts_with("python") && word.ends_with(".py")) return word;
  }
  return title;
}

// A name that was made of the command and a number tells no more than the command.
ProgramFacts facts_of(const Client& client, Permits& permits) {
  const std::string& name = client.name;
  const pid_t process = client.process;
  const std::string command = command_of(process);
  const std::string told = name == command || name.starts_with(command + "-")
                               ? printable(title_of(process, command))
                               : name;
  ProgramFacts facts;
  std::memcpy(facts.name, told.data(), std::min(told.size(), sizeof facts.name - 1));
  facts.is_owner = client.user == 0 || client.user == ::geteuid();
  facts.permit = &permits.unrestricted_slot();
  if (facts.is_owner) return facts;
  auto groups = peer_groups(client.socket.get()).value_or(std::vector<gid_t>{});
  groups.push_back(client.group);
  facts.permit = &permits.slot_of(client.user, std::move(groups));
  return facts;
}

}  // namespace

// One for each connection and pass. A request may wait for the io lcore, and a talkative program
// must not keep the others.
std::uint32_t HostServer::read_requests(Client& client, Nanos now) {
  if (client.is_gone()) return 0;
  SocketMessage message;
  const SocketResult result = receive_message(client.socket.get(), message);
  if (result == SocketResult::kAgain) return 0;
  const bool is_sane = result == SocketResult::kDone &&
                       message.descriptor_count == (message.as<SetRights>() == nullptr ? 0 : 1) &&
                       handle(client, message, now);
  if (is_sane) return 1;
  if (result != SocketResult::kClosed) ++statistics_.malformed;
  hang_up(client);
  return 1;
}

bool HostServer::handle(Client& client, SocketMessage& message, Nanos now) {
  switch (client.state) {
    case Client::State::kGreeting:
      if (const auto* hello = message.as<Hello>()) return on_hello(client, *hello, now);
      if (const auto* hello = message.as<ControlHello>()) return on_control_hello(client, *hello);
      if (const auto* rights = message.as<SetRights>())
        return on_rights(client, message.descriptors[0].get(), rights->bytes);
      return false;
    case Client::State::kMapping:
      return message.as<Mapped>() != nullptr && on_mapped(client, *message.as<Mapped>());
    case Client::State::kLive:
      break;
    default:
      return false;
  }
  if (client.is_control()) return false;  // it has its ring
  if (const auto* bind = message.as<Bind>()) {
    return on_bind(client, bind->type, bind->mode);
  }
  if (const auto* unbind = message.as<Unbind>()) {
    return on_unbind(client, unbind->type, unbind->mode);
  }
  if (const auto* open = message.as<Open>()) return on_open(client, *open);
  if (const auto* close = message.as<Close>()) {
    std::erase_if(channels_, [&](const ClientPair& channel) {
      return channel.id == close->channel && channel.is_of(client);
    });
    return true;
  }
  if (message.as<Count>() != nullptr) {
    auto counted = make_message<Counted>();
    counted.counts = client.endpoint->counts();
    return send_message(client.socket.get(), counted) == SocketResult::kDone;
  }
  return false;
}

// Returns true: the request was in order.
bool HostServer::answer(Client& client, Reply reply) {
  auto message = make_message<Answer>();
  message.reply = reply;
  // The socket has room for many answers, and the library reads each one before it sends another
  // request. So if one does not fit, the program does not read.
  if (!client.is_gone() && send_message(client.socket.get(), message) != SocketResult::kDone) {
    hang_up(client);
  }
  return true;
}

// Returns true, as answer() does.
bool HostServer::turn_away(Client& client, Reply reply, const std::string& reason) {
  ++statistics_.refused;
  if (!client.is_gone()) refuse(client.socket.get(), reply, reason);
  hang_up(client);
  return true;
}

bool HostServer::is_name_taken(const std::string& name) const {
  return std::ranges::any_of(
      clients_, [&](const auto& other) { return !other->is_gone() && other->name == name; });
}

// For a program that gave none: its command, or that with a number. Others may have taken any name
// of this form, but no more names than there are clients.
std::string HostServer::free_name(const Client& client) const {
  const std::string command = command_of(client.process);
  std::string name = command;
  for (std::size_t number = 2; is_name_taken(name); ++number) {
    name = command + "-" + std::to_string(number);
  }
  return name;
}

HostServer::Refusal HostServer::admit(Client& client, const Hello& hello) {
  std::string name = read_name(hello.name);
  if (name.empty()) name = free_name(client);
  if (is_name_taken(name)) return {Reply::kNameTaken, name_text(name)};
  client.flags = hello.flags;
  if (!find_place(client)) return {Reply::kTooMany, places_text()};
  client.name = std::move(name);
  return make_channel(client);
}

HostServer::Refusal HostServer::make_channel(Client& client) {
  const LimitsConfig& limits = config_.limits;
  client.geometry = channel_geometry(limits.application_arena_bytes, limits.message_bytes_max);
  const LaneArea area{.lanes = config_.lanes > 1 ? config_.lanes : 0,
                      .arena_bytes = client.geometry.receive_arena_bytes};
  client.geometry.segment_bytes += area.bytes();
  errno = 0;
  auto segment = SharedSegment::create("ringroad-application", client.geometry.segment_bytes);
  if (!segment.ok() || !segment->map().ok()) return {Reply::kNoMemory, missing_text(errno)};
  client.segment = std::move(*segment);
  if (!client.segment.populate(0, sizeof(ChannelControl)).ok()) {
    return {Reply::kNoMemory, missing_text(errno)};
  }
  client.segment.at<ChannelControl>(0)->verdict.lanes.store(area.lanes);
  client.application = FileDescriptor{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  if (!client.application.valid()) return {Reply::kNoMemory, missing_text(errno)};
  return {};
}

bool HostServer::refuse_version(Client& client, std::uint32_t version) {
  constexpr std::size_t kNamedMax = 1024;  // so that no user can fill the log
  const char* const reason = version < kChannelVersion ? kLibraryIsOlder : kNodeIsOlder;
  if (of_other_version_.size() < kNamedMax && of_other_version_.insert(client.process).second) {
    const std::string title = printable(title_of(client.process, command_of(client.process)));
    notices_.push_back(cat(title, " (pid ", client.process, ") is refused: ", reason));
  }
  return turn_away(client, Reply::kVersion, reason);
}

bool HostServer::on_hello(Client& client, const Hello& hello, Nanos now) {
  if (hello.version != kChannelVersion) return refuse_version(client, hello.version);
  if ((hello.flags & ~kHelloFlagsKnown) != 0) return false;
  // It may want the name or the place of a program that has left since this pass began.
  std::vector<pollfd> ends;
  for (const auto& other : clients_) ends.push_back({other->socket.get(), POLLRDHUP, 0});
  (void)::poll(ends.data(), ends.size(), 0);
  for (std::size_t i = 0; i < ends.size(); ++i) {
    if (ends[i].revents != 0 && clients_[i].get() != &client) hang_up(*clients_[i]);
  }
  const Refusal refusal = admit(client, hello);
  BellPair bell;
  if (refusal.reply != Reply::kDone) return turn_away(client, refusal.reply, refusal.reason);
  if (!make_bell(bell)) return turn_away(client, Reply::kNoMemory, missing_text(errno));
  client.bell = std::move(bell.ringer);
  auto offer = make_message<Offer>();
  offer.node_id = config_.self.value;
  offer.application_id = static_cast<std::uint16_t>(client.index + 1);
  offer.bind_address = config_.bind_address.value;
  offer.bind_port = config_.bind_port;
  offer.peer_count = static_cast<std::uint16_t>(config_.peers.size());
  std::ranges::transform(config_.peers, offer.peers, [](NodeId peer) { return peer.value; });
  offer.message_bytes_max = config_.limits.message_bytes_max;
  offer.quota_percent = config_.limits.application_quota_percent;
  client.never_rings = never_sleeps_.load(std::memory_order_relaxed);
  offer.never_sleeps = client.never_rings ? 1 : 0;
  offer.geometry = client.geometry;
  const int descriptors[] = {client.segment.descriptor(), client.application.get(),
                             bell.listener.get()};
  client.state = Client::State::kMapping;
  client.deadline = now + seconds(2);
  return send_message(client.socket.get(), offer, descriptors) == SocketResult::kDone;
}

bool HostServer::on_rights(Client& client, int file, std::uint32_t size) {
  if ((client.user != 0 && client.user != ::geteuid()) || size > kEncodedRightsBytesMax)
    return false;
  std::vector<std::byte> bytes(size);
  if (size > 0 && ::pread(file, bytes.data(), size, 0) != size) return false;
  auto rights = decode_rights(bytes);
  if (!rights) return false;
  for (const auto& program : clients_) {
    if (program->endpoint != nullptr && !rights->rules.empty()) program->endpoint->guard_notes();
  }
  permits_.set_rules(*std::move(rights));
  answer(client, Reply::kDone);
  hang_up(client);
  return true;
}

// The control process: ours, or root's, and one at a time. Its channel is made afresh each time,
// and is live when its offer arrives: it is trusted with the memory.
bool HostServer::on_control_hello(Client& client, const ControlHello& hello) {
  if (client.user != 0 && client.user != ::geteuid()) return false;
  if (hello.version != kControlVersion || hello.report_bytes != sizeof(NodeReport)) {
    return turn_away(client, Reply::kVersion);
  }
  if (control_ != nullptr) return turn_away(client, Reply::kTaken);
  BellPair bell;
  client.application = FileDescriptor{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  if (!client.application.valid() || !make_bell(bell) || !wake_by(client)) {
    return turn_away(client, Reply::kNoMemory);
  }
  auto channel =
      ControlChannel::create(std::move(bell.ringer), config_.started_config, config_.kernels);
  if (!channel.ok()) return turn_away(client, Reply::kNoMemory);
  client.control = std::move(*channel);
  auto offer = make_message<ControlOffer>();
  offer.version = kControlVersion;
  offer.node_id = config_.self.value;
  offer.process_id = static_cast<std::uint32_t>(::getpid());
  offer.segment_bytes = client.control->segment_bytes();
  const int descriptors[] = {client.control->segment_descriptor(), client.application.get(),
                             bell.listener.get()};
  if (send_message(client.socket.get(), offer, descriptors) != SocketResult::kDone) return false;
  client.index = Client::kControlIndex;
  client.state = Client::State::kLive;
  control_ = &client;
  applications_time_ = Nanos{};
  node_->set_control(client.control.get());
  return true;
}

// The application has its mapping, so nobody else gets a writable one. The pages come after the
// seal: no hole can be punched into them any more.
bool HostServer::on_mapped(Client& client, const Mapped& mapped) {
  const bool asks = mapped.home != Mapped::kAnyHome;
  if (asks && mapped.home >= config_.lanes) return false;
  client.home = asks ? mapped.home : choose_home(client);
  errno = 0;
  const bool is_ready = client.segment.close_to_writers().ok() &&
                        populate(client.segment, client.geometry, config_.lanes) && wake_by(client);
  if (!is_ready) return turn_away(client, Reply::kNoMemory, missing_text(errno));
  client.segment.close_descriptor();
  const ApplicationConfig application{.index = client.index,
                                      .self = config_.self,
                                      .peers = config_.peers,
                                      .message_bytes_max = config_.limits.message_bytes_max,
                                      .never_rings = client.never_rings,
                                      .bell = client.bell.get(),
                                      .notice = notice_bell_.get(),
                                      .kernels = config_.kernels,
                                      .chooser = &chooser_,
                                      .program = facts_of(client, permits_),
                                      .home = client.home,
                                      .lanes = config_.lanes > 1 ? config_.lanes : 0};
  client.endpoint =
      std::make_unique<Application>(application, client.geometry, std::move(client.segment));
  if (permits_.has_rules()) client.endpoint->guard_notes();
  node_->attach(client.index, *client.endpoint, client.home);
  client.state = Client::State::kLive;
  ++statistics_.attached;
  return answer(client, Reply::kDone);
}

bool HostServer::on_bind(Client& client, std::uint32_t type, std::uint32_t mode) {
  const auto asked = binding_of(type, mode);
  if (!asked) return false;
  const auto refuse_for = [&](Reply reply, const std::string& reason) {
    answer(client, reply);
    if (!client.is_gone()) send_reason(client.socket.get(), reason);
    return true;
  };
  if (asked->mode == BindMode::kLive && permits_.has_rules() &&
      !client.endpoint->facts()->is_owner) {
    return refuse_for(Reply::kTaken,
                      "/rights limits this user, who would get the events of others");
  }
  const bool takes_one = asked->mode != BindMode::kCatchAll &&
                         std::ranges::find(client.bindings, *asked) == client.bindings.end();
  if (takes_one && !may_bind_more(client)) return refuse_for(Reply::kTooMany, types_text(client));
  const BindResult result = node_->bind(client.index, asked->type, asked->mode);
  if (result == BindResult::kTaken) {
    return refuse_for(Reply::kTaken, owner_text(client, asked->type, asked->mode));
  }
  if (result != BindResult::kBound) {
    return refuse_for(Reply::kTooMany, "the node's programs have bound all types it has space for");
  }
  if (takes_one) client.bindings.push_back(*asked);
  if (asked->mode == BindMode::kCatchAll) client.has_catch_all = true;
  return answer(client, Reply::kDone);
}

bool HostServer::on_unbind(Client& client, std::uint32_t type, std::uint32_t mode) {
  const auto asked = binding_of(type, mode);
  if (!asked) return false;
  node_->unbind(client.index, asked->type, asked->mode);
  std::erase(client.bindings, *asked);
  if (asked->mode == BindMode::kCatchAll) client.has_catch_all = false;
  return answer(client, Reply::kDone);
}

bool HostServer::has_channel_room(const Client& client) const {
  const auto is_its = [&](const ClientPair& channel) { return channel.is_of(client); };
  return std::ranges::count_if(channels_, is_its) < std::ptrdiff_t{kLocalChannelsMax};
}

// A segment for exactly these two. The dataplane neither maps nor keeps it. It exists as long as
// one of the two holds it, and the bell between them shows each when the other is gone.
bool HostServer::on_open(Client& client, const Open& open) {
  const std::string name = read_name(open.name);
  const auto found = std::ranges::find_if(clients_, [&](const auto& other) {
    return other.get() != &client && other->state == Client::State::kLive && other->name == name &&
           (other->flags & kHelloAcceptsLocal) != 0;
  });
  if (found == clients_.end()) return answer(client, Reply::kNoSuchProgram);
  Client& other = **found;
  if (!has_channel_room(client) || !has_channel_room(other)) {
    return answer(client, Reply::kTooMany);
  }
  auto segment = SharedSegment::create("ringroad-local", pair_segment_bytes(kPairArenaBytes));
  BellPair bell;
  if (!segment.ok() || !segment->close_to_seals().ok() || !make_bell(bell)) {
    return answer(client, Reply::kNoMemory);
  }
  const bool is_same_group = client.user == other.user || client.group == other.group;
  const bool by_reference = is_same_group && (client.flags & other.flags & kHelloByReference) != 0;
  auto incoming = make_message<Incoming>();
  incoming.channel = ++last_channel_;
  incoming.by_reference = by_reference ? 1 : 0;
  incoming.arena_bytes = kPairArenaBytes;
  client.name.copy(incoming.from, kApplicationNameMax - 1);
  const int theirs[] = {segment->descriptor(), bell.listener.get()};
  if (send_message(other.socket.get(), incoming, theirs) != SocketResult::kDone) {
    return answer(client, Reply::kUnwilling);
  }
  auto opened = make_message<Opened>();
  opened.channel = incoming.channel;
  opened.by_reference = incoming.by_reference;
  opened.arena_bytes = kPairArenaBytes;
  const int ours[] = {segment->descriptor(), bell.ringer.get()};
  channels_.push_back({incoming.channel, &client, &other});
  ++statistics_.channels;
  return send_message(client.socket.get(), opened, ours) == SocketResult::kDone;
}

}  // namespace ringroad::host
