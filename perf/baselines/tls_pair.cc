// tls_pair: TLS 1.3 handshakes by OpenSSL alone: both ends show a certificate, over memory.
//
// `--directory` holds node-1 and node-2 with ca.pem, node.pem and node.key. Prints one JSON object:
// `value` is handshakes a second.
#include <openssl/ssl.h>

#include <array>
#include <string>

#include "dataplane/system/command_line.h"
#include "perf/microbenchmark.h"

namespace {

using namespace ringroad;

// Null when a file does not fit.
SSL_CTX* context_of(const std::string& folder) {
  SSL_CTX* const context = SSL_CTX_new(TLS_method());
  SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  const bool fits =
      SSL_CTX_use_certificate_chain_file(context, (folder + "/node.pem").c_str()) == 1 &&
      SSL_CTX_use_PrivateKey_file(context, (folder + "/node.key").c_str(), SSL_FILETYPE_PEM) == 1 &&
      SSL_CTX_load_verify_locations(context, (folder + "/ca.pem").c_str(), nullptr) == 1;
  return fits ? context : nullptr;
}

bool shake_hands(const std::array<SSL_CTX*, 2>& contexts) {
  const std::array<SSL*, 2> ends{SSL_new(contexts[0]), SSL_new(contexts[1])};
  BIO* const to_server = BIO_new(BIO_s_mem());
  BIO* const to_client = BIO_new(BIO_s_mem());
  BIO_up_ref(to_server);
  BIO_up_ref(to_client);
  SSL_set_bio(ends[0], to_client, to_server);
  SSL_set_bio(ends[1], to_server, to_client);
  SSL_set_connect_state(ends[0]);
  SSL_set_accept_state(ends[1]);
  bool failed = false;
  while (!failed && (SSL_is_init_finished(ends[0]) == 0 || SSL_is_init_finished(ends[1]) == 0)) {
    for (SSL* const end : ends) {
      const int result = SSL_do_handshake(end);
      failed |= result != 1 && SSL_get_error(end, result) != SSL_ERROR_WANT_READ;
    }
  }
  for (SSL* const end : ends) SSL_free(end);
  return !failed;
}

}  // namespace

int main(int argc, char** argv) {
  std::string directory;
  double seconds = 1;
  args::App app{"TLS 1.3 handshakes a second of two ends in one process"};
  app.add_option("--directory", directory, "with node-1 and node-2")->required();
  app.add_option("--seconds", seconds)->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  const std::array<SSL_CTX*, 2> contexts{context_of(directory + "/node-1"),
                                         context_of(directory + "/node-2")};
  if (contexts[0] == nullptr || contexts[1] == nullptr) {
    return perf::fail(directory + ": no certificates that fit");
  }
  const perf::Cost cost = perf::microbenchmark(seconds, [&] {
    if (!shake_hands(contexts)) std::exit(perf::fail("a handshake failed"));
  });
  perf::print_result({{"value", 1 / cost.seconds}});
  return 0;
}
