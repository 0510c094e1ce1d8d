#include "tests/sim/streams/ledger.h"

#include <cstring>

#include "absl/strings/str_cat.h"
#include "consensus/stream/stream_file.h"
#include "tests/unit/stream/requests.h"

namespace ringroad::stream_sim {

std::string Ledger::payload(Item item) const {
  const std::size_t bytes_most = item.position / 16 % 2 == 0 ? 1500 : 100;
  const std::string filling(Prng(item.position * 8 + item.piece).below(bytes_most), '.');
  return machine::entry_of(absl::StrCat(name, " ", item.position, " ", item.piece, filling),
                           item.position);
}

std::vector<Item> Ledger::items(std::uint64_t last) const {
  std::vector<Item> all;
  for (std::uint64_t position = needed_from; position <= last; ++position) {
    for (std::uint64_t piece = 0; piece <= pieces; ++piece) all.push_back({position, piece});
  }
  return all;
}

// The manual promises the limit, less a sixteenth and 4 KiB.
void Ledger::apply_limit() {
  std::uint64_t bytes = bytes_max / 16 + 4096;
  for (std::uint64_t position = attempted; position >= needed_from; --position) {
    for (std::uint64_t piece = 0; piece <= pieces; ++piece)
      bytes += payload({position, piece}).size();
    if (bytes > bytes_max) needed_from = position + 1;
  }
}

void Ledger::learn(const machine::Streams& index) {
  const machine::Stream* const own = index.find(machine::bytes_of(name));
  if (own == nullptr) return;
  ids[0] = own->id;
  copies = own->keep.copies;
  for (std::uint64_t at = std::max(own->first, ids.rbegin()->first + 1);
       pieces > 0 && at <= own->last; ++at)
    ids[at] = index.find_for(read({at, 1}))->id;
}

machine::Request Ledger::read(Item item) const {
  machine::Request request =
      machine::read_stream(name, item.piece == 0 ? item.position : item.piece);
  if (item.piece == 0) return request;
  request.revision = machine::Revision{item.position};
  request.after = ids.at(0).value;
  return request;
}

std::optional<Ledger::Copy> Ledger::find(Item item, raft::durable::MemoryFileSystem& disk) const {
  const machine::Request request = read(item);
  const auto id = ids.find(request.revision.value);
  if (id == ids.end()) return std::nullopt;
  std::vector<std::byte> entry;
  stream::append_entry(id->second, request.position.value, machine::bytes_of(payload(item)), entry);
  const std::string first = stream::file_name_of({id->second, 0});
  const std::string last = stream::file_name_of({id->second, request.position.value});
  for (const std::string& file : disk.names_between(first, last)) {
    const raft::durable::Bytes& bytes = disk.bytes_of(file);
    if (bytes.empty() || file.size() != last.size()) continue;
    const auto* const at =
        static_cast<const std::byte*>(::memmem(bytes.data(), bytes.size(), entry.data(), 16));
    const auto offset = at == nullptr ? bytes.size() : static_cast<std::size_t>(at - bytes.data());
    if (offset + entry.size() <= bytes.size() &&
        std::memcmp(&bytes[offset], entry.data(), entry.size()) == 0) {
      return Copy{file, offset, entry.size()};
    }
  }
  return std::nullopt;
}

}  // namespace ringroad::stream_sim
