// What control gets from other processes: a program's results of balanced requests, the file of
// discovered peers, a peer's request for a certificate or answer to one, its revocation lists, and
// the audit log that an earlier process left. The first byte chooses.
#include <sys/socket.h>

#include <cmath>

#include "control/audit/audit_file.h"
#include "control/balance/result_socket.h"
#include "control/discovery/peer_file.h"
#include "control/tls/authority_folder.h"
#include "control/tls/list_exchange.h"
#include "control/tls/renewal.h"
#include "dataplane/base/check.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "dataplane/system/unix_socket.h"
#include "tests/temporary_directory.h"

namespace {

using namespace ringroad;
using namespace ringroad::control;
using Bytes = std::span<const std::byte>;

void report(const std::string& path, Bytes bytes) {
  Balancer balancer(NodeId{1}, {});
  balancer.set_members(std::array{BalanceMember{NodeId{1}, ""}});
  balancer.services().set_services({{"work", {{0, NodeId{1}, "one"}}}});
  ResultSocket results;
  std::string warning;
  RR_CHECK(results.listen(path, "", warning).ok());
  const FileDescriptor program = connect_to(*unix_address(path), SOCK_SEQPACKET | SOCK_NONBLOCK);
  for (int count = 0; count < 4 && !bytes.empty(); ++count) {
    const Bytes one = bytes.first(std::min(bytes.size(), sizeof(host::BalanceReport)));
    bytes = bytes.subspan(one.size());
    (void)send_bytes(program.get(), one, {});
    results.poll(balancer);
    balancer.tick(seconds(count + 1));
    for (const PoolBalancer::Status& status :
         {balancer.status(NodeId{1}), balancer.services().instances("work").front().status}) {
      RR_CHECK(std::isfinite(status.latency_ns) && status.latency_ns >= 0 &&
               status.service_ns >= 0);
    }
  }
}

void read_peers(const std::string& path, Bytes bytes) {
  std::ofstream(path) << std::string_view(reinterpret_cast<const char*>(bytes.data()),
                                          bytes.size());
  const std::vector<Beacon> peers = read_peer_file(path, {"demo", true});
  RR_CHECK(peers.size() <= kNodesMax);
  for (const Beacon& peer : peers) RR_CHECK(peer.node != kNoNode && peer.node.value <= kNodesMax);
}

// No input can have the key that the requester draws.
void renew(const std::string& folder, Bytes bytes) {
  static const bool kIsMade = AuthorityFolder::open_or_make(folder, "demo").ok();
  RR_CHECK(kIsMade);
  if (is_renewal_request(bytes)) {
    const auto answer = RenewalIssuer(folder, "demo").answer(NodeId{2}, bytes, seconds(1));
    RR_CHECK(answer.size() <= kRenewalBytesMax);
    return;
  }
  RenewalRequester requester(purpose_of_renewal(bytes).value_or(Purpose::kNode));
  RR_CHECK(!requester.poll_request(NodeId{1}, node_uri("demo", NodeId{2}), seconds(1)).empty());
  RR_CHECK(!requester.take_answer(NodeId{1}, bytes).ok());
}

// Each message follows a byte with its length. No input can have the authority's signature.
void exchange_lists(const std::string& folder, Bytes bytes) {
  static const bool kIsMade = AuthorityFolder::open_or_make(folder, "demo").ok();
  RR_CHECK(kIsMade);
  const auto install = [&](Bytes lists) {
    RR_CHECK(lists.size() <= kListBytesMax);
    std::vector<Certificate> issuers;
    RR_CHECK(!install_lists(folder, decode_lists(lists, &issuers)).value_or(true));
    RR_CHECK(!install_issuers(folder, issuers).value_or(true));
    for (const Certificate& one : issuers) RR_CHECK(is_issued_mark(issued_mark(one.get())));
    return true;
  };
  ListExchange exchange;
  exchange.set_lists(ListExchange::Bytes(3'000));
  while (!bytes.empty()) {
    const Bytes message = bytes.subspan(1, std::min(bytes.size() - 1, std::size_t(bytes[0])));
    bytes = bytes.subspan(1 + message.size());
    RR_CHECK(read_revoke_request(message).value <= kNodesMax);
    RR_CHECK(exchange.on_message(NodeId{2}, message, install).size() <= kRenewalBytesMax);
  }
}

// What is in the file stays. A new line follows it, unless the file is refused.
void continue_audit_log(const std::string& path, Bytes bytes) {
  const std::string_view before(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  std::ofstream(path) << before;
  AuditFile file(path, NodeId{1}, 0);
  file.write(seconds(1), "start", AuditFields::object());
  const std::string after = read_file(path, 1 << 20).value();
  RR_CHECK(after.starts_with(before) && file.state().fault.empty() == (after != before));
  if (after != before) RR_CHECK(read_audit_record(split_lines(after).back()).has_value());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const TemporaryDirectory kDirectory;
  if (size == 0) return 0;
  const Bytes bytes = std::as_bytes(std::span(data, size)).subspan(1);
  if (data[0] == 'a') continue_audit_log(kDirectory / "audit.log", bytes);
  if (data[0] == 'b') report(kDirectory / "balance.sock", bytes);
  if (data[0] == 'p') read_peers(kDirectory / "peers", bytes);
  if (data[0] == 'r') renew(kDirectory / "ca", bytes);
  if (data[0] == 'l') exchange_lists(kDirectory / "ca", bytes);
  return 0;
}
