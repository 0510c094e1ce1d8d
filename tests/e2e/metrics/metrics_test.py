#!/usr/bin/env python3
"""The metrics server as its clients meet it: promtool's and Prometheus' own judgement of what it
says, its paths and methods, and clients that are wrong, slow, or many."""

import contextlib
import os
import random
import signal
import socket
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), HERE]
import harness  # noqa: E402  pylint: disable=wrong-import-position
import http_client  # noqa: E402  pylint: disable=wrong-import-position
from harness import Skip, wait  # noqa: E402  pylint: disable=wrong-import-position
from http_client import ask, fetch  # noqa: E402  pylint: disable=wrong-import-position
# pylint: disable-next=wrong-import-position
from prometheus import Prometheus, installed, metrics_node, metrics_program  # noqa: E402

# ---- what Prometheus thinks of it ----


def test_promtool_has_nothing_to_say_of_the_exposition(scene):
    promtool = installed("promtool")
    for options in ([], ["full"]):
        text = subprocess.run([metrics_program(scene), "print", *options], stdout=subprocess.PIPE,
                              check=True, timeout=30).stdout  # fmt: skip
        assert text.count(b"\n") > 200, text
        check = subprocess.run([promtool, "check", "metrics"], input=text, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, check=False, timeout=30)  # fmt: skip
        assert (check.returncode, check.stdout) == (0, b""), check


def test_a_prometheus_scrapes_the_figures_and_answers_queries_about_them(scene):
    _, place = metrics_node(scene)
    server = Prometheus(scene, [place])
    server.wait_for('dist_messages_total{node="1",type="sent"}', [1006])
    lines = fetch(place, "/metrics").body.decode().splitlines()
    told = sum(not line.startswith("#") for line in lines)
    # A scrape that took too long leaves nothing until the next one.
    for expression, value in (
            ('up{job="ringroad"}', 1),
            ('dist_link_round_trip_seconds_bucket{le="2.55e-07",peer="2"}', 1),
            ('histogram_quantile(1, dist_link_round_trip_seconds_bucket{peer="2"})', 1.6383e-5),
            ("scrape_samples_scraped", told)):
        server.wait_for(expression, [value])


# ---- paths and methods ----


def test_each_path_answers_what_it_is_for(scene):
    node, place = metrics_node(scene)
    figures = fetch(place, "/metrics")
    assert figures.status == 200
    assert figures.headers["content-type"] == "text/plain; version=0.0.4; charset=utf-8"
    assert b'dist_messages_total{node="1",type="sent"} 1006\n' in figures.body
    assert int(figures.headers["content-length"]) == len(figures.body)
    index = fetch(place, "/")
    assert index.status == 200 and b"/metrics" in index.body, index.body
    health = fetch(place, "/healthz")
    assert (health.status, health.body) == (200, b"ok\n")
    ready = fetch(place, "/readyz")
    assert (ready.status, ready.body) == (503, b"link to node 3 is connecting\n"), ready.body
    node.kill(signal.SIGUSR1)
    wait(lambda: fetch(place, "/readyz").status == 200, 10, "the node to be ready", node)
    node.kill(signal.SIGUSR2)
    wait(lambda: fetch(place, "/readyz").body == b"no dataplane\n", 10, "it not to be", node)
    figures = fetch(place, "/metrics").body
    assert b'dist_dataplane_attached{node="1"} 0\n' in figures
    assert b"dist_messages_total" not in figures and b"dist_link_up" not in figures


def test_there_is_nothing_beside_these_paths(scene):
    _, place = metrics_node(scene)
    for path in ("/metrics/", "/metric", "/metricss", "//metrics/x", "/index.html", "/..x",
                 "/../../../../etc/passwd", "/%2e%2e/%2e%2e/etc/passwd", "/cgi-bin/x.cgi", "/x.php",
                 "/healthz/../../etc"):  # fmt: skip
        answer = fetch(place, path)
        assert answer.status == 404 and answer.body == b"not found\n", (path, answer.body)


def test_head_is_get_without_the_body_and_other_methods_are_refused(scene):
    _, place = metrics_node(scene)
    for path in ("/metrics", "/healthz", "/readyz", "/", "/nowhere"):
        head, get = fetch(place, path, "HEAD"), fetch(place, path)
        assert head.status == get.status and head.body == b"", (path, head.body)
        assert head.headers["content-length"] == str(len(get.body)), (path, head.headers)
    for method in ("POST", "PUT", "DELETE", "OPTIONS", "PATCH", "PROPFIND", "CONNECT", "TRACE"):
        answer = fetch(place, "/metrics", method)
        known = answer.status == 405 and answer.headers["allow"] == "GET, HEAD"
        assert known or answer.status in (400, 501), (method, answer.status, answer.headers)
        assert b"dist_" not in answer.body
    answer = fetch(place, "/metrics", "POST")
    assert answer.status == 405, answer.status


def test_a_connection_is_answered_once(scene):
    _, place = metrics_node(scene)
    two = ask(place, b"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: keep-alive\r\n\r\n" * 2)
    assert two.count(b"HTTP/1.1 200") == 1 and b"Connection: close" in two, two


# ---- clients that are wrong ----


def test_garbage_is_refused_and_does_no_harm(scene):
    node, place = metrics_node(scene)
    for request in (b"\r\n\r\n", b"\0\0\0\0\r\n\r\n", b"GET\r\n\r\n", b"GET /metrics\r\n\r\n",
                    b"GET /met rics HTTP/1.1\r\n\r\n", b"GET /metrics HTTP/7.3\r\n\r\n",
                    b"GET metrics HTTP/1.1\r\n\r\n", b"get /metrics HTTP/1.1\r\n\r\n",
                    b"BREW /metrics HTTP/1.1\r\n\r\n", b"GET /\x01\x7f\xff HTTP/1.1\r\n\r\n",
                    b"GET /metrics HTTP/1.1\r\nContent-Length: x\r\n\r\n",
                    b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n"):  # fmt: skip
        answer = ask(place, request)
        assert b"HTTP/1.1 2" not in answer and b"dist_" not in answer, (request, answer[:300])
    chance = random.Random(3)
    for _ in range(300):
        request = bytearray(b"GET /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n")
        for _ in range(chance.randint(1, 8)):
            request[chance.randrange(len(request) - 4)] = chance.randrange(256)
        ask(place, bytes(request))
    assert fetch(place, "/healthz").body == b"ok\n"
    assert node.alive() and not node.err, node.tail()


def test_a_request_that_never_ends_is_cut_short(scene):
    _, place = metrics_node(scene)
    answer = ask(place, b"GET /metrics HTTP/1.1\r\nX: " + b"x" * 9000 + b"\r\n\r\n")
    assert b"dist_" not in answer and b"HTTP/1.1 2" not in answer, answer[:200]
    fits = ask(place, b"GET /healthz HTTP/1.1\r\nX: " + b"x" * 7000 + b"\r\n\r\n")
    assert fits.startswith(b"HTTP/1.1 200"), fits
    with http_client.connect(place) as client:
        said = 0
        try:
            while said < 64 << 20:
                client.sendall(b"X-Header: x\r\n" * 1000)
                said += 13_000
        except ConnectionError:
            pass
        assert said < 64 << 20, "it listens to headers without end"
    assert fetch(place, "/healthz").body == b"ok\n"


# ---- clients that are slow, or many ----


@harness.timing
def test_clients_that_are_slow_to_ask_hold_nobody_up(scene):
    _, place = metrics_node(scene)

    def seconds_held(said):
        slow = [http_client.connect(place) for _ in range(70)]
        for client in slow:
            with contextlib.suppress(ConnectionError):  # it may have made room for another one
                client.sendall(said)
        took = http_client.seconds_to_health(place)
        for client in slow:
            client.close()
        return took

    for said in (b"", b"GET /metrics HTTP/1.1\r\n",
                 b"POST / HTTP/1.1\r\nContent-Length: 99999\r\n\r\n"):  # fmt: skip
        assert seconds_held(said) < 1, said


@harness.timing
def test_clients_that_are_slow_to_take_their_answer_hold_nobody_up(scene):
    alone = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"',
             "sh"]  # fmt: skip
    if scene.run(*alone, "true").code != 0:
        raise Skip("no network namespace of our own")
    run = scene.run(*alone, sys.executable, os.path.join(HERE, "slow_readers.py"),
                    metrics_program(scene), seconds=200)  # fmt: skip
    assert run.code == 0, run.tail()


def test_a_thousand_clients_come_and_go(scene):
    node, place = metrics_node(scene)
    for _ in range(20):
        crowd = []
        for _ in range(50):
            client = socket.socket()
            client.setblocking(False)
            client.connect_ex(place)
            crowd.append(client)
        for client in crowd:
            client.close()
    wait(lambda: fetch(place, "/healthz").status == 200, 30, "an answer", node)
    descriptors = lambda: len(os.listdir(f"/proc/{node.child.pid}/fd"))  # noqa: E731
    wait(lambda: descriptors() < 20, 30, "their connections to be closed", node)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
