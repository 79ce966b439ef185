"""Rubbish costs a source its turn. A lie of the producer stops the follower, and is proved to another node."""

import base64
import itertools
import json
import time
import zlib
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest
import requests

from cluster.configuration.genesis_file import load_genesis
from cluster.network.keys import DEVNET_KEY
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.commitments import root_state_root
from quarkparsec.chain.signed import BlockSignature
from quarkparsec.network.block_range import BlockRange
from tests.patience import wait_for
from tests.system.followers.clusters import (
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    log_of,
    network_of,
    pay_at,
    succeeds,
)
from tests.system.followers.sources import changing, source
from tests.system.processes.operator import Operator

pytestmark = pytest.mark.processes

MEMORY_MAX = 400 * 2**20


@pytest.fixture(scope="module")
def producer(tmp_path_factory):
    folder = tmp_path_factory.mktemp("lies")
    with cluster_in(folder, "producer", *devnet_with(folder)) as running:
        pay_at(running, 4)
        yield running


def with_batch(result, packed):
    return result | {"size": hex(len(packed)), "batch": base64.b64encode(packed).decode()}


def offering(producer, packed, **fields):
    return changing(producer.url, qp_getSignedBlocks=lambda it, _: with_batch(it, packed) | fields)


def trickle(_):
    for _ in range(600):
        time.sleep(0.1)
        yield b" "


def peak_memory(pid):
    (line,) = (
        each for each in Path(f"/proc/{pid}/status").read_text().splitlines() if "VmHWM" in each
    )
    return int(line.split()[1]) * 1024


def test_huge_endless_and_malformed_answers_cost_little_and_the_honest_source_is_used(
    producer, tmp_path
):
    deflater = zlib.compressobj()
    bomb = b"".join(deflater.compress(bytes(2**20)) for _ in range(600)) + deflater.flush()
    hostile = {
        "has more than 8,388,608 bytes": lambda _: itertools.repeat(bytes(2**16), 2**14),
        "doesn't answer in time": trickle,
        "malformed": lambda _: [b'{"result":' + b"[" * 10**6],
        "cut off, or has more than|weren't asked for": offering(producer, bomb),
        "offers a batch of more than": offering(producer, b"x", size=hex(2**50)),
        "another chain": offering(producer, b"", genesisHash="0x00"),
    }
    with ExitStack() as running:
        urls = [producer.url, *(running.enter_context(source(each)) for each in hostile.values())]
        flags = [each for url in urls for each in ("--follow", url)]
        follower = running.enter_context(
            cluster_in(tmp_path, "follower", *devnet_with(tmp_path), *flags)
        )

        def has_named_all():
            said = [each["trouble"] or "" for each in network_of(follower)["sources"][1:]]
            return all(
                any(part in it for part in words.split("|"))
                for words, it in zip(hostile, said, strict=True)
            )

        wait_for(has_named_all, "a hostile source isn't refused by name")
        pay_at(follower)
        catch_up(follower, producer)
        assert peak_memory(follower.pid("master-0")) < MEMORY_MAX
        assert not network_of(follower)["evidence"]


def minting(genesis, number):
    """Changes `qp_getSignedBlocks` so that the batch ends with a block that has more money, signed by the
    producer."""

    def change(result, _):
        if not result["batch"]:
            return result
        batch = BlockRange.unpack(base64.b64decode(result["batch"]))
        blocks = [block for block in map(RootBlock.decode, batch.roots) if block.number <= number]
        if not blocks or blocks[-1].number < number:
            return result
        last = replace(blocks[-1], supply=blocks[-1].supply + 10**18)
        root = root_state_root(
            last.summaries, last.fees_pending, last.supply, last.rules, last.upcoming
        )
        blocks[-1] = last = replace(last, header=replace(last.header, state_root=root))
        signature = BlockSignature.make(genesis, last, DEVNET_KEY).encode()
        forged = BlockRange(
            [each.encode() for each in blocks], batch.bodies[: len(blocks)], signature
        )
        return with_batch(result, forged.pack())

    return change


def test_an_invalid_block_stops_the_follower_and_is_proved_to_another_node(producer, tmp_path):
    lie = minting(load_genesis(producer.data_dir / "genesis.json"), 3)
    with (
        source(changing(producer.url, qp_getSignedBlocks=lie)) as url,
        cluster_in(tmp_path, "follower", *devnet_with(tmp_path), "--follow", url) as follower,
    ):
        wait_for(lambda: network_of(follower)["evidence"], "the lie isn't noticed")
        wait_for(
            lambda: "signed an invalid block 3" in log_of(follower), "the console says nothing"
        )
        health = requests.get(f"{follower.url}/health", timeout=60)
        assert (health.status_code, "invalid block 3" in health.text) == (503, True)
        code, said = Operator(follower).run_script("status")
        assert code != 0
        assert "invalid block 3" in " ".join(said.split())
        follower.kill("master-0")
        wait_for(lambda: network_of(follower)["evidence"], "a restart forgets the lie")
        assert head_of(follower) == 2
    file = follower.data_dir / "evidence" / "block-3.json"
    assert "supply" in succeeds(producer, "verify", str(file))
    honest = producer.rpc("qp_getSignedBlocks", 3, 1)["batch"]
    file.write_text(json.dumps(json.loads(file.read_text()) | {"batch": honest}))
    code, said = Operator(producer).run_script("verify", str(file))
    assert (code, "block 3 is valid" in " ".join(said.split())) == (1, True), said


def test_a_second_history_stops_the_follower_and_the_signing_of_its_producer(producer, tmp_path):
    with cluster_in(tmp_path, "twin", *devnet_with(tmp_path)) as twin:
        pay_at(twin, value=2)
        with follower_of(twin, tmp_path, name="deceived") as deceived:
            catch_up(deceived, twin)
        with (
            follower_of(producer, tmp_path) as follower,
            cluster_in(tmp_path, "deceived", "--follow", follower.url) as deceived,
        ):
            wait_for(lambda: network_of(deceived)["evidence"], "the second history isn't noticed")
        with cluster_in(tmp_path, "follower", "--follow", twin.url):
            wait_for(lambda: "signs nothing" in (network_of(twin)["trouble"] or ""), "it signs on")
    (file,) = (deceived.data_dir / "evidence").iterdir()
    assert "has signed two blocks" in succeeds(producer, "verify", str(file))
