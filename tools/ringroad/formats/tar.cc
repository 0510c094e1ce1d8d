#include "tools/ringroad/formats/tar.h"

#include <numeric>
#include <string_view>

#include "dataplane/base/check.h"

namespace ringroad::cli {
namespace {

constexpr std::size_t kTarBlockBytes = 512;
// Fields of a header: their offsets.
constexpr std::size_t kTarName = 0, kTarMode = 100, kTarOwner = 108, kTarGroup = 116,
                      kTarSize = 124, kTarTime = 136, kTarSum = 148, kTarType = 156,
                      kTarMagic = 257;
constexpr std::size_t kTarNameBytes = 100;

void put_text(std::string& header, std::size_t at, std::string_view text) {
  header.replace(at, text.size(), text);
}

// So many octal digits, and a zero byte behind them.
void put_octal(std::string& header, std::size_t at, std::size_t digits, std::uint64_t number) {
  for (std::size_t i = digits; i > 0; --i, number /= 8) {
    header[at + i - 1] = static_cast<char>('0' + number % 8);
  }
}

std::string tar_header(const ArchivedFile& file, std::int64_t at_seconds) {
  RR_CHECK(file.name.size() <= kTarNameBytes);
  std::string header(kTarBlockBytes, '\0');
  put_text(header, kTarName, file.name);
  put_octal(header, kTarMode, 7, 0600);
  put_octal(header, kTarOwner, 7, 0);
  put_octal(header, kTarGroup, 7, 0);
  put_octal(header, kTarSize, 11, file.text.size());
  put_octal(header, kTarTime, 11, static_cast<std::uint64_t>(at_seconds));
  header[kTarType] = '0';  // a file
  put_text(header, kTarMagic, std::string_view("ustar\00000", 8));
  // The sum counts its own field as blanks.
  put_text(header, kTarSum, "        ");
  const auto sum = std::accumulate(
      header.begin(), header.end(), std::uint64_t{0},
      [](std::uint64_t all, char byte) { return all + static_cast<unsigned char>(byte); });
  put_octal(header, kTarSum, 6, sum);
  header[kTarSum + 6] = '\0';
  return header;
}

}  // namespace

std::string tar_of(const std::vector<ArchivedFile>& files, std::int64_t at_seconds) {
  std::string archive;
  for (const ArchivedFile& file : files) {
    archive += tar_header(file, at_seconds);
    archive += file.text;
    archive.append((kTarBlockBytes - file.text.size() % kTarBlockBytes) % kTarBlockBytes, '\0');
  }
  return archive.append(2 * kTarBlockBytes, '\0');
}

}  // namespace ringroad::cli
