"""The process of a development chain, without its gateway."""

import asyncio
import shutil
from contextlib import closing
from types import SimpleNamespace

import pytest

from cluster.bus.identity import load_identity
from cluster.development import service as service_module
from cluster.development.disks import FolderDisks
from cluster.development.service import ChainService
from cluster.local.directory.layout import DataDirectory
from cluster.slave.journal_file import JOURNAL_FILE
from quarkparsec.chain.rules import RuleChange
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Corrupt
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, Recipient, ShardId, ShardKey
from quarkparsec.wire.development import (
    AccountChange,
    ChangeAccount,
    Drop,
    Mine,
    Rewind,
    TakeSnapshot,
)
from quarkparsec.wire.operations import ChangeRules
from quarkparsec.wire.queries import Admit, Submission
from tests.cluster.devnet import ORDINARY
from tests.cluster.one_loop import ALICE, BOB, transfer
from tests.cluster.steady_loop import run_steadily

CHANGE = ChangeAccount(AccountChange(Recipient(bytes(20)), ShardKey(0), balance=b"\1"))


def new_chain(folder, **options):
    directory = DataDirectory(folder)
    directory.prepare(ORDINARY._replace(dev=True, shards=1, slaves=1, **options))
    return load_identity(directory.config)


def apply(identity, *orders):
    """Open the chain, carry out orders, and close it. Returns the latest block's number."""

    async def work():
        with (
            closing(FolderDisks(identity.folder, "master-0")) as disks,
            closing(ChainService(identity, disks, print)) as host,
        ):
            for order in orders:
                await host.ask("master-0", order)
            return RootStore(disks.root).head_number()

    return run_steadily(work())


def test_only_blocks_wait_for_the_minimum_time_between_them(tmp_path, monkeypatch):
    slept_s = []

    async def sleep(seconds):
        slept_s.append(seconds)

    clock = SimpleNamespace(monotonic=lambda: sum(slept_s), time_ns=lambda: 0)
    monkeypatch.setattr(service_module, "time", clock)
    monkeypatch.setattr(asyncio, "sleep", sleep)
    identity = new_chain(tmp_path, min_epoch_ms=2_000)
    assert apply(identity, Mine(1, 1), CHANGE, Mine(1, 1), Mine(1, 1), CHANGE) == 3
    assert slept_s == [2, 2]


@pytest.mark.parametrize(("min_base_fee", "blocks"), [(25 * 10**9, 2), (7, 1)])
def test_a_base_fee_that_a_change_raises_gets_a_block_at_once(tmp_path, min_base_fee, blocks):
    change = RuleChange(Epoch(0), min_base_fee=min_base_fee)
    assert apply(new_chain(tmp_path), ChangeRules(change.encode(), False)) == blocks


def test_a_shard_that_has_lost_writes_takes_the_chain_back_with_a_warning(tmp_path, caplog):
    identity, shard = new_chain(tmp_path / "data"), tmp_path / "data" / "slave-0" / "shard-0000"
    apply(identity, CHANGE, Mine(1, 1))
    shutil.copytree(shard, tmp_path / "earlier")
    assert apply(identity, CHANGE, Mine(2, 1)) == 3
    shutil.rmtree(shard)
    with pytest.raises(Corrupt, match="is missing"):
        apply(identity)
    shutil.move(tmp_path / "earlier", shard)
    assert apply(identity) == 1
    assert "is rewound from block 3 to 1" in caplog.text


def test_waiting_transactions_outlive_a_restart_but_not_a_revert_or_a_drop(tmp_path):
    identity, journal = new_chain(tmp_path), tmp_path / JOURNAL_FILE
    kept, dropped, reverted = (transfer(ALICE, BOB, nonce) for nonce in (1, 2, 3))

    def admit(raw):
        return Admit(1, [Submission(ShardId(0), raw, recipient_of(ALICE), 0, False)])

    def killed_after(order):
        """Open the chain, and leave the journal as it is after an order. Returns what was waiting before."""
        with (
            closing(FolderDisks(tmp_path, "master-0")) as disks,
            closing(ChainService(identity, disks, print)) as host,
        ):
            before = [each.raw for each in host._chain.waiting()]
            host.answer("master-0", order)
            left = journal.read_bytes()
        journal.write_bytes(left)
        return before

    async def work():
        orders = Rewind(1), Drop(ShardId(0), keccak(dropped)), CHANGE
        return [killed_after(each) for each in orders]

    apply(identity, admit(kept), admit(dropped), TakeSnapshot(), admit(reverted))
    assert run_steadily(work()) == [[kept, dropped, reverted], [kept, dropped], [kept]]


def test_what_a_revert_has_put_back_is_saved_at_once(tmp_path):
    identity, raw = new_chain(tmp_path), transfer(ALICE, BOB, 1)
    admit = Admit(1, [Submission(ShardId(0), raw, recipient_of(ALICE), 0, False)])

    async def work():
        with (
            closing(FolderDisks(tmp_path, "master-0")) as disks,
            closing(ChainService(identity, disks, print)) as host,
        ):
            for order in (admit, TakeSnapshot(), Drop(ShardId(0), keccak(raw)), Rewind(1)):
                host.answer("master-0", order)
            assert raw in (tmp_path / JOURNAL_FILE).read_bytes()

    run_steadily(work())
