#include "tools/ringroad-gateway/core/held_requests.h"

namespace ringroad::gateway {

void HeldRequests::add(Serial serial, bool is_job, Nanos now) {
  requests_[last_ = serial] = {.is_job = is_job, .since = now};
}

void HeldRequests::on_revoked(Serial serial, Nanos now) {
  const auto request = requests_.find(serial);
  if (request != requests_.end() && in_grace_.insert(serial).second) request->second.since = now;
}

void HeldRequests::on_handed(Serial serial, std::uint64_t client) {
  const auto request = requests_.find(serial);
  if (request == requests_.end()) return;
  Holder& holder = holders_[client];
  if ((request->second.is_job ? holder.jobs : holder.calls).insert(serial).second) {
    request->second.clients.push_back(client);
  }
}

std::vector<HeldRequests::Serial> HeldRequests::on_reply(Serial serial, Nanos now) {
  std::vector<Serial> jobs;
  for (const std::uint64_t client : requests_.at(serial).clients) {
    restart_after(serial, holders_.at(client), now, jobs);
  }
  forget(serial);
  return jobs;
}

std::vector<HeldRequests::Serial> HeldRequests::on_late_reply(Serial serial, std::uint64_t client,
                                                              Nanos now) {
  std::vector<Serial> jobs;
  const auto holder = holders_.find(client);
  if (holder == holders_.end() || serial <= holder->second.last_late || serial > last_) return jobs;
  holder->second.last_late = serial;
  restart_after(serial, holder->second, now, jobs);
  return jobs;
}

std::vector<HeldRequests::Serial> HeldRequests::on_disconnect(std::uint64_t client) {
  std::vector<Serial> orphans;
  const auto holder = holders_.find(client);
  if (holder == holders_.end()) return orphans;
  for (const std::set<Serial>* const serials : {&holder->second.calls, &holder->second.jobs}) {
    for (const Serial serial : *serials) {
      std::vector<std::uint64_t>& clients = requests_.at(serial).clients;
      std::erase(clients, client);
      if (!clients.empty()) continue;
      requests_.erase(serial);
      in_grace_.erase(serial);
      orphans.push_back(serial);
    }
  }
  holders_.erase(holder);
  return orphans;
}

std::vector<HeldRequests::Serial> HeldRequests::poll_expired(Nanos now) {
  std::vector<Serial> expired;
  for (const Serial serial : in_grace_) {
    const Request& request = requests_.at(serial);
    if (!request.is_job || now - request.since >= kGrace) expired.push_back(serial);
  }
  for (const Serial serial : expired) forget(serial);
  return expired;
}

void HeldRequests::restart_after(Serial serial, const Holder& holder, Nanos now,
                                 std::vector<Serial>& jobs) {
  for (auto later = holder.jobs.upper_bound(serial); later != holder.jobs.end(); ++later) {
    Request& job = requests_.at(*later);
    if (now - job.since < kRestartPause) continue;
    job.since = now;
    jobs.push_back(*later);
  }
}

void HeldRequests::forget(Serial serial) {
  const Request& request = requests_.at(serial);
  for (const std::uint64_t client : request.clients) {
    Holder& holder = holders_.at(client);
    (request.is_job ? holder.jobs : holder.calls).erase(serial);
  }
  requests_.erase(serial);
  in_grace_.erase(serial);
}

}  // namespace ringroad::gateway
