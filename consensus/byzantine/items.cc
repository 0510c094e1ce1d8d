#include "consensus/byzantine/items.h"

#include "consensus/byzantine/fields.h"

namespace ringroad::byzantine {
namespace {

template <typename C, Coded<Signed> T>
void code_part(C& c, T& one) {
  code(c, one.statement);
  code_node(c, one.signer);
  code_array(c, one.signature);
}

template <typename C, Coded<BatchId> T>
void code_part(C& c, T& id) {
  code_node(c, id.origin);
  c.number(id.number.run);
  c.number(id.number.count);
  code_array(c, id.digest);
}

template <typename C, Coded<Change> T>
void code_part(C& c, T& change) {
  code_node(c, change.node);
  code_enum(c, change.to, 3);
  code_array(c, change.key);
}

template <typename C, typename List>
void code_list(C& c, List& list, std::size_t most) {
  auto count = static_cast<std::uint8_t>(list.size());
  c.number(count);
  if constexpr (C::kReads) {
    c.require(count <= most);
    list.resize(count <= most ? count : 0);
  }
  for (auto& one : list) code_part(c, one);
}

// All bytes up to the item's end.
template <typename C, typename B>
void code_tail(C& c, B& bytes) {
  if constexpr (C::kReads) {
    bytes = c.take(c.rest().size());
  } else {
    c.bytes(bytes);
  }
}

template <typename C, Coded<Votes> T>
void code_item(C& c, T& item) {
  code_list(c, item.votes, kNodesMax);
  if constexpr (C::kReads) c.require(!item.votes.empty());
}

template <typename C, Coded<BatchBody> T>
void code_item(C& c, T& item) {
  code_array(c, item.signature);
  code_node(c, item.origin);
  c.number(item.number.run);
  c.number(item.number.count);
  c.number(item.clock_round);
  code_nanos(c, item.elapsed);
  code_tail(c, item.commands);
  if constexpr (C::kReads) {
    Bytes row = item.commands;
    while (take_sized(row)) continue;
    c.require(row.empty() && item.number.count > 0);
  }
}

template <typename C, Coded<Header> T>
void code_item(C& c, T& item) {
  code(c, item.slot);
  code(c, item.parent);
  code_list(c, item.batches, Header::kBatchesMax);
  code_list(c, item.wishes, liars_of(kNodesMax) + 1);
  if (item.ends_epoch()) code_part(c, item.change);
  if constexpr (C::kReads) {
    c.require(item.parent.slot < item.slot && epoch_of(item.parent.slot) == epoch_of(item.slot));
  }
}

template <typename C, Coded<Status> T>
void code_item(C& c, T& item) {
  code(c, item.applied);
  code(c, item.finalized);
  code(c, item.notarized);
  code(c, item.slot);
  code_nodes(c, item.accused);
  c.number(item.reluctance);
}

template <typename C, Coded<Want> T>
void code_item(C& c, T& item) {
  code(c, item.block);
  c.number(item.batches);
  code(c, item.applied);
}

template <typename C, Coded<Evidence> T>
void code_item(C& c, T& item) {
  code_array(c, item.key);
  code_part(c, item.first);
  code_part(c, item.second);
}

template <typename C, Coded<Wish> T>
void code_item(C& c, T& item) {
  code_part(c, item.change);
  code_part(c, item.wish);
}

template <typename C, Coded<OwnKey> T>
void code_item(C& c, T& item) {
  code_array(c, item.key);
}

template <typename C, Coded<Founders> T>
void code_item(C& c, T& item) {
  code_nodes(c, item.voters);
  code_array(c, item.keys);
}

template <typename C, Coded<Run> T>
void code_item(C& c, T& item) {
  c.number(item.run);
}

template <typename C, Coded<WantPiece> T>
void code_item(C& c, T& item) {
  code(c, item.checkpoint);
  c.number(item.offset);
  c.number(item.size_bytes);
}

template <typename C, Coded<Piece> T>
void code_item(C& c, T& item) {
  code(c, item.checkpoint);
  c.number(item.offset);
  code_tail(c, item.bytes);
}

template <typename C, Coded<Voted> T>
void code_item(C& c, T& item) {
  for (auto& statement : item.latest) code(c, statement);
  code(c, item.lost_until);
}

}  // namespace

template <typename T>
std::vector<std::byte> bytes_of(const T& value) {
  return written([&value](auto& c) {
    c.number(static_cast<std::uint8_t>(T::kType));
    code_item(c, value);
  });
}

template <typename T>
std::optional<T> decode(Bytes item) {
  if (type_of(item) != T::kType) return std::nullopt;
  Reader reader(item.subspan(1));
  T value{};
  code_item(reader, value);
  if (reader.wrong() != Wrong::kNothing || !reader.rest().empty()) return std::nullopt;
  return value;
}

template std::vector<std::byte> bytes_of(const Votes&);
template std::vector<std::byte> bytes_of(const BatchBody&);
template std::vector<std::byte> bytes_of(const Header&);
template std::vector<std::byte> bytes_of(const Status&);
template std::vector<std::byte> bytes_of(const Want&);
template std::vector<std::byte> bytes_of(const Evidence&);
template std::vector<std::byte> bytes_of(const Wish&);
template std::vector<std::byte> bytes_of(const OwnKey&);
template std::vector<std::byte> bytes_of(const WantPiece&);
template std::vector<std::byte> bytes_of(const Piece&);
template std::vector<std::byte> bytes_of(const Voted&);
template std::vector<std::byte> bytes_of(const Run&);
template std::vector<std::byte> bytes_of(const Founders&);
template std::optional<Votes> decode(Bytes);
template std::optional<BatchBody> decode(Bytes);
template std::optional<Header> decode(Bytes);
template std::optional<Status> decode(Bytes);
template std::optional<Want> decode(Bytes);
template std::optional<Evidence> decode(Bytes);
template std::optional<Wish> decode(Bytes);
template std::optional<OwnKey> decode(Bytes);
template std::optional<WantPiece> decode(Bytes);
template std::optional<Piece> decode(Bytes);
template std::optional<Voted> decode(Bytes);
template std::optional<Run> decode(Bytes);
template std::optional<Founders> decode(Bytes);

Statement wish_for(const Change& change, std::uint64_t epoch, Signer& signer) {
  return {.kind = Kind::kWish,
          .slot = base_of(epoch),
          .digest = signer.hash(written([&change](auto& c) { code_part(c, change); }))};
}

Founders founders_of(NodeSet voters, const Members& members, NodeId sender, Signer& signer) {
  const std::unique_ptr<Hasher> hasher = signer.hasher();
  for (const NodeId id : voters - NodeSet{sender}) hasher->add(members.keys[id.value]);
  return {voters, hasher->finish()};
}

void append_sized(std::vector<std::byte>& row, Bytes one) {
  std::array<std::byte, kSizeBytes> size{};
  store_le(size.data(), static_cast<std::uint32_t>(one.size()));
  row.append_range(size);
  row.append_range(one);
}

std::optional<Bytes> take_sized(Bytes& row) {
  if (row.size() < kSizeBytes) return std::nullopt;
  const std::size_t size = load_le<std::uint32_t>(row.data());
  if (size > row.size() - kSizeBytes) return std::nullopt;
  const Bytes one = row.subspan(kSizeBytes, size);
  row = row.subspan(kSizeBytes + size);
  return one;
}

}  // namespace ringroad::byzantine
