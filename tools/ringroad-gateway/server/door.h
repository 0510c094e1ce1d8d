// Who may come in: TLS, certificates of clients, tokens, and /rights. A door is read from its files
// and does not change; changed files make a new one.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "control/tls/remote_peer.h"
#include "dataplane/config/config.h"
#include "tools/ringroad-gateway/core/permissions.h"

namespace ringroad::gateway {

class Door {
 public:
  // An error names file, fault and mend.
  static absl::StatusOr<std::shared_ptr<const Door>> read(const NodeConfig& config);
  // The files that it reads.
  static std::vector<std::string> files_of(const NodeConfig& config);
  // Whether the tokens file is empty or ends within a line, as it does while it is being written.
  static bool has_unfinished_tokens(const GatewayConfig& config);

  bool has_tls() const { return context_ != nullptr; }
  // Whether a client is asked for its token.
  bool asks() const { return !admits_anybody_ || !tokens_.empty(); }
  bool needs_certificate() const { return has_tls() && !admits_anybody_ && tokens_.empty(); }
  // The server's end on that socket. Null: there is no memory.
  control::Tls make_tls(int socket) const;

  // By the certificate in `tls`, which may be null, else by the SHA-256 of a token, which may be
  // empty. The error says why the client is refused.
  absl::StatusOr<Permissions> judge(SSL* tls, const std::string& token_hash) const;

 private:
  Door() = default;
  absl::Status read_tls(const std::string& directory, control::SharedFacts facts);
  absl::Status read_tokens(const std::string& path);
  absl::StatusOr<std::string> name_of(SSL* tls, const std::string& token_hash) const;

  std::string cluster_;
  bool admits_anybody_ = false;
  control::TlsContext context_;
  std::map<std::string, std::string> tokens_;  // names by hash
  std::shared_ptr<const Rights> rights_;
};

}  // namespace ringroad::gateway
