// The keepers of several nodes, on real files: what they renew, and whom they refuse.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <sys/file.h>

#include <filesystem>

#include "control/core/summary.h"
#include "control/tls/authority_folder.h"
#include "control/tls/link_keys.h"
#include "control/tls/remote_peer.h"
#include "control/tls/trust_sources.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "quiet_listener.h"
#include "spdlog/sinks/null_sink.h"
#include "tests/temporary_directory.h"

namespace ringroad::control {
namespace {

using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class Keepers : public ::testing::Test {
 protected:
  static NodeId id(int node) { return NodeId{static_cast<std::uint16_t>(node)}; }
  std::string own(int node) const { return root_ / cat("node-", node); }
  std::string folder(int node) const { return root_ / cat("ca-", node); }
  AuthorityFolder authority(int node) const { return AuthorityFolder::open(folder(node)).value(); }
  const CertificateState& state(int node) { return keepers_.at(node).state(); }
  static void write(const std::string& path, const std::string& text) {
    RR_CHECK(replace_files({{path, text, 0644}}).ok());
  }

  NodeConfig config_of(int node) const {
    NodeConfig config;
    config.cluster_name = "demo";
    config.local_node.node_id = id(node);
    config.host.socket = root_ / cat("run-", node, ".sock");
    config.consensus.directory = root_ / cat("log-", node);
    config.security.tls_directory = own(node);
    if (is_online_ && (do_voters_issue_ || node == 1)) config.security.tls_issuer = folder(node);
    config.gateway.listen = "127.0.0.1:4222";
    config.gateway.tls_directory = own(node);
    for (int peer = 1; peer <= 6; ++peer) {
      if (peer != node) config.cluster_nodes.emplace_back().node_id = id(peer);
    }
    return config;
  }
  void restart(int node) {
    keepers_.erase(node);
    keepers_[node].set_config(config_of(node), now_);
  }
  void certify(int by, int node, int days = kCertificateDays) {
    const Identity made = authority(by).issue(node_uri("demo", id(node)), days).value();
    RR_CHECK(replace_identity(own(node), pem_of(made.certificate.get()), made.key.get()).ok());
  }
  // Node 1 has the authority, or the first issuing key.
  void found(int count) {
    const auto made =
        AuthorityFolder::open_or_make(folder(1), "demo", do_voters_issue_ ? id(1) : kNoNode);
    for (int node = 1; node <= count; ++node) {
      certify(1, node);
      write(own(node) + "/ca.pem", made->authority_pem());
      restart(node);
    }
    meet();
  }
  Certificate certificate(int node, const char* name = "/node.pem") const {
    return std::move(read_certificates(own(node) + name).value().front());
  }
  void meet() {
    for (auto& [node, keeper] : keepers_) {
      for (const auto& [peer, other] : keepers_) {
        if (peer == node) continue;
        keeper.remember_peer(
            id(peer), std::make_shared<const PeerCertificate>(certificate(peer), nullptr), now_);
        keeper.on_handshake(id(peer));
      }
    }
    run();
  }
  // Some seconds pass, and all messages arrive.
  void run() {
    for (int second = 0; second < 4; ++second) {
      now_ = now_ + seconds(1);
      for (auto& [node, keeper] : keepers_) keeper.tick(standing_, now_);
      for (bool has_sent = true; std::exchange(has_sent, false);) {
        for (auto& [node, keeper] : keepers_) {
          for (const auto& [to, message] : keeper.take_outbox().messages) {
            if (!keepers_.contains(to.value)) continue;
            keepers_.at(to.value).on_message(id(node), message, now_);
            has_sent = true;
          }
        }
      }
    }
  }
  void renew(int node, CertificateKind kind, int of) {
    keepers_.at(node).renew(kind, std::vector{id(of)}, now_);
    run();
  }
  void promote(int node, int by) {
    renew(node, CertificateKind::kIssuer, by);
    ASSERT_TRUE(state(node).renewal.can_issue);
    renew(node, CertificateKind::kNode, node);
    meet();
  }
  Certificate person(int by, const char* kind, const char* name) const {
    return authority(by).issue(person_uri("demo", kind, name)).value().certificate;
  }
  std::string fault_at(int judge, const Certificate& shown) {
    const Parties parties = nodes_as_parties(id(9), id(judge));
    return state(judge)
        .credentials->judge(shown.get(), nullptr, parties, uri_of(shown.get()))
        .fault;
  }
  RemovalPlan plan(int at, int node, bool keeps_access, bool revokes_people) {
    return plan_removal(*state(at).credentials->issuers(), "demo", id(node), keeps_access,
                        revokes_people);
  }
  // The record gives only this node the facts.
  void carry_out(int at, const RemovalPlan& plan) {
    TrustFacts facts;
    for (const std::string& name : plan.facts) facts[name];
    keepers_.at(at).learn(std::move(facts), now_);
    run();
  }
  void share_facts(int from, int to) {
    keepers_.at(to).learn(*state(from).trust, now_);
    run();
  }

  TemporaryDirectory root_;
  bool do_voters_issue_ = false, is_online_ = true;
  Standing standing_{.is_attached = true};
  std::map<int, CertificateKeeper> keepers_;
  Nanos now_ = seconds(100);
};

TEST_F(Keepers, ReplaceAnOldCertificateAndNoYoungOne) {
  found(1);
  const CertificateHash young = state(1).credentials->hash();
  renew(1, CertificateKind::kNode, 1);
  EXPECT_EQ(state(1).credentials->hash(), young);
  certify(1, 1, 0);
  run();
  ASSERT_TRUE(state(1).renewal.is_node_due);
  renew(1, CertificateKind::kNode, 1);
  EXPECT_FALSE(state(1).renewal.is_node_due || state(1).certificate.is_old);
}

TEST_F(Keepers, KeepACertificateWhenTheNextWouldNotBeBelieved) {
  found(1);
  certify(1, 1, 0);
  std::filesystem::remove_all(folder(1));
  ASSERT_TRUE(AuthorityFolder::open_or_make(folder(1), "demo").ok());  // another one
  run();
  const CertificateHash old = state(1).credentials->hash();
  renew(1, CertificateKind::kNode, 1);
  EXPECT_EQ(state(1).credentials->hash(), old);
}

TEST_F(Keepers, ANodeThatIsNoMemberSignsNothingForOthers) {
  found(2);
  certify(1, 2, 0);
  standing_.members = node_bit(id(2));
  run();
  renew(2, CertificateKind::kNode, 1);
  EXPECT_TRUE(state(2).renewal.is_node_due);
  EXPECT_EQ(state(1).issuer_rank, 1);
  standing_.members |= node_bit(id(1));
  now_ = now_ + kRenewalInterval * 2;
  run();
  renew(2, CertificateKind::kNode, 1);
  EXPECT_FALSE(state(2).renewal.is_node_due);
}

TEST_F(Keepers, AListFromAnEarlierCopyOfTheAuthorityUndoesNoRevocation) {
  is_online_ = false;
  found(2);
  const Certificate eve = person(1, "operator", "eve"), ben = person(1, "operator", "ben");
  std::filesystem::copy(folder(1), folder(9));
  write(own(1) + "/crl.pem", authority(1).revoke({serial_of(eve.get())}, 30).value());
  run();
  EXPECT_EQ(fault_at(2, ben), "");
  write(own(1) + "/crl.pem", authority(9).revoke({serial_of(ben.get())}, 30).value());
  run();
  for (const int node : {1, 2}) {
    restart(node);
    EXPECT_THAT(fault_at(node, eve), HasSubstr("was revoked")) << node;
    EXPECT_THAT(fault_at(node, ben), HasSubstr("was revoked")) << node;
  }
}

TEST_F(Keepers, FactsCountWithADamagedListAndOutlastAReadOnlyDirectory) {
  is_online_ = false;
  found(2);
  // Nobody can replace the file, not even root.
  std::filesystem::create_directories(own(1) + "/trust.txt.new/full");
  write(own(1) + "/crl.pem", "damaged");
  carry_out(1, plan(1, 2, false, false));
  EXPECT_THAT(fault_at(1, certificate(2)), HasSubstr("was revoked"));
  EXPECT_THAT(state(1).certificate.warnings, IsEmpty());
  std::filesystem::remove(own(1) + "/crl.pem");
  restart(1);
  EXPECT_THAT(fault_at(1, certificate(2)), HasSubstr("was revoked"));
  EXPECT_EQ(*read_node_facts(config_of(1)).value(), *state(1).trust);

  for (const std::string& file : trust_files_of(config_of(1)))
    std::filesystem::create_directories(file + ".new/full");
  carry_out(1, {.facts = {"revoked/another"}, .people = {}});
  EXPECT_THAT(state(1).certificate.warnings, ElementsAre(HasSubstr("cannot store")));
}

TEST_F(Keepers, WithoutAnOnlineAuthorityARemovalRevokesEachCertificateThatWasShown) {
  is_online_ = false;
  found(3);
  const Certificate earlier = certificate(3);
  certify(1, 3);
  meet();
  std::filesystem::remove(peer_certificates_file(config_of(1).host.socket));  // a reboot
  restart(1);
  EXPECT_THAT(plan(1, 3, true, false).facts, IsEmpty());
  EXPECT_THAT(plan(1, 5, false, false).facts, IsEmpty());
  carry_out(1, plan(1, 3, false, false));
  EXPECT_THAT(fault_at(1, earlier), HasSubstr("was revoked"));
  EXPECT_THAT(fault_at(1, certificate(3)), HasSubstr("was revoked"));
  EXPECT_EQ(fault_at(1, certificate(2)), "");
}

TEST_F(Keepers, TheAuthorityRevokesWhatItRenewedForANodeThatWasRemovedMeanwhile) {
  found(3);
  certify(1, 3, 0);
  meet();
  const RemovalPlan removal = plan(2, 3, false, false);
  renew(3, CertificateKind::kNode, 1);
  ASSERT_FALSE(state(3).renewal.is_node_due);
  carry_out(1, removal);
  EXPECT_THAT(fault_at(2, certificate(3)), HasSubstr("was revoked"));
}

// Voter 2 has issued for node 3, voter 4, a gateway and an operator.
class RemovedVoter : public Keepers {
 protected:
  void SetUp() override {
    do_voters_issue_ = true;
    found(4);
    promote(2, 1);
    promote(4, 2);
    certify(2, 3);
    renew(2, CertificateKind::kGateway, 1);
    renew(3, CertificateKind::kGateway, 2);
    anna_ = person(2, "operator", "anna");
    meet();
    share_facts(2, 1);
  }
  bool is_gateway_valid(int judge, int node) {
    const auto issuers = state(judge).credentials->issuers();
    return issuers->revoked_depth(issuers->chain_of(certificate(node, "/gateway.pem").get())) < 0;
  }
  Certificate anna_;
};

TEST_F(RemovedVoter, LosesItsAccessAndItsPowerToIssueOnAllNodes) {
  const RemovalPlan removal = plan(1, 2, false, false);
  EXPECT_THAT(removal.people,
              ElementsAre(Field(&RemovalPlan::Issued::uri, "spiffe://demo/operator/anna")));
  const auto unknown = Field(&RemovalPlan::Issued::uri, "");
  EXPECT_THAT(plan(4, 2, false, false).people, ElementsAre(unknown, unknown))
      << "node 4 has only the list, in which the gateway looks like a person";
  EXPECT_TRUE(std::ranges::is_partitioned(
      removal.facts, [](const std::string& name) { return name.starts_with(kValidFacts); }));
  carry_out(1, removal);
  const Certificate late = person(2, "operator", "mallory");
  run();
  for (const int judge : {1, 3, 4}) {
    SCOPED_TRACE(judge);
    for (const bool has_lists : {true, false}) {
      if (!has_lists) std::filesystem::remove(own(judge) + "/crl.pem");
      restart(judge);
      EXPECT_THAT(fault_at(judge, certificate(2)), HasSubstr("was revoked"));
      EXPECT_THAT(fault_at(judge, late), HasSubstr("authority that was revoked"));
      EXPECT_EQ(fault_at(judge, anna_), "");
      EXPECT_EQ(fault_at(judge, certificate(3)) + fault_at(judge, certificate(4)), "");
      EXPECT_FALSE(is_gateway_valid(judge, 2));
      EXPECT_TRUE(is_gateway_valid(judge, 3));
    }
  }
  EXPECT_FALSE(state(2).renewal.can_issue);
  EXPECT_TRUE(state(4).renewal.can_issue);
}

TEST_F(RemovedVoter, MayKeepItsAccessAndLoseItsPeople) {
  carry_out(1, plan(1, 2, true, true));
  EXPECT_EQ(fault_at(3, certificate(2)), "");
  EXPECT_TRUE(is_gateway_valid(3, 2) && is_gateway_valid(3, 3));
  EXPECT_THAT(fault_at(3, anna_), HasSubstr("was revoked"));
  EXPECT_THAT(fault_at(3, person(2, "viewer", "late")), HasSubstr("was revoked"));
}

TEST_F(Keepers, ARecordedIssuerEntersCaPemOnlyIfItsChainIsAdmitted) {
  do_voters_issue_ = true;
  found(3);
  keepers_.erase(3);
  promote(2, 1);
  TrustFacts facts = *state(1).trust;
  const Certificate foreign = make_first_issuer("demo", id(5)).value().certificate;
  facts[cat(kIssuerFacts, issued_mark(foreign.get()))] = pem_of(foreign.get());
  keepers_.clear();
  restart(3);
  keepers_.at(3).learn(facts, now_);
  EXPECT_EQ(read_certificates(own(3) + "/ca.pem")->size(), 2U);
  EXPECT_EQ(fault_at(3, certificate(2)), "");
}

TEST_F(Keepers, WarnOfAGatewaysChainFromFourIntermediates) {
  do_voters_issue_ = true;
  found(5);
  for (int node = 2; node <= 5; ++node) promote(node, node - 1);
  for (const int node : {4, 5}) renew(node, CertificateKind::kGateway, node);
  EXPECT_THAT(state(4).certificate.warnings, IsEmpty());
  EXPECT_THAT(state(5).certificate.warnings, ElementsAre(HasSubstr("has 4 intermediate")));
}

// Signing a list waits for the lock of the authority's folder, as it would for a stalled disk.
TEST_F(Keepers, TheEventLoopGoesOnWhileAListCannotBeWritten) {
  found(2);
  keepers_.clear();
  asio::io_context loop;
  const auto work = asio::make_work_guard(loop);
  QuietListener listener;
  DataplaneChannel channel{loop, {.socket = root_ / "none", .node = id(1)}, listener};
  Log log{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  LinkKeys keys(loop, channel, log);
  keys.set_config(config_of(1));
  const RemovalPlan removal = keys.plan_removal(id(2), false, false).value();
  const NodeTable table(id(1), {}, monotonic_now());
  {
    const FileDescriptor lock{::open(folder(1).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    ASSERT_EQ(::flock(lock.get(), LOCK_EX), 0);
    TrustFacts facts;
    for (const auto& name : removal.facts) facts[name];
    keys.learn(facts);
    keys.tick(table);
    loop.poll();
    EXPECT_FALSE(std::filesystem::exists(folder(1) + "/crl.pem"));
  }
  while (!keys.trust_facts().contains(removal.facts.at(0))) {
    keys.tick(table);
    loop.run_one();
  }
  EXPECT_THAT(serials_in(read_lists(own(1))->at(0).get()),
              ElementsAre(serial_of(certificate(2).get())));
}

}  // namespace
}  // namespace ringroad::control
