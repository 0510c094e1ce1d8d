#include "control/discovery/dns_lookup.h"

// The c-ares of Debian 12 has no successors of ares_query() and ares_getsock().
#define CARES_NO_DEPRECATED
#include <ares.h>
#include <arpa/inet.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "absl/strings/match.h"
#include "control/discovery/dns_answer.h"
#include "dataplane/base/freed.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr int kInternetClass = 1;
constexpr int kDnsPort = 53;
constexpr int kTryMs = 1'000;  // a resolver's first time; c-ares doubles it
constexpr int kTries = 2;
constexpr int kLookMs = 100;                 // at `is_stopped`
constexpr Nanos kLookupLasts = seconds(20);  // all questions together
constexpr std::uint32_t kTtlMost = 86'400;

using Records = std::vector<DnsRecord>;
using Wanted = std::pair<std::string, DnsType>;

struct AnswerOrFault {
  bool is_done = false;
  bool is_cut_off = false;
  int status = ARES_SUCCESS;
  std::optional<std::vector<DnsRecord>> records;
};

void on_answer(void* to, int status, int, unsigned char* bytes, int size) {
  auto& answer = *static_cast<AnswerOrFault*>(to);
  answer.is_done = true;
  answer.status = status;
  if (bytes == nullptr || size < 3) return;
  answer.is_cut_off = (bytes[2] & 0x02) != 0;  // TC (RFC 1035, section 4.1.1)
  if (status != ARES_SUCCESS) return;
  answer.records =
      parse_dns_answer(std::as_bytes(std::span(bytes, static_cast<std::size_t>(size))));
}

// "10.0.0.53", "10.0.0.53:5353", "fd00::53", "[fd00::53]" or "[fd00::53]:5353"
bool is_resolver(const std::string& text) {
  if (parse_ip(text)) return true;
  auto place = parse_ip_endpoint(text);
  if (!place) place = parse_ip_endpoint(text + ":53");
  return place && place->port != 0;
}

class Lookup {
 public:
  Lookup(const DnsQuestion& question, const std::atomic<bool>& is_stopped)
      : question_(question), is_stopped_(is_stopped), ends_(monotonic_now() + kLookupLasts) {}

  absl::StatusOr<DnsNodes> run() {
    if (auto status = open(); !status.ok()) return status;
    const std::string service = cat("_ringroad._udp.", question_.domain);
    std::vector<Wanted> about_nodes;
    const std::vector<Records> names = ask({{service, DnsType::kPtr}});
    for (const DnsRecord& node : names.front()) {
      about_nodes.emplace_back(node.target, DnsType::kTxt);
      about_nodes.emplace_back(node.target, DnsType::kSrv);
    }
    const std::vector<Records> nodes = ask(about_nodes);
    std::set<Wanted> about_hosts;
    for (std::size_t i = 0; i + 1 < nodes.size(); i += 2) {
      if (!is_of_cluster(nodes[i])) continue;
      for (const DnsRecord& host : nodes[i + 1]) {
        if (about_hosts.size() >= kDnsAddressesMax) break;
        about_hosts.emplace(host.target, DnsType::kA);
        about_hosts.emplace(host.target, DnsType::kAaaa);
      }
    }
    std::set<IpAddress> addresses;
    for (const Records& host : ask({about_hosts.begin(), about_hosts.end()})) {
      for (const DnsRecord& record : host) {
        if (addresses.size() < kDnsAddressesMax) addresses.insert(record.address);
      }
    }
    if (addresses.empty()) {
      const std::string resolvers = resolvers_text();
      const std::string why = fault_.empty() ? "DNS names no node there" : why_unreached();
      return absl::NotFoundError(cat(service, ": ", resolvers, ": ", why));
    }
    return DnsNodes{.addresses = {addresses.begin(), addresses.end()},
                    .lasts = seconds(ttl_),
                    .is_whole = is_whole_};
  }

 private:
  absl::Status open(int flags = 0) {
    std::vector<std::string> usable = question_.resolvers;
    std::erase_if(usable, [](const std::string& one) { return !is_resolver(one); });
    if (usable.empty() && !question_.resolvers.empty()) {  // the machine's were not asked for
      return absl::InvalidArgumentError("/discovery/dns/resolvers: none is an address");
    }
    ares_options options{};
    options.flags = flags;
    options.timeout = kTryMs;
    options.tries = kTries;
    ares_channel channel = nullptr;
    int result =
        ares_init_options(&channel, &options, ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES);
    if (result == ARES_SUCCESS) channel_.reset(channel);
    const std::string resolvers = join(usable, ",");
    if (result == ARES_SUCCESS && !resolvers.empty()) {
      result = ares_set_servers_ports_csv(channel, resolvers.c_str());
    }
    if (result == ARES_SUCCESS) return absl::OkStatus();
    return absl::InvalidArgumentError(
        cat("/discovery/dns/resolvers: ", resolvers, ": ", ares_strerror(result)));
  }

  // The resolvers that are asked, which are the machine's when the configuration names none.
  std::string resolvers_text() const {
    ares_addr_port_node* found = nullptr;
    if (ares_get_servers_ports(channel_.get(), &found) != ARES_SUCCESS) return "no resolver";
    const std::unique_ptr<ares_addr_port_node, Freed<ares_free_data>> first(found);
    std::vector<std::string> names;
    for (const ares_addr_port_node* one = found; one != nullptr; one = one->next) {
      std::array<char, INET6_ADDRSTRLEN> text{};
      inet_ntop(one->family, &one->addr, text.data(), text.size());
      const auto address = parse_ip(text.data());
      const int port = one->udp_port == 0 ? kDnsPort : one->udp_port;
      if (address) names.push_back(to_string(*address, static_cast<std::uint16_t>(port)));
    }
    return names.empty() ? "no resolver" : join_and(names);
  }

  // An answer that is too long for UDP takes TCP. c-ares tells a resolver without TCP from none at
  // all only when it is asked again, for as much as UDP carries.
  std::string why_unreached() {
    if (!unreached_ || is_over()) return fault_;
    const Wanted wanted = *unreached_;
    const std::string fault = fault_;
    if (!open(ARES_FLAG_IGNTC).ok()) return fault;
    ask({wanted});
    if (!has_cut_off_answer_) return fault;
    return "the answer is too long for UDP, and TCP is refused; fix: let TCP through to port 53";
  }

  // For each name the records of the type that is wanted, at most as many as a cluster has nodes.
  // All are asked for at once, so that a dead resolver costs its time once.
  std::vector<Records> ask(const std::vector<Wanted>& wanted) {
    std::vector<Records> found(wanted.size());
    if (is_over()) {
      is_whole_ = false;
      return found;
    }
    std::vector<AnswerOrFault> answers(wanted.size());
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      const auto& [name, type] = wanted[i];
      ares_query(channel_.get(), name.c_str(), kInternetClass, static_cast<int>(type), on_answer,
                 &answers[i]);
    }
    while (!std::ranges::all_of(answers, &AnswerOrFault::is_done)) wait();
    for (std::size_t i = 0; i < wanted.size(); ++i) found[i] = records_of(answers[i], wanted[i]);
    return found;
  }

  Records records_of(AnswerOrFault& answer, const Wanted& wanted) {
    has_cut_off_answer_ = answer.is_cut_off;
    if (!answer.records) {
      const bool is_malformed = answer.status == ARES_SUCCESS || answer.status == ARES_EBADRESP;
      if (is_malformed) fault_ = "a resolver sent a malformed answer";
      if (!is_malformed && answer.status != ARES_ENODATA) fault_ = ares_strerror(answer.status);
      if (answer.status == ARES_ECONNREFUSED) unreached_ = wanted;
      const bool is_told = answer.status == ARES_ENODATA || answer.status == ARES_ENOTFOUND;
      is_whole_ = is_whole_ && is_told;
      return {};
    }
    Records records = *std::move(answer.records);
    std::erase_if(records, [&](const DnsRecord& record) { return record.type != wanted.second; });
    records.resize(std::min(records.size(), kNodesMax));
    for (const DnsRecord& record : records) ttl_ = std::min(ttl_, record.ttl_seconds);
    return records;
  }

  bool is_over() const { return is_stopped_ || monotonic_now() > ends_; }

  // One step of c-ares: it tells which sockets it waits for, and for how long.
  void wait() {
    std::array<ares_socket_t, ARES_GETSOCK_MAXNUM> sockets{};
    const int ways = ares_getsock(channel_.get(), sockets.data(), ARES_GETSOCK_MAXNUM);
    std::array<pollfd, ARES_GETSOCK_MAXNUM> polled{};
    nfds_t count = 0;
    for (int i = 0; i < ARES_GETSOCK_MAXNUM; ++i) {
      const int events = (ARES_GETSOCK_READABLE(ways, i) != 0 ? POLLIN : 0) |
                         (ARES_GETSOCK_WRITABLE(ways, i) != 0 ? POLLOUT : 0);
      if (events == 0) break;
      polled[count++] = {.fd = sockets[static_cast<std::size_t>(i)],
                         .events = static_cast<short>(events),
                         .revents = 0};
    }
    ::poll(polled.data(), count, kLookMs);
    for (const pollfd& one : std::span(polled).first(count)) {
      if (one.revents == 0) continue;
      const bool is_readable = (one.revents & ~POLLOUT) != 0;
      ares_process_fd(channel_.get(), is_readable ? one.fd : ARES_SOCKET_BAD,
                      (one.revents & POLLOUT) != 0 ? one.fd : ARES_SOCKET_BAD);
    }
    ares_process_fd(channel_.get(), ARES_SOCKET_BAD, ARES_SOCKET_BAD);  // what is late
    if (is_over()) ares_cancel(channel_.get());
  }

  // By the node's TXT records: unless they name another one.
  bool is_of_cluster(const Records& records) const {
    constexpr std::string_view kKey = "cluster=";  // in any case (RFC 6763, section 6.4)
    for (const DnsRecord& record : records) {
      for (const std::string& text : record.texts) {
        if (absl::StartsWithIgnoreCase(text, to_absl(kKey))) {
          return text.substr(kKey.size()) == question_.cluster;
        }
      }
    }
    return true;
  }

  const DnsQuestion& question_;
  const std::atomic<bool>& is_stopped_;
  const Nanos ends_;
  std::unique_ptr<ares_channeldata, Freed<ares_destroy>> channel_;
  std::uint32_t ttl_ = kTtlMost;
  bool is_whole_ = true;
  bool has_cut_off_answer_ = false;  // to the last question
  std::string fault_;                // of the last question that failed
  std::optional<Wanted> unreached_;  // a question for which there was no connection
};

}  // namespace

std::vector<std::string> faults_of_resolvers(const DnsQuestion& question) {
  std::vector<std::string> faults;
  if (question.domain.empty()) return faults;
  for (const std::string& resolver : question.resolvers) {
    if (is_resolver(resolver)) continue;
    faults.push_back(cat("/discovery/dns/resolvers: \"", printable(resolver),
                         "\" is not an address (like 10.0.0.53), and is left out"));
  }
  return faults;
}

absl::StatusOr<DnsNodes> look_up_nodes(const DnsQuestion& question,
                                       const std::atomic<bool>& is_stopped) {
  return Lookup(question, is_stopped).run();
}

}  // namespace ringroad::control
