// c-ares decodes names, with their compression pointers, and strings. The fixed fields of a record
// are read here: in c-ares 1.18 the parsers of whole answers drop the TTL of PTR, SRV and TXT
// records, and refuse the spaces that DNS-SD allows in an instance's name.
#include "control/discovery/dns_answer.h"

#define CARES_NO_DEPRECATED
#include <ares.h>

#include <memory>

#include "absl/strings/ascii.h"
#include "dataplane/base/byte_order.h"
#include "dataplane/base/freed.h"

namespace ringroad::control {
namespace {

constexpr std::uint16_t kIsAnswer = 0x8000, kIsTruncated = 0x0200, kErrorBits = 0x000f;
constexpr std::uint16_t kInternet = 1;     // the class
constexpr std::size_t kNameTextMax = 510;  // 255 bytes, each of which may have a backslash

// After the first error, all reads give zeros or empty texts.
class DnsReader {
 public:
  explicit DnsReader(std::span<const std::byte> message)
      : bytes_(reinterpret_cast<const unsigned char*>(message.data())), size_(message.size()) {}

  bool ok() const { return ok_; }
  std::size_t offset() const { return offset_; }
  bool require(bool condition) { return ok_ = ok_ && condition; }

  bool skip(std::size_t count) {
    if (require(count <= size_ - offset_)) offset_ += count;
    return ok_;
  }

  template <typename T = std::uint16_t>
  T number() {
    const auto* const at = reinterpret_cast<const std::byte*>(bytes_ + offset_);
    return skip(sizeof(T)) ? load_be<T>(at) : T{};
  }

  std::string text() { return expand(ares_expand_string); }

  // c-ares writes unprintable bytes as \DDD, which ares_query() of 1.18 does not read back.
  std::string name() {
    const std::string escaped = expand(ares_expand_name);
    std::string name;
    for (std::size_t i = 0; i < escaped.size(); ++i) {
      char c = escaped[i];
      if (c == '\\' && absl::ascii_isdigit(escaped[i + 1])) {
        c = static_cast<char>(std::stoi(escaped.substr(i + 1, 3)));
        i += 3;
      } else if (c == '\\') {
        name += c;
        c = escaped[++i];
      }
      require(!absl::ascii_iscntrl(c));
      name += absl::ascii_tolower(c);
    }
    require(name.size() <= kNameTextMax);
    return name;
  }

 private:
  template <typename Char>
  std::string expand(int (*decode)(const unsigned char*, const unsigned char*, int, Char**,
                                   long*)) {
    Char* decoded = nullptr;
    long used = 0;
    if (!require(offset_ < size_) ||
        !require(decode(bytes_ + offset_, bytes_, static_cast<int>(size_), &decoded, &used) ==
                 ARES_SUCCESS)) {
      return {};
    }
    const std::unique_ptr<Char, Freed<ares_free_string>> owner(decoded);
    return skip(used) && decoded != nullptr ? reinterpret_cast<const char*>(decoded) : "";
  }

  const unsigned char* bytes_;
  std::size_t size_, offset_ = 0;
  bool ok_ = true;
};

// False: the record has another type, and nothing was read.
bool read_data(DnsReader& reader, std::size_t end, DnsRecord& record) {
  switch (record.type) {
    case DnsType::kA:
      record.address = Ipv4Address{reader.number<std::uint32_t>()};
      return true;
    case DnsType::kAaaa:
      for (std::uint8_t& byte : record.address.bytes) byte = reader.number<std::uint8_t>();
      return true;
    case DnsType::kTxt:
      while (reader.ok() && reader.offset() < end) record.texts.push_back(reader.text());
      return true;
    case DnsType::kSrv:
      reader.skip(4);  // priority and weight: all nodes are asked
      record.port = reader.number();
      [[fallthrough]];
    case DnsType::kPtr:
      record.target = reader.name();
      return true;
  }
  return false;
}

}  // namespace

std::optional<std::vector<DnsRecord>> parse_dns_answer(std::span<const std::byte> message) {
  DnsReader reader(message);
  reader.skip(2);  // the query's id, which c-ares has compared
  reader.require((reader.number() & (kIsAnswer | kIsTruncated | kErrorBits)) == kIsAnswer);
  const std::uint16_t questions = reader.number(), answers = reader.number();
  reader.require(questions <= 1 && answers <= kDnsRecordsMax);
  reader.skip(4);  // sizes of the other sections
  if (questions == 1) {
    reader.name();
    reader.skip(4);
  }
  std::vector<DnsRecord> records;
  for (std::uint16_t i = 0; reader.ok() && i < answers; ++i) {
    DnsRecord record;
    record.name = reader.name();
    record.type = static_cast<DnsType>(reader.number());
    const bool is_internet = reader.number() == kInternet;
    const auto ttl = reader.number<std::uint32_t>();
    record.ttl_seconds = ttl > INT32_MAX ? 0 : ttl;  // RFC 2181, section 8
    const std::size_t size = reader.number(), end = reader.offset() + size;
    if (is_internet && read_data(reader, end, record)) {
      records.push_back(std::move(record));
    } else {
      reader.skip(size);
    }
    reader.require(reader.offset() == end);
  }
  if (!reader.ok()) return std::nullopt;
  return records;
}

}  // namespace ringroad::control
