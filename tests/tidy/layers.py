"""Who may include whom.

Ringroad is built in four layers. Includes go down or sideways as listed, never up:

  pure    dataplane/{base,core,net}, consensus/core, control/core: algorithms that are handed
          packets and the time and hand packets back. Standard library and Abseil only. The same
          objects run on lcores, in the simulator and under fuzzers, which is why no clock, socket,
          thread, log or randomness of their own may creep in.
  hosts   hugepages, drivers, dataplane, consensus: what drives the pure parts on real memory,
          ports and disks. DPDK lives here and nowhere else; memif and the client library stay
          free of it, since programs without an EAL link them.
  slow    control: sockets, TLS and timers; it sees the cores and the host channel, no EAL.
  top     tools, tests, perf: may include anything, and nothing below includes them.

A folder that is not listed takes the rules of its parent.
"""

BASE = ["dataplane/base"]
# Descriptors, sockets, clocks, the service manager, text. For all but the pure folders.
SYSTEM = BASE + ["dataplane/system"]
# Plain data over base and net, read by every host that configures itself.
CONFIG = ["dataplane/config/config.h", "drivers/port_kinds.h", "drivers/bond_members.h"]
# For programs that explain configurations, and reports of a node, to people.
READING = CONFIG + ["dataplane/config", "dataplane/node/drops.h", "dataplane/node/node_metrics.h",
                    "dataplane/node/node_report.h", "dataplane/net"]
# What cards report about themselves, and what that means: plain data.
CARDS = ["drivers/card_reading.h", "drivers/card_signals.h"]

# Folder: the project paths (prefixes) that its files may include beside their own folder's.
MAY_INCLUDE = {
    "dataplane/base": [],
    "dataplane/system": BASE,
    "dataplane/kernels": BASE,
    # Only the interface of kernels: a link is handed their functions.
    "dataplane/core": BASE + ["dataplane/kernels/kernels.h"],
    "dataplane/flow": BASE + ["dataplane/core"],
    "dataplane/net": BASE,
    # It checks that a link can hold the longest message, and names the default sockets.
    "dataplane/config": SYSTEM + CONFIG + ["dataplane/core/aead.h", "dataplane/core/aead_suite.h",
                                           "dataplane/core/frame_sizes.h", "dataplane/net",
                                           "dataplane/host/socket_path.h"],
    "dataplane/aead": BASE + ["dataplane/core/aead.h", "dataplane/core/aead_suite.h",
                              "dataplane/kernels/kernels.h", "dataplane/system/secret_memory.h"],
    "hugepages": SYSTEM + CONFIG,
    "drivers": SYSTEM + CONFIG + ["dataplane/kernels/kernels.h", "dataplane/net", "hugepages"],
    # It steers frames to lcores by their header.
    "drivers/udp": SYSTEM + CONFIG + ["dataplane/core/frame.h", "dataplane/net", "drivers"],
    "drivers/memif": SYSTEM + ["dataplane/kernels/kernels.h"],
    # The channel's serving side hands applications to a node as endpoints.
    "dataplane/host": SYSTEM + CONFIG + ["dataplane/core", "dataplane/kernels",
                                         "consensus/agent/note_rights.h", "dataplane/node/node.h",
                                         "dataplane/node/node_report.h"] + CARDS,
    # It encodes what it asks of the replicated state.
    "dataplane/client": SYSTEM + ["dataplane/core/balance_choice.h",
                                  "dataplane/core/service_choice.h",
                                  "dataplane/core/local_service.h", "dataplane/core/message.h",
                                  "dataplane/host", "consensus/agent", "consensus/client",
                                  "consensus/machine", "consensus/service"],
    "dataplane/loop": SYSTEM + CONFIG + ["dataplane/host/spin.h"],
    "dataplane/node": SYSTEM + CONFIG + ["dataplane/aead", "dataplane/core", "dataplane/host",
                                         "dataplane/flow", "dataplane/kernels", "dataplane/loop",
                                         "dataplane/net", "drivers", "hugepages"],
    "dataplane/lanes": SYSTEM + CONFIG + ["dataplane/core", "dataplane/loop", "dataplane/net",
                                          "dataplane/host", "dataplane/node", "drivers/port.h"],
    "dataplane/process": ["dataplane", "drivers", "hugepages"],
    # Its main starts the node's consensus.
    "dataplane": ["drivers", "hugepages", "consensus/lcore", "consensus/log"],
    "consensus/core": BASE,
    "consensus/byzantine": BASE + ["consensus/core/node_set.h"],
    # The log is written by a thread of its own, beside the lcores.
    "consensus/log": SYSTEM + ["dataplane/kernels", "consensus/core"],
    "consensus/machine": BASE + ["consensus/core/entry.h", "consensus/core/ids.h",
                                 "consensus/core/node_set.h"],
    # It speaks the programs' protocol, and ends questions with the errors of their header.
    "consensus/client": BASE + ["consensus/machine", "dataplane/client/dist_registry.h",
                                "dataplane/host/registry_protocol.h"],
    # It reaches the disk by the log's writer.
    "consensus/stream": BASE + ["consensus/core/node_set.h", "consensus/log/file_system.h",
                                "consensus/log/log_channel.h", "consensus/machine",
                                "dataplane/core/stream_counts.h", "dataplane/kernels/crc32c.h"],
    # It ends requests with the protocol's outcomes, and counts them.
    "consensus/replica": BASE + ["consensus/byzantine", "consensus/core", "consensus/log",
                                 "consensus/agent/formats.h", "consensus/machine",
                                 "consensus/stream",
                                 "dataplane/core/consensus_counts.h",
                                 "dataplane/core/table_fixes.h",
                                 "dataplane/host/registry_protocol.h"],
    "consensus/agent": BASE + ["consensus/client", "consensus/machine",
                               "dataplane/client/dist_agent.h"],
    "consensus/service": BASE + ["consensus/agent/formats.h", "consensus/client",
                                 "consensus/machine", "dataplane/client/dist_service.h"],
    "consensus/forward": BASE + ["consensus/core/node_set.h", "dataplane/host/registry_protocol.h"],
    "consensus": ["dataplane", "drivers", "hugepages"],
    # Beacons carry addresses. The counts of consensus show whether it is well.
    "control/core": BASE + ["dataplane/core/consensus_counts.h", "dataplane/net/address.h",
                            "dataplane/core/stream_counts.h", "dataplane/net/source_shares.h",
                            "dataplane/core/table_fixes.h"] + CARDS,
    # It asks consensus as a program does, by the client library.
    "control": SYSTEM + READING + ["dataplane/aead/fips.h", "dataplane/client", "dataplane/core",
                                   "dataplane/host", "dataplane/kernels/choose.h",
                                   "consensus/agent/formats.h", "consensus/client",
                                   "consensus/core", "consensus/machine",
                                   "consensus/replica/needed_right.h"] + CARDS,
    "tools/ringroad-gateway/core": BASE,
    "tools": [""],
    "tests": [""],
    "perf": [""],
}

PURE = ["dataplane/base", "dataplane/core", "dataplane/flow", "dataplane/net", "consensus/core",
        "consensus/byzantine", "consensus/client", "consensus/machine", "control/core",
        "consensus/agent", "consensus/forward", "consensus/service", "tools/ringroad-gateway/core"]

# Kernels are pure but for intrinsics and ISA-L.
WITHOUT_EAL = PURE + ["dataplane/aead", "dataplane/kernels", "dataplane/system", "dataplane/client",
                      "drivers/memif", "consensus/log", "consensus/replica", "consensus/stream",
                      "control", "tools/ringroad-fabric", "tools/ringroad-kernels",
                      "tools/ringroad-log", "tools/ringroad-gateway"]

# The folders that may call cryptographic libraries.
WITH_CRYPTOGRAPHY = ["dataplane/aead", "control/tls", "tools", "tests", "perf"]

# Headers of the standard library and Abseil for time, threads, chance, files or streams.
NOT_PURE = {
    "chrono", "condition_variable", "csignal", "ctime", "filesystem", "fstream", "future",
    "iostream", "mutex", "pthread.h", "random", "semaphore", "shared_mutex", "stop_token",
    "syncstream", "thread",
}
NOT_PURE_PREFIXES = ("absl/time/", "absl/synchronization/", "absl/random/", "absl/log/",
                     "absl/base/log", "spdlog/", "openssl/", "asio", "nlohmann/", "sys/", "net/",
                     "netinet/", "arpa/", "linux/", "rte_")
# Abseil's hash containers iterate in another order every run: a core that used one could depend on
# it without noticing, and a seed would no longer replay a run.
HASH_CONTAINERS = ("absl/container/flat_hash", "absl/container/node_hash")


def folder_of(path, table):
    """The longest entry of `table` that is `path`'s folder or one above it, or None."""
    folder = path.rsplit("/", 1)[0] if "/" in path else ""
    while folder:
        if folder in table:
            return folder
        folder = folder.rsplit("/", 1)[0] if "/" in folder else ""
    return None


def is_within(path, prefixes):
    return any(path == p or path.startswith(p.rstrip("/") + "/") or p == "" for p in prefixes)


def include_problem(path, included, project_tops):
    """Why `path` may not include `included` (as written), or None."""
    top = included.split("/", 1)[0]
    if "/" in included and top in project_tops:
        folder = folder_of(path, MAY_INCLUDE)
        if folder is None or is_within(included, [folder]):
            # A folder's own files, unless the included one belongs to a folder with its own rules
            # that lies deeper: dataplane may include dataplane/core, as any parent its children.
            return None
        allowed = MAY_INCLUDE[folder]
        if is_within(included, allowed):
            return None
        return f"{folder} may not include {included} (it may: {', '.join(allowed) or 'nothing'})"
    if folder_of(path, PURE) and (
            included in NOT_PURE or included.startswith(NOT_PURE_PREFIXES) or
            included.endswith(".h") and "/" not in included and not included.endswith("intrin.h")):
        return f"<{included}> has no place in a pure folder"
    if folder_of(path, PURE) and included.startswith(HASH_CONTAINERS):
        return f"<{included}>: cores keep to containers whose order is the same every run"
    if (included.startswith(("openssl/", "intel-ipsec-mb")) and
            not is_within(path, WITH_CRYPTOGRAPHY)):
        return f"<{included}>: encryption has its own folders ({', '.join(WITH_CRYPTOGRAPHY)})"
    if included.startswith("rte_") and folder_of(path, WITHOUT_EAL):
        return f"<{included}>: no DPDK in {folder_of(path, WITHOUT_EAL)}"
    return None
