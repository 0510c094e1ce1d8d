"""A Python program that follows the manual of 0.5.0. It must pass unchanged with every later
release. It needs nodes 1 and 2 of a new cluster."""
import asyncio
import queue

import ringroad

TIMEOUT = 60


def raises(error, function, *arguments, **options):
    try:
        function(*arguments, **options)
    except error:
        return True
    return False


def use_messages():
    with ringroad.Node(1) as first, ringroad.Node(2) as second:
        second.bind(1000)
        for payload in (b"", b"hello", bytes(range(256)) * 200):
            first.send(2, 1000, payload, token=7, timeout=TIMEOUT)
            message = second.receive(TIMEOUT)
            assert (message.sender, message.type, bytes(message.payload)) == (1, 1000, payload)
            assert first.outcomes(TIMEOUT) == [(7, 2, "DELIVERED")]
        assert first.id == 1 and first.peers == {2: True}


def use_keys(keys):
    revision = keys.put("py/color", "red", timeout=TIMEOUT)
    assert not keys.swap("py/color", "blue", expected="green", timeout=TIMEOUT)
    assert keys.swap("py/color", "green", revision=revision, timeout=TIMEOUT)
    lease = keys.lease(TIMEOUT, hold=True, timeout=TIMEOUT)
    keys.put_nowait("py/leased", "yes", lease=lease, timeout=TIMEOUT).result()
    assert [(item.key, item.value, item.version) for item in keys.items("py/", timeout=TIMEOUT)
            ] == [(b"py/color", b"green", 2), (b"py/leased", b"yes", 1)]
    changes = keys.watch("py/", prefix=True, revision=revision, timeout=TIMEOUT)
    assert [next(changes).item.value for _ in range(3)] == [b"red", b"green", b"yes"]
    lease.revoke(TIMEOUT)
    assert keys.get("py/leased", timeout=TIMEOUT) is None
    position = keys.append(b"entry", timeout=TIMEOUT)
    assert keys.read_log(position, timeout=TIMEOUT) == [(position, b"entry")]


def use_calls(alice, bob):
    @bob.serve("shout", workers=4, timeout=TIMEOUT)
    def shout(request):
        if not request.data:
            raise ringroad.Failed("empty")
        return request.data.upper()

    assert alice.presence("shout", TIMEOUT).next(TIMEOUT) == ("bob", 2, True)
    assert alice.agents(TIMEOUT)["bob"] == ("bob", 2, ["shout"])
    assert alice.call("shout", "hello", TIMEOUT) == b"HELLO"
    assert b"".join(alice.call_parts("shout", "x" * 200_000, TIMEOUT)) == b"X" * 200_000
    assert raises(ringroad.Failed, alice.call, "shout", "", TIMEOUT)
    assert raises(ringroad.NoReceiver, alice.call, "nobody", "", TIMEOUT)


def use_jobs(alice, bob):
    @bob.serve("mail", timeout=TIMEOUT)
    def send(request):
        if request.attempt == 1:
            raise ringroad.Retry("rate limit", after=0.05)
        if b"@" not in request.data:
            raise ringroad.Reject("no address")
        return "sent"

    ended = alice.map("mail", ["ann@example.org", "ben"], deadline=TIMEOUT)
    assert {done.data: (done.result, done.error) for done in ended} == {
        b"ann@example.org": (b"sent", None), b"ben": (None, "no address")}
    with alice.dead_letters("mail", timeout=TIMEOUT) as letters:
        letter = letters.next(TIMEOUT)
    assert (letter.data, letter.last_error) == (b"ben", "no address")

    job = alice.submit("mail", "cy@example.org", delay=3600, timeout=TIMEOUT)
    assert alice.inspect("mail", job, TIMEOUT).state == "delayed"
    assert alice.cancel("mail", job, TIMEOUT)
    assert alice.result("mail", job, TIMEOUT).state == "cancelled"

    alice.declare("queue", "mail", attempts=9, rate=100, timeout=TIMEOUT)
    alice.pause("mail", TIMEOUT)
    job, again = (alice.submit("mail", "di@example.org", key="di", timeout=TIMEOUT)
                  for _ in range(2))
    assert job == again and again.is_duplicate and not job.is_duplicate
    info = alice.streams("queue", TIMEOUT)["mail"]
    assert (info.attempts, info.rate, info.paused, info.waiting) == (9, 100, True, 1)
    alice.resume("mail", TIMEOUT)
    result = alice.result("mail", job, TIMEOUT)
    assert (result.state, result.result, result.worker) == ("done", b"sent", "bob")


def use_topics(alice, bob):
    news, billed = alice.topic("news", keep="1 MiB", timeout=TIMEOUT), queue.Queue()
    assert news.publish("one", "two", timeout=TIMEOUT) == 1
    assert raises(ringroad.NotLast, news.publish_if_last, 1, "late", TIMEOUT)
    with bob.follow("news", since="beginning", name="reader", timeout=TIMEOUT) as events:
        event = events.next(TIMEOUT)
    assert (event.position, event.data, event.sender, event.missed) == (1, b"one", "alice", 0)
    with bob.follow("news", since=2, history=event.history, timeout=TIMEOUT) as events:
        assert events.next(TIMEOUT).data == b"two"
    bob.consume("news", "billing", since="beginning", timeout=TIMEOUT)(
        lambda event: billed.put(event.data))
    assert [billed.get(timeout=TIMEOUT) for _ in range(2)] == [b"one", b"two"]
    with alice.follow("live.>", timeout=TIMEOUT) as events:
        assert alice.publish("live.now", "hello", timeout=TIMEOUT) == 0
        assert events.next(TIMEOUT).data == b"hello"


def use_inboxes_and_leaders(alice, bob):
    alice.send("bob", "hello", TIMEOUT)
    with bob.inbox() as messages:
        message = messages.next(TIMEOUT)
    assert (message.data, message.sender) == (b"hello", "alice")
    with alice.lead("boss", TIMEOUT) as first:
        first.put("boss", "alice", TIMEOUT)
        assert not first.lost
    with bob.lead("boss", TIMEOUT) as second:
        assert second.number > first.number
    assert bob.keys.get("boss", timeout=TIMEOUT).value == b"alice"


async def use_asyncio():
    async with ringroad.AsyncAgent("carol", 1, lease=TIMEOUT, timeout=TIMEOUT) as carol:
        replies = await asyncio.gather(*(carol.call("shout", word, TIMEOUT) for word in "ab"))
        assert replies == [b"A", b"B"]
        job = await carol.submit("shout", "job", timeout=TIMEOUT)
        assert (await carol.result("shout", job, TIMEOUT)).result == b"JOB"


def main():
    use_messages()
    with ringroad.Registry(1) as keys:
        use_keys(keys)
    with ringroad.Agent("alice", 1, lease=TIMEOUT, timeout=TIMEOUT) as alice:
        with ringroad.Agent("bob", 2, lease=TIMEOUT, timeout=TIMEOUT) as bob:
            for use in (use_calls, use_jobs, use_topics, use_inboxes_and_leaders):
                use(alice, bob)
            asyncio.run(use_asyncio())


if __name__ == "__main__":
    main()
