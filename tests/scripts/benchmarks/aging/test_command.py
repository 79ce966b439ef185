"""The benchmark of aging compares separate stretches, and never repeats a request."""

import asyncio
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace

import pytest
from benchmarks.aging.reads import REQUESTS, time_proofs
from benchmarks.aging.stretches import stretch_of, stretches_of
from benchmarks.growth.counting import Sample

from quarkparsec.errors import Rejected
from tests.scripts.benchmarks.small_run import results_of


def test_a_long_run_has_a_stretch_that_ends_at_a_million():
    ends = [own.stop for own in stretches_of(10**7)]
    assert ends == [120_000, *(millions * 10**6 for millions in (1, 3, 5, 7, 9, 10))]


@pytest.mark.parametrize("transactions", [2_000, 77_777, 2_000_000, 3_200_000, 3_500_000])
def test_stretches_follow_each_other_up_to_the_last_transfer(transactions):
    stretches = stretches_of(transactions)
    assert all(stretches)
    assert all(own.stop <= later.start for own, later in pairwise(stretches))
    assert stretches[-1].stop == transactions


def test_a_stretch_has_its_own_costs_and_the_worst_of_its_blocks():
    samples = [
        Sample(
            at_s, block, committed, {"slave-0": at_s / 2}, compaction_s=at_s / 8, memory_kib=kib
        )
        for block, (at_s, committed, kib) in enumerate(
            [(8, 1_000, 1_000), (11, 2_000, 125_000), (12, 5_000, 2_000)]
        )
    ]
    stretch = stretch_of(range(1_000, 5_000), samples, disk_bytes=3_000_000)
    assert (stretch.per_s, stretch.slave_us, stretch.compaction_us) == (1_000, 500, 125)
    assert (stretch.longest_gap_ms, stretch.memory_mb) == (3_000, 128)
    assert stretch.disk_mb_per_million == 600


def test_a_refused_proof_is_a_result():
    async def call(_method, _token, _slots, block):
        if int(block, 16) < 200:
            raise Rejected("pruned")

    samples = [Sample(second, second, second, {}) for second in range(301)]
    proofs = asyncio.run(time_proofs(SimpleNamespace(call=call), bytes(20), samples))
    found = [(own.blocks_back, own.error) for own in proofs]
    assert found == [(0, None), (10, None), (60, None), (180, "pruned")]


@pytest.mark.processes
def test_a_small_run_measures_every_stretch_request_and_proof(tmp_path: Path, monkeypatch):
    async def noting_fees(client, token, samples):
        for number in 1, samples[-1].block:
            block = await client.call("eth_getBlockByNumber", hex(number), False)
            base_fees.add(block["baseFeePerGas"])
        return await time_proofs(client, token, samples)

    base_fees = set()
    monkeypatch.setattr("benchmarks.aging.command.time_proofs", noting_fees)
    saved = results_of("aging --transactions 2000", tmp_path)
    assert [own["last"] for own in saved["stretches"]] == [120, 1_000, 2_000]
    assert saved["progress"][-1]["last"] == 2_000
    assert all(own["compaction_us"] is not None for own in saved["stretches"])
    assert [list(costs) for costs in saved["reads_us"].values()] == [list(REQUESTS)] * 2
    assert {own["error"] for own in saved["proofs"]} == {None}
    assert saved["wallets"]["per_s"] > 0
    assert all(saved["disk_bytes"].values())
    assert len(saved["tables"]) == 5
    assert len(base_fees) == 1, "a fee that moves would stall a long run"
