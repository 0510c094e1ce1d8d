"""Agents, messages, a registry, services and balancing for the programs of a Ringroad cluster.

agent.py        a program with a name: calls, jobs, topics, inboxes, leaders and presence
async_agent.py  the same for asyncio
sources.py      what an agent reads: events, letters, parts of replies, results and presence
serving.py      the threads that answer an agent's calls and jobs
stopping.py     an orderly stop at SIGTERM
node.py         the attachment to a node: send, broadcast, receive, request and reply, asyncio
arrivals.py     what comes from there: messages, replies and outcomes
registry.py     keys and values that the cluster agrees on, with leases and watches
balancing.py    chooses a node for a piece of work
services.py     which services run in the cluster, and where
errors.py       the exceptions
library.py      libringroad by ctypes, for the others
"""
from ringroad.agent import Agent, AgentInfo, JobInfo, StreamInfo, Term, Topic
from ringroad.async_agent import AsyncAgent
from ringroad.errors import (AgentError, Closed, Denied, Disconnected, Failed, Full, HistoryLost,
                             InvalidArgument, Lost, NameTaken, NoReceiver, NotConnected, NotFound,
                             NotLast, Pass, RegistryError, Reject, Retry, RingroadError, TimedOut,
                             TooLarge, Unavailable, Undelivered, Unsupported, WouldBlock)
from ringroad.node import HIGH, LOW, NORMAL, Claim, Message, Node, Outcome
from ringroad.registry import Event, Item, Lease, Registry, Write
from ringroad.serving import Request, Service
from ringroad.sources import Change, DeadLetter, Done, Entry, Source

__all__ = ["HIGH", "LOW", "NORMAL", "Agent", "AgentError", "AgentInfo", "AsyncAgent", "Change",
           "Claim", "Closed", "DeadLetter", "Denied", "Disconnected", "Done", "Entry", "Event",
           "Failed", "Full", "HistoryLost", "InvalidArgument", "Item", "JobInfo", "Lease", "Lost",
           "Message", "NameTaken", "NoReceiver", "Node", "NotConnected", "NotFound", "NotLast",
           "Outcome", "Pass", "Registry", "RegistryError", "Reject", "Request", "Retry",
           "RingroadError", "Service", "Source", "StreamInfo", "Term", "TimedOut", "TooLarge",
           "Topic", "Unavailable", "Undelivered", "Unsupported", "WouldBlock", "Write"]
