#!/usr/bin/env python3
"""What OpenSSL 3.5 gives, in real nodes: its FIPS provider, set up as the manual says, and ML-KEM.

Where OpenSSL is older, the nodes refuse to require either.
"""
import json
import os
import re
import sys

from guarded import CLUSTER, Guarded, assert_all_arrived, harness, programs, wait

MODULE = "/usr/lib/x86_64-linux-gnu/ossl-modules/fips.so"
SUITE = "aes-256-gcm-random-nonce"


def has_ml_kem(scene: harness.Scene) -> bool:
    return "ML-KEM-768" in scene.run("openssl", "list", "-kem-algorithms").text()


def use_provider(scene: harness.Scene) -> None:
    """For all programs of the scene from now on. The default provider is not even loaded."""
    if not os.path.exists(MODULE):
        raise harness.Skip("no FIPS provider: Debian 13 has the package openssl-provider-fips")
    made = scene.run("openssl", "fipsinstall", "-module", MODULE, "-out", scene.path("module.cnf"))
    assert made.code == 0, made.tail()
    with open(f"{harness.TREE}/tools/manual/security.md", encoding="utf-8") as page:
        text = re.findall(r"```ini\n(.*?)```", page.read(), re.S)[0]
    with open(scene.path("fips.cnf"), "w", encoding="utf-8") as file:
        file.write(text.replace("/etc/ssl/fipsmodule.cnf", scene.path("module.cnf")))
    scene.environment["OPENSSL_CONF"] = scene.path("fips.cnf")


def check_links(nodes: Guarded, cipher: str, group: str | None) -> None:
    def are_named() -> bool:
        links = nodes.cli("link", "show", "--node", 1, "-j", code=None).json()["links"]
        return all(link["cipher"] == cipher and group in (None, link["group"]) for link in links)

    wait(are_named, 30, f"links with {cipher} by {group}", nodes.controls[1])
    nodes.sink(2)
    for size in ("200", "20000"):
        traffic = nodes.scene.generator("run", "--node", nodes.configs[1], "--to", 2, "--size",
                                        size, "--rate", "1k", "--verify", "full", "--json",
                                        "--duration", "300ms")
        assert traffic.finish() == 0, traffic.tail()
        assert_all_arrived(traffic)


def test_frames_carry_random_nonces_also_without_fips(scene: harness.Scene) -> None:
    check_links(Guarded(scene, suite=SUITE), SUITE, None)


def test_the_provider_alone_makes_certificates_keys_and_nonces(scene: harness.Scene) -> None:
    use_provider(scene)
    cli = scene.program(programs.CLI)
    for words in (["create", "--cluster", CLUSTER, "--nodes", "1-2"], ["renew"]):
        done = scene.run(cli, "cert", *words, "--fips", scene.path("tls"))
        assert done.code == 0, done.tail()
    done = scene.run(cli, "cert", "revoke", "--fips", "--ca", scene.path("tls/ca"))
    assert done.code == 0, done.tail()
    nodes = Guarded(scene, fips=True, suite=SUITE, post_quantum="required")
    check_links(nodes, SUITE, "SecP256r1MLKEM768")
    with open(f"/proc/{nodes.dataplanes[1].child.pid}/maps", encoding="utf-8") as maps:
        assert MODULE in maps.read()
    assert "nonces are counted" not in nodes.dataplanes[1].text()


def test_the_unit_tests_hold_with_the_real_provider(scene: harness.Scene) -> None:
    use_provider(scene)
    tests = scene.program("tests/unit/control_tls_test")
    if not os.path.exists(tests):
        raise harness.Skip("the unit tests are not built")
    done = scene.run(tests, "--gtest_filter=Fips.*")
    assert done.code == 0 and "SKIPPED" not in done.text(), done.tail()


def test_a_node_with_fips_says_when_its_nonces_are_counted(scene: harness.Scene) -> None:
    use_provider(scene)
    nodes = Guarded(scene, fips=True)
    nodes.dataplanes[1].wait_for("nonces are counted outside the FIPS provider")
    check_links(nodes, "aes-256-gcm", None)


def test_no_certificate_is_made_without_the_provider(scene: harness.Scene) -> None:
    refused = scene.run(scene.program(programs.CLI), "cert", "create", "--fips", "--nodes", "1",
                        scene.path("tls"), prefix=["env", f"OPENSSL_MODULES={scene.path('none')}"])
    assert refused.code != 0 and "--fips: OpenSSL has no FIPS" in refused.text(), refused.tail()
    assert not os.path.exists(scene.path("tls"))


def test_nodes_that_require_ml_kem_agree_by_it(scene: harness.Scene) -> None:
    if not has_ml_kem(scene):
        raise harness.Skip("this OpenSSL has no ML-KEM")
    check_links(Guarded(scene, post_quantum="required"), "aes-256-gcm", "X25519MLKEM768")


def test_a_node_without_ml_kem_does_not_come_to_require_it(scene: harness.Scene) -> None:
    if has_ml_kem(scene):
        raise harness.Skip("this OpenSSL has ML-KEM")
    nodes = Guarded(scene)
    with open(nodes.configs[1], encoding="utf-8") as file:
        document = json.load(file)
    document["security"]["tls"]["post_quantum"] = "required"
    with open(scene.path("strict.json"), "w", encoding="utf-8") as file:
        json.dump(document, file)
    for refused in (nodes.cli("config", "apply", scene.path("strict.json"), "--node", 1, code=None),
                    scene.run(scene.program(programs.CONTROL), "--config", file.name)):
        assert refused.code != 0 and "takes ML-KEM" in refused.text(), refused.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
