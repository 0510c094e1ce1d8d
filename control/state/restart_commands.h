// The program that can restart a node's processes: tools/deploy_distributed.sh, which is installed
// as ringroad-deploy, where it deployed the node on this machine, else systemd, else a person. A
// deployment is known by the files it makes: its marker and the node's configuration, found from
// the folder that the node's sockets stand in. A node that has not been through `deploy migrate`
// may have units of its own.
//
// Looks at the disk when it is asked, keeps nothing and starts nothing.
#pragma once

#include <optional>
#include <string>

#include "control/core/problems.h"
#include "dataplane/base/ids.h"

namespace ringroad::control {

class RestartCommands {
 public:
  // The folder of the sockets of all nodes on this machine, as programs see it; `root` is put
  // before every path that is looked at (another machine's files, in tests).
  explicit RestartCommands(std::string folder, std::string root = "")
      : folder_(std::move(folder)), root_(std::move(root)) {}

  // "tools/deploy_distributed.sh restart 3 dataplane", or "sudo systemctl restart ..."; empty where
  // nothing, or nothing that we know of, restarts it.
  std::string restart_command(NodeId node, Restart restart) const;
  std::string start_command(NodeId node, Restart restart) const;
  // Names the deploy program in `facts`, if init or join has made that node here.
  void add_advice(NodeId node, CertificateFacts& facts) const;
  // The file of a node that was deployed.
  std::optional<std::string> config_file(NodeId node) const;

 private:
  struct Deployment {
    std::string directory;
    std::string option;  // " --directory D", where it was chosen
  };
  std::optional<Deployment> find_deployment(NodeId node) const;
  // Of this machine's node of init or join, whatever its id.
  std::optional<Deployment> find_joined() const;
  bool has_unit(const std::string& program, NodeId node) const;
  std::string command(const char* verb, NodeId node, Restart restart) const;

  std::string folder_, root_;
};

}  // namespace ringroad::control
