#include "tests/sim/balance/cluster.h"

#include <sys/mman.h>

#include <span>

#include "dataplane/base/check.h"

namespace ringroad::sim {
namespace {

// As with the real file, pages that are not used take no memory.
BalanceFile* map_file() {
  void* const at = ::mmap(nullptr, sizeof(BalanceFile), PROT_READ | PROT_WRITE,
                          MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  RR_CHECK(at != MAP_FAILED);
  return static_cast<BalanceFile*>(at);
}

// Calls add(member, key, results) for each member with news.
template <typename Add>
void collect(BalanceResults& results, Nanos now, Add add) {
  results.tick(now);
  for_each_member(results.take_nodes_with_news(), [&](std::size_t member) {
    const BalanceResults::News news = results.take_news(member);
    add(member, news.key,
        control::RequestResults{.successes = news.successes,
                                .failures = news.failures,
                                .failures_in_row = news.failures_in_row,
                                .latency_ns = static_cast<double>(news.latency_ns),
                                .line = static_cast<double>(news.line)});
  });
}

}  // namespace

void BalancedCluster::Free::operator()(BalanceFile* file) const { ::munmap(file, sizeof *file); }

BalancedCluster::BalancedCluster(const std::vector<std::string>& zones, std::size_t programs,
                                 std::uint64_t seed, const control::BalanceOptions& options)
    : balancer_(NodeId{1}, options), file_(map_file()) {
  std::vector<control::BalanceMember> members;
  for (const std::string& zone : zones) {
    members.push_back({NodeId{static_cast<std::uint16_t>(members.size() + 1)}, zone});
  }
  balancer_.set_members(members);
  balancer_.set_links(kAllMembers);
  for (std::size_t i = 0; i < programs; ++i) {
    programs_.push_back(std::make_unique<Program>(seed * programs + i + 1));
  }
}

void BalancedCluster::build_hash() {
  const std::vector<std::uint8_t> hash = control::build_hash(balancer_.hash_weights());
  nodes_.hash_version = file_->nodes.write_hash(std::span<const std::uint8_t, kHashEntries>{hash});
}

void BalancedCluster::tick(Nanos now) {
  constexpr control::Reporter kOwner{.is_trusted = true};
  for (const std::unique_ptr<Program>& program : programs_) {
    collect(program->results, now, [&](std::size_t node, std::uint64_t, const auto& results) {
      balancer_.add_results(kOwner, node, results);
    });
    for (std::uint32_t group = 0; group < program->service_results.groups_end(); ++group) {
      BalanceResults* const used = program->service_results.find(group);
      if (used == nullptr) continue;
      collect(*used, now, [&](std::size_t member, std::uint64_t key, const auto& results) {
        const auto place = static_cast<std::uint32_t>(group * kMembersMax + member);
        balancer_.services().add_results(kOwner, place, key, results);
      });
    }
  }
  balancer_.services().set_services(services_);
  balancer_.tick(now);
  balancer_.services().publish(file_->services);
  balancer_.fill(nodes_);
  file_->nodes.write(nodes_);
  for (const std::unique_ptr<Program>& program : programs_) {
    program->nodes.adopt(nodes_, now);
    program->services.use(file_->services, now);
  }
}

}  // namespace ringroad::sim
