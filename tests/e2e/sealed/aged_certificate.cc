// Gives a node a certificate that is old already, signed by the cluster's authority, and prints its
// number.
#include <iostream>
#include <string>

#include "control/tls/authority_folder.h"
#include "dataplane/system/command_line.h"

namespace {

using namespace ringroad::control;

struct Options {
  std::string authority, uri, folder;
  long seconds_old = 0, seconds_left = 0;
};

absl::StatusOr<std::string> make(const Options& options) {
  auto certificates = read_certificates(options.authority + "/ca.pem");
  if (!certificates.ok()) return certificates.status();
  auto key = read_private_key(options.authority + "/ca.key");
  if (!key.ok()) return key.status();
  const Identity authority{std::move(certificates->front()), *std::move(key)};
  const auto made = issue_certificate(authority, options.uri);
  if (!made.ok()) return made.status();
  X509* const certificate = made->certificate.get();
  const bool is_signed =
      X509_gmtime_adj(X509_getm_notBefore(certificate), -options.seconds_old) != nullptr &&
      X509_gmtime_adj(X509_getm_notAfter(certificate), options.seconds_left) != nullptr &&
      X509_sign(certificate, authority.key.get(), EVP_sha256()) != 0;
  if (!is_signed) return absl::InternalError(take_openssl_error());
  auto status = replace_identity(options.folder, pem_of(certificate), made->key.get());
  if (!status.ok()) return status;
  return serial_of(certificate);
}

}  // namespace

int main(int argc, char** argv) {
  Options options;
  ringroad::args::App app{"Makes a certificate that is old already"};
  app.add_option("--ca", options.authority, "the authority's folder")->required();
  app.add_option("--seconds-old", options.seconds_old)->required();
  app.add_option("--seconds-left", options.seconds_left)->required();
  app.add_option("URI", options.uri)->required();
  app.add_option("FOLDER", options.folder, "the node's")->required();
  if (const auto code = ringroad::parse_command_line(app, argc, argv)) return *code;
  const auto number = make(options);
  if (!number.ok()) std::cerr << number.status().message() << "\n";
  if (number.ok()) std::cout << *number << "\n";
  return number.ok() ? 0 : 1;
}
