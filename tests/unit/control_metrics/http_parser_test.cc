#include "control/http/http_parser.h"

#include "gtest/gtest.h"

namespace ringroad::control {
namespace {

using BodyState = HttpBodyDecoder::State;

std::pair<BodyState, std::string> decode_chunks(std::string_view bytes, std::size_t step) {
  const auto request = parse_http_request("POST / HTTP/1.1\nTransfer-Encoding: chunked\n\n");
  HttpBodyDecoder decoder(request.value_or(HttpRequest{}), 5);
  for (std::size_t at = 0; at < bytes.size(); at += step) decoder.decode(bytes.substr(at, step));
  return {decoder.state(), decoder.body()};
}

TEST(HttpParser, DecodesChunksHoweverTheyAreCut) {
  for (const std::string end : {"0\r\n\r\n", "0;x\r\nTrailer: x\r\n\r\n"}) {
    for (std::size_t step = 1; step < 50; ++step) {
      EXPECT_EQ(decode_chunks("2;a=b\r\nhe\r\n3\r\nllo\r\n" + end, step),
                std::pair(BodyState::kComplete, std::string("hello")))
          << step;
    }
  }
}

TEST(HttpParser, RefusesWhatIsEndlessOrAmbiguous) {
  const std::string endless(20'000, 'x');
  for (const std::string begin : {"3\r\nabc\r\n3\r\n", "1;", "0\r\nTrailer: "}) {
    EXPECT_EQ(decode_chunks(begin + endless, 100).first, BodyState::kTooLarge) << begin;
  }
  EXPECT_EQ(decode_chunks("1\r\nabc\r\n0\r\n\r\n", 1).first, BodyState::kMalformed);
  EXPECT_FALSE(
      parse_http_request("POST / HTTP/1.1\nContent-Length: 1\nTransfer-Encoding: chunked\n\n"));
  EXPECT_FALSE(parse_http_request("POST / HTTP/1.1\nContent-Length: 1\nContent-Length: 2\n\n"));
}

}  // namespace
}  // namespace ringroad::control
