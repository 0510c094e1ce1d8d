#!/usr/bin/env python3
"""Writes the manual's two reference pages from their sources.

  configuration-keys.md   from dataplane/config/ringroad.schema.json
  errors.md               from the headers of the C API, and ADVICE in this script
"""
import argparse
import json
import pathlib
import re
import sys
import typing

Schema = dict[str, typing.Any]

TREE = pathlib.Path(__file__).resolve().parents[2]
SCRIPT = "tools/manual/generate.py"

KEYS_OPENING = f"""# Configuration keys

`{SCRIPT}` generates this page from the [schema](../../dataplane/config/ringroad.schema.json).
[Configuration](configuration.md) has complete examples.

- Keys are written as JSON pointers, as in error messages. `N` is a list index, starting at 0.
- "Restart" names the process that must restart before a change takes effect.
  [`ringroad config apply`](configuration.md#changing-the-configuration) changes all other keys
  while the node runs.
- Only root and the user of the control process may change keys that are marked "owner only".
- A socket's path can also be `@name`, for an abstract socket.
"""

ERRORS_OPENING = f"""# Errors of the C API

`{SCRIPT}` generates this page from [dist_net.h](../../dataplane/client/dist_net.h),
[dist_registry.h](../../dataplane/client/dist_registry.h) and
[dist_agent.h](../../dataplane/client/dist_agent.h). Later releases can add values, so expect
unknown ones.

| retry | meaning |
|---|---|
| yes | The call had no effect. The same call can succeed later. |
| no | The same call fails again until you change something. |
| with care | The call may have taken effect. Check first, or retry only if it is idempotent. |
"""

# Heading, header, enumeration, and the text above its table.
ENUMERATIONS = [
    ("Errors", "dist_net.h", "dist_net_error_t",
     "`dist_net_last_error()` describes the thread's last error. The functions in\n"
     "`load_balancer.h` and `service_discovery.h` return these errors, too."),
    ("Why a call would block", "dist_net.h", "dist_net_reason_t",
     "After `DIST_NET_WOULD_BLOCK`, `dist_net_error_details()` reports the reason, node and\n"
     "priority."),
    ("Outcomes of messages", "dist_net.h", "dist_net_outcome_t",
     "Each accepted message has one outcome. `DIST_NET_WANT_OUTCOME` requests a report of it."),
    ("Errors of the registry", "dist_registry.h", "dist_registry_error_t",
     "`dist_registry_strerror()` describes an error. Within a call's timeout, the library itself\n"
     "waits for a leader, reconnects, and retries the request. Reads are always safe to retry."),
    ("Errors of agents", "dist_agent.h", "dist_agent_error_t",
     "`dist_agent_last_error()` describes the error, with the names involved and a suggested fix."),
]

YES, NO, CARE = "yes", "no", "with care"
OTHER_VERSION = "Restart the older one of program and node ([more](compatibility.md#programs))."
# Whether a retry helps, and what to do. It has every constant of ENUMERATIONS whose value is not 0.
ADVICE = {
    "DIST_AGENT_TIMEOUT": (CARE, "For a batch, `written` is the number of entries known to be "
                                 "durable."),
    "DIST_AGENT_NO_RECEIVER": (YES, "`ringroad agent list` shows the running agents. Unlike a "
                                    "call, a job waits for a receiver."),
    "DIST_AGENT_FAILED": (CARE, "The last error contains the other agent's error message."),
    "DIST_AGENT_NAME_TAKEN": (YES, "Use another name, or wait until the other agent's lease "
                                   "expires."),
    "DIST_AGENT_FULL": (YES, "The last error names the limit, or the follower that is behind."),
    "DIST_AGENT_TOO_LARGE": (NO, "Split the data."),
    "DIST_AGENT_INVALID_ARGUMENT": (NO, "Correct the call."),
    "DIST_AGENT_DENIED": (NO, "Add a rule for the user to `/rights`, and apply the configuration."),
    "DIST_AGENT_NOT_LAST": (NO, "Read the new entries, then decide whether to write again."),
    "DIST_AGENT_NOT_FOUND": (NO, "Check the name with `ringroad topic list` or `ringroad queue "
                                 "list`."),
    "DIST_AGENT_LOST": (NO, "Resign, then request leadership again. Release a revoked request."),
    "DIST_AGENT_UNAVAILABLE": (CARE, "Run `ringroad doctor` to find the cause."),
    "DIST_AGENT_UNSUPPORTED": (NO, "Use a Raft cluster; the Byzantine mode has no streams."),
    "DIST_AGENT_INTERRUPTED": (NO, "Close the agent."),
    "DIST_AGENT_DISCONNECTED": (NO, "Open an agent in this process."),
    "DIST_AGENT_NO_MEMORY": (CARE, "Free memory."),
    "DIST_NET_WOULD_BLOCK": (YES, "For a message, call `dist_net_wait()` first, or use "
                                  "`dist_net_send_within()`. For a proposal, a service or a "
                                  "signature, retry after a delay."),
    "DIST_NET_INVALID_ARGUMENT": (NO, "Correct the call."),
    "DIST_NET_NOT_STARTED": (NO, "Call `dist_net_init()` and `dist_net_start()` first."),
    "DIST_NET_ALREADY_STARTED": (NO, "Call `dist_net_stop()`, or `dist_net_open()` for a second "
                                     "context."),
    "DIST_NET_DISCONNECTED": (CARE, "Call `dist_net_reconnect()`. A proposal may already be in "
                                    "the log. A forked child must open its own context."),
    "DIST_NET_NO_SUCH_NODE": (NO, "Check the id. A service, or a node that has not been "
                                  "discovered yet, can appear later."),
    "DIST_NET_NOT_CONNECTED": (YES, "Wait for the link, or choose another node. For a proposal or "
                                    "a service, wait for a majority. A node that is drained or is "
                                    "not a member also rejects proposals with this error."),
    "DIST_NET_TOO_LARGE": (NO, "Split the data. For messages, see `/limits/message_bytes_max`."),
    "DIST_NET_BAD_PRIORITY": (NO, "Use a priority from 1 to 7."),
    "DIST_NET_TYPE_TAKEN": (NO, "Use another type, or have all programs bind it as shared. The "
                                "error message names the other program."),
    "DIST_NET_LIMIT_REACHED": (NO, "Close contexts or channels, or unbind types. See "
                                   "`/limits/applications_max`."),
    "DIST_NET_NO_MEMORY": (NO, "Free memory or file descriptors."),
    "DIST_NET_CONFIGURATION": (NO, "Correct the path, the node id or the address. Signing needs a "
                                   "node with a certificate."),
    "DIST_NET_UNAVAILABLE": (CARE, "Start the node, or wait for it to restart. \"Permission "
                                   "denied\" means that the user is not in `/host/group`. "
                                   "Services, balancing and signatures also need the control "
                                   "process; services need consensus. If the control process "
                                   "closed the connection, the service may already be registered. "
                                   "It is safe to register it again."),
    "DIST_NET_VERSION": (NO, OTHER_VERSION),
    "DIST_NET_TIMEOUT": (CARE, "A proposal or a service registration may still take effect. For a "
                               "wait, it means that no event arrived."),
    "DIST_NET_NO_CONSENSUS": (CARE, "Use a node with working consensus. A proposal may be in the "
                                    "log. For balancing, wait for a majority."),
    "DIST_NET_NO_SUCH_PROGRAM": (NO, "Start that program with its name and "
                                     "`DIST_NET_ACCEPT_LOCAL`. For a service, it means that this "
                                     "program has not registered it."),
    "DIST_NET_NAME_TAKEN": (NO, "Choose another name for the program or the service."),
    "DIST_NET_DENIED": (NO, "Join the group that `/control/group` names, or see `/rights`."),
    "DIST_NET_BAD_SIGNATURE": (NO, "Do not trust the data."),
    "DIST_NET_NO_SUCH_SERVICE": (NO, "Start a replica of it."),
    "DIST_NET_REPLACED": (NO, "Give each running client a name of its own."),
    "DIST_NET_DIVERGED": (NO, "Make the service [deterministic](services.md#determinism), and "
                              "start the replica again."),
    "DIST_NET_STATE_LOST": (NO, "Start the program again. A named client then learns which of its "
                                "commands were applied."),
    "DIST_NET_BAD_SNAPSHOT": (NO, "Upgrade the replica, or let `load` read all that `save` "
                                  "writes."),
    "DIST_NET_CALLBACK_FAILED": (NO, "Fix the function. All replicas fail at the same command."),

    "DIST_NET_REASON_RING": (YES, "Wait."),
    "DIST_NET_REASON_ARENA": (YES, "Commit or abandon claims, and wait. See "
                                   "`/limits/application_arena_bytes`."),
    "DIST_NET_REASON_UNRESOLVED": (YES, "Wait until earlier messages have their outcome."),
    "DIST_NET_REASON_QUOTA_MESSAGES": (YES, "Wait. See `/limits/application_quota_percent`."),
    "DIST_NET_REASON_QUOTA_BYTES": (YES, "Wait. See `/limits/application_quota_percent`."),
    "DIST_NET_REASON_OUTCOMES": (NO, "Call `dist_net_poll_outcomes()` first."),
    "DIST_NET_REASON_QUEUE": (YES, "Wait. See `/limits/queue_messages`."),
    "DIST_NET_REASON_MESSAGE_CREDIT": (YES, "Wait. Check the receiving node's "
                                            "`/limits/window_messages`."),
    "DIST_NET_REASON_BYTE_CREDIT": (YES, "Wait. Check the receiving node's "
                                         "`/limits/window_bytes_max`."),
    "DIST_NET_REASON_FLIGHT": (YES, "Wait. Check `ringroad link show` for packet loss, and see "
                                    "`/limits/flight_frames`."),
    "DIST_NET_REASON_LOCAL": (YES, "Wait until the other program releases messages."),
    "DIST_NET_REASON_DELAY": (YES, "Wait."),
    "DIST_NET_REASON_RECEIVER": (YES, "Wait. `ringroad cluster status` names the program."),

    "DIST_NET_DELIVERED": (NO, "Nothing. Only a reply proves that the program has processed it."),
    "DIST_NET_NOT_SENT": (YES, "Send it again. The report's `error` may have the reason."),
    "DIST_NET_NO_RECEIVER": (YES, "Send it again when a program has bound the type."),
    "DIST_NET_UNKNOWN": (CARE, "Send it again only if the receiver recognizes duplicates."),

    "DIST_REGISTRY_NOT_FOUND": (NO, "To wait for the key, watch it."),
    "DIST_REGISTRY_COMPARE_FAILED": (NO, "Read the key again, and compare with its current state."),
    "DIST_REGISTRY_COMPACTED": (NO, "Read the keys again, and watch from that revision. In the "
                                    "ordered log, continue after `compacted`."),
    "DIST_REGISTRY_DENIED": (NO, "Add a rule for the user to `/rights`, and apply the "
                                 "configuration. No rule allows writes under `ringroad/cluster/`."),
    "DIST_REGISTRY_LEASE_UNKNOWN": (NO, "Get a new lease, and put its keys again."),
    "DIST_REGISTRY_SESSION_UNKNOWN": (CARE, "Read the key to see whether it was written."),
    "DIST_REGISTRY_TOO_LARGE": (NO, "Shorten the key, or split the value."),
    "DIST_REGISTRY_NO_ROOM": (NO, "`dist_registry_reason()` names the limit and who uses it."),
    "DIST_REGISTRY_BAD_REQUEST": (NO, "Correct the request."),
    "DIST_REGISTRY_UNSUPPORTED": (NO, "Upgrade all members first."),
    "DIST_REGISTRY_NO_LEADER": (YES, "If the error persists, check `ringroad cluster status`."),
    "DIST_REGISTRY_NO_QUORUM": (YES, "Wait for the other voters, or use another node."),
    "DIST_REGISTRY_LOG_FULL": (YES, "Retry after a delay."),
    "DIST_REGISTRY_TIMED_OUT": (CARE, "A compare-and-swap by revision succeeds at most once. If "
                                      "the comparison fails on a retry, read the key: the first "
                                      "call may have written it. A retried append can appear in "
                                      "the log twice."),
    "DIST_REGISTRY_NOT_MEMBER": (NO, "Use another node, or add this one: `ringroad cluster add`."),
    "DIST_REGISTRY_STOPPED": (CARE, "Use another node. `ringroad raft status` shows the cause."),
    "DIST_REGISTRY_DISCONNECTED": (CARE, "Keep the handle: the next call reconnects."),
    "DIST_REGISTRY_INVALID_ARGUMENT": (NO, "Look for a null pointer or a number out of range."),
    "DIST_REGISTRY_NO_CONSENSUS": (NO, "Use a member node. Keys and streams also work on this "
                                       "node once it can reach a member."),
    "DIST_REGISTRY_NO_MEMORY": (NO, "Free memory in the program."),
    "DIST_REGISTRY_BUSY": (YES, "Retry after a delay."),
    "DIST_REGISTRY_TRANSFERRING": (YES, "Retry after a delay."),
    "DIST_REGISTRY_DRAINING": (NO, "Use another node, or run `ringroad node undrain`."),
    "DIST_REGISTRY_NOT_VOTER": (NO, "Name a voter, or run `ringroad cluster promote` first."),
    "DIST_REGISTRY_OTHER_VERSION": (NO, OTHER_VERSION),
    "DIST_REGISTRY_OTHER_CHANGE": (YES, "Wait until that change is done."),
    "DIST_REGISTRY_LOSES_QUORUM": (NO, "Start the voters that are down first."),
    "DIST_REGISTRY_NEEDS_OTHERS": (NO, "Request the same change on more voters."),
    "DIST_REGISTRY_OTHER_MODE": (NO, "Do not use this call in this consensus mode."),
    "DIST_REGISTRY_UNKNOWN_KEY": (NO, "Start that node with its own key and a current founding "
                                      "file."),
    "DIST_REGISTRY_LOSES_STREAM": (NO, "First redeclare single-copy streams with 3 copies."),
}

RESTARTS = {"": "no", "ringroad-dataplane": "dataplane", "ringroad-control": "control",
            "ringroad-dataplane and ringroad-control": "both"}


class SourceError(Exception):
    """A source has something that this script does not know."""


def table(heads: list[str], rows: typing.Iterable[list[str]]) -> str:
    def line(cells: list[str]) -> str:
        return "| " + " | ".join(re.sub(r"([|<])", r"\\\1", cell) for cell in cells) + " |\n"

    return line(heads) + "|---" * len(heads) + "|\n" + "".join(map(line, rows))


def literal(value: object) -> str:
    return f"`{json.dumps(value)}`"


def resolve(key: Schema, root: Schema) -> Schema:
    """A key's own words replace those of the definition that it refers to."""
    return root["definitions"][key["$ref"].split("/")[-1]] | key if "$ref" in key else key


def values_of(key: Schema, root: Schema) -> str:
    """Type and range."""
    if "enum" in key:
        numbers = [value for value in key["enum"] if isinstance(value, int)]
        words = [literal(value) for value in key["enum"] if value not in numbers]
        return ", ".join(words + ([f"{min(numbers)} to {max(numbers)}"] if numbers else []))
    if key["type"] == "integer":
        return f"integer, {key['minimum']:,} to {key['maximum']:,}"
    if key["type"] == "array":
        item = values_of(resolve(key["items"], root), root)
        return f"list of {key.get('minItems', 0)} to {key['maxItems']} items: {item}"
    if key["type"] == "string" and "$ref" in key:  # a definition's examples fit only some keys
        return f"string: {key['title']}"
    if key["type"] == "string":
        like = f", like {literal(key['examples'][0])}" if "examples" in key else ""
        return f"string of up to {key['maxLength']:,} characters{like}"
    return str(key["type"])


def key_rows(pointer: str, key: Schema, parent: Schema, root: Schema) -> typing.Iterator[list[str]]:
    """The row of a key, and those of the keys inside. They inherit its x-restart and
    x-owner-only."""
    key = {name: parent[name] for name in ("x-restart", "x-owner-only") if name in parent} | key
    title = key.get("title", "")
    key = resolve(key, root)
    if key["type"] != "object":
        text = (title and f"{title[0].upper()}{title[1:]}. ") + key.get("description", "")
        text, *told = re.split(r" ?Default: (.*)\.$", text)
        default = literal(key["default"]) if "default" in key else told[0] if told else ""
        if pointer.split("/")[-1] in parent.get("required", []):
            default = "required"
        restart = RESTARTS[key["x-restart"]] + ("; owner only" if key.get("x-owner-only") else "")
        yield [f"`{pointer}`", values_of(key, root), default, restart, text.strip()]
    elif "description" in key:
        yield [f"`{pointer}`", "object", "", "", key["description"]]
    if key["type"] == "array":
        pointer, key = pointer + "/N", key | key["items"]
    for name, inner in key.get("properties", {}).items():
        yield from key_rows(f"{pointer}/{name}", inner, key, root)


def keys_page(tree: pathlib.Path) -> str:
    root = json.loads((tree / "dataplane/config/ringroad.schema.json").read_text("utf-8"))
    heads = ["key", "type and range", "default", "restart", "meaning"]
    return KEYS_OPENING + "".join(
        f"\n## `/{name}`\n\n" + table(heads, key_rows(f"/{name}", key, root, root))
        for name, key in root["properties"].items())


def constants(header: str, enumeration: str) -> typing.Iterator[tuple[str, str, str]]:
    """Name, value and comment of each constant but 0. Without a comment, the name has to do."""
    found = re.search(rf"typedef enum {{([^}}]*)}} {enumeration};", header)
    if not found:
        raise SourceError(f"no header has the enumeration {enumeration}")
    for name, value, comment in re.findall(r"^ +(DIST_\w+)(?: = ([^,\s]+))?,? *(?:/\*(.*?)\*/)?",
                                           found[1], re.M | re.S):
        if value != "0":
            words = comment.split() or name.lower().split("_")[2:]
            yield name, value, " ".join(words)


def errors_page(tree: pathlib.Path) -> str:
    found = {name: list(constants((tree / "dataplane/client" / header).read_text("utf-8"), name))
             for _, header, name, _ in ENUMERATIONS}
    names = {name for rows in found.values() for name, _, _ in rows}
    if differing := sorted(names ^ ADVICE.keys()):
        raise SourceError(f"the headers and ADVICE differ in {', '.join(differing)}; "
                          f"fix: give ADVICE in {SCRIPT} one entry for each constant")
    heads = ["constant", "value", "cause", "retry", "what to do"]
    return ERRORS_OPENING + "".join(
        f"\n## {heading}\n\n{text}\n\n" + table(
            heads, ([f"`{name}`", value, cause, *ADVICE[name]]
                    for name, value, cause in found[enumeration]))
        for heading, _, enumeration, text in ENUMERATIONS)


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="Exit codes: 0 done, 1 a page is outdated or a source is wrong, 2 wrong usage.")
    parser.add_argument("--check", action="store_true",
                        help="write nothing; fail if a page is outdated")
    parser.add_argument("--tree", type=pathlib.Path, default=TREE, metavar="DIR",
                        help="the source tree (default: the one that holds this script)")
    options = parser.parse_args()
    try:
        pages = {"configuration-keys.md": keys_page(options.tree),
                 "errors.md": errors_page(options.tree)}
    except (OSError, SourceError) as error:
        print(f"{SCRIPT}: {error}", file=sys.stderr)
        return 1
    code = 0
    for name, text in pages.items():
        path = options.tree / "tools/manual" / name
        if path.exists() and path.read_text("utf-8") == text:
            continue
        if options.check:
            print(f"tools/manual/{name} is outdated; fix: run {SCRIPT}", file=sys.stderr)
            code = 1
        else:
            path.write_text(text, "utf-8")
            print(f"wrote tools/manual/{name}")
    return code


if __name__ == "__main__":
    sys.exit(main())
