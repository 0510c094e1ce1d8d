"""Agents, messages, a registry, services and balancing for the programs of a Ringroad cluster.

agent.py        a program with a name: calls, jobs, topics, inboxes, leaders and presence
queues.py       its methods for jobs
keys.py         its registry
async_agent.py  the same for asyncio; async_keys.py for the registry
infos.py        what it reports of agents, streams and jobs
sources.py      what it reads: events, letters and presence; also calls.py and results.py
writes.py       what it writes: events, jobs and letters
serving.py      the threads that answer its calls and jobs; dispatcher.py for tasks
deliveries.py   a handler's request, and the answer to it
waiters.py      how a thread or a task waits for the library
stopping.py     an orderly stop at SIGTERM
node.py         the attachment to a node: send, broadcast, receive, request and reply, asyncio
arrivals.py     what comes from there: messages, replies and outcomes
registry.py     keys and values that the cluster agrees on, with leases and watches
balancing.py    chooses a node for a piece of work
services.py     which services run in the cluster, and where
service_client.py  submits commands to a replicated service
errors.py       the exceptions
library.py      libringroad by ctypes, for the others
"""
from ringroad.agent import Agent, AgentInfo, JobInfo, StreamInfo, Term, Topic
from ringroad.async_agent import AsyncAgent
from ringroad.deliveries import Request
from ringroad.errors import (AgentError, Closed, Denied, Disconnected, Expired, Failed, Full,
                             HistoryLost, InvalidArgument, Lost, NameTaken, NoReceiver,
                             NotConnected, NotFound, NotLast, Pass, Postpone, RegistryError, Reject,
                             Retry, RingroadError, TimedOut, TooLarge, Unavailable, Undelivered,
                             Unsupported, WouldBlock)
from ringroad.node import HIGH, LOW, NORMAL, Claim, Message, Node, Outcome
from ringroad.registry import Event, Item, Lease, Registry, Write
from ringroad.results import JobResult
from ringroad.service_client import Reply, ServiceClient
from ringroad.serving import Service
from ringroad.sources import Change, DeadLetter, Done, Entry, Source
from ringroad.writes import Written

__all__ = ["HIGH", "LOW", "NORMAL", "Agent", "AgentError", "AgentInfo", "AsyncAgent", "Change",
           "Claim", "Closed", "DeadLetter", "Denied", "Disconnected", "Done", "Entry", "Event",
           "Expired", "Failed", "Full", "HistoryLost", "InvalidArgument", "Item", "JobInfo",
           "JobResult", "Lease", "Lost", "Message", "NameTaken", "NoReceiver", "Node",
           "NotConnected", "NotFound", "NotLast", "Outcome", "Pass", "Postpone", "Registry",
           "RegistryError", "Reject", "Reply", "Request", "Retry", "RingroadError", "Service",
           "ServiceClient", "Source", "StreamInfo", "Term", "TimedOut", "TooLarge", "Topic",
           "Unavailable", "Undelivered", "Unsupported", "WouldBlock", "Write", "Written"]
