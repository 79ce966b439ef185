"""A development chain is killed, or loses its power, after each write of a history. It opens at one of its blocks."""

import random
from itertools import pairwise
from typing import NamedTuple

import pytest
from eth_account import Account as Wallet

from cluster.configuration.genesis_file import DEVNET
from cluster.local.directory.chosen_chain import new_chain
from quarkparsec.chain.creation import create_address
from quarkparsec.development import databases
from quarkparsec.development.chain import DevChain
from quarkparsec.development.reorg import reorganize
from quarkparsec.errors import Corrupt, InvariantBroken
from quarkparsec.jsonrpc.methods.development.signing import keys
from quarkparsec.maintenance.audit.auditor import Auditor, Databases
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.topology import SlavePlace
from quarkparsec.types import home_key
from quarkparsec.wire import development as wire
from quarkparsec.wire.queries import Submission
from tests.development.disks import Disks
from tests.runners.assembler import assemble, deploying

COUNTER = deploying(assemble("0 SLOAD 1 ADD 0 SSTORE"))
CLOCK_MS = 2 * 10**12
SENDERS = list(keys())
STRANGER = bytes(19) + b"\x21"


def submission(chain, sender, to=b"", data=b""):
    key = home_key(to or sender)
    account = chain.databases.states[home_key(sender) % chain.head.shard_count].account(sender)
    fields = {"to": to, "data": data, "nonce": account.nonce, "gas": 200_000, "gasPrice": 10**10}
    raw = Wallet.sign_transaction(fields | {"chainId": chain.genesis.chain_id}, keys()[sender])
    return Submission(0, bytes(raw.raw_transaction), sender, key, True)


def send(chain, sender, to=b"", data=b""):
    chain.admit(CLOCK_MS, submission(chain, sender, to, data))


def steps(chain):
    """Pauses after each answer."""
    counter = create_address(SENDERS[0], 0)
    yield send(chain, SENDERS[0], data=COUNTER)
    yield send(chain, SENDERS[1], counter)
    yield (snapshot := chain.apply(CLOCK_MS, wire.TakeSnapshot()))
    change = wire.AccountChange(STRANGER, home_key(STRANGER), balance=b"\x07")
    yield chain.apply(CLOCK_MS, wire.ChangeAccount(change))
    yield send(chain, SENDERS[2], counter)
    yield chain.apply(CLOCK_MS, wire.Rewind(snapshot))
    yield send(chain, SENDERS[3], counter)
    yield chain.apply(CLOCK_MS, wire.ChangeAccount(change))
    yield chain.apply(CLOCK_MS, wire.Mine(1_000, 1))
    yield reorganize(chain, CLOCK_MS, wire.Reorg(2, keeps_height=False))  # into the gap
    yield send(chain, SENDERS[4], counter)
    yield send(chain, SENDERS[4], counter)
    new = (wire.NewTransaction(1, submission(chain, SENDERS[6], counter)),)
    yield reorganize(chain, CLOCK_MS, wire.Reorg(2, keeps_height=True, transactions=new))
    yield chain.split(4)
    yield send(chain, SENDERS[4], counter)


class History(NamedTuple):
    genesis: object
    writes: list
    answers: list
    """How many writes there were at each answer, the head, and the lowest head since the answer before."""
    blocks: set


@pytest.fixture(scope="module")
def history():
    _, genesis = new_chain(DEVNET, 2, dev=True, track=untracked)
    disks = Disks()
    open_root_chain(disks.root, genesis, (SlavePlace("slave-0", "127.0.0.1", 1),))
    chain = DevChain(genesis, disks, disks)
    chain.databases.sync()
    answers, blocks, returns = [(len(disks.writes), chain.head, 0)], {chain.head.hash}, []
    disks.on_rollback = lambda head, _: returns.append(head.number)
    disks.committed = lambda sealed: blocks.add(sealed.root.hash)
    for _ in steps(chain):
        lowest = returns.pop() if returns else answers[-1][1].number
        answers.append((len(disks.writes), chain.head, lowest))
    return History(genesis, disks.writes, answers, blocks)


def reopened(history, writes):
    """The head after a start. The chain must go on, and pass the audit."""
    disks = Disks(writes)
    chain = DevChain(history.genesis, disks, disks)
    head = chain.head
    assert head.hash in history.blocks
    chain.finish_garbage_collection()
    send(chain, SENDERS[5], create_address(SENDERS[0], 0))
    assert chain.head.header.gas_used
    shards = {shard: {"slave-0": each} for shard, each in enumerate(chain.databases.stores)}
    copies = Databases(history.genesis, disks.root, shards, (), True, lambda _: MemoryStore())
    auditor = Auditor(copies, untracked)
    auditor.check(0, chain.head.number, replay=True)
    assert auditor.findings.noted == []
    return head


def kill_after_each_write(history):
    for (begun, _, _), (done, after, lowest) in pairwise(history.answers):
        for count in range(begun + 1, done + 1):
            head = reopened(history, history.writes[:count])
            assert head.number >= lowest
            assert count < done or head == after


@pytest.mark.slow
def test_a_kill_keeps_everything_that_was_answered(history):
    kill_after_each_write(history)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(20))
def test_a_power_cut_leaves_a_whole_chain(history, seed):
    chance = random.Random(seed)
    writes = history.writes[: chance.randint(history.answers[0][0], len(history.writes))]
    kept = []
    for place in dict.fromkeys(each.place for each in writes):
        own = [each for each in writes if each.place == place]
        synced = max(index for index, each in enumerate(own) if each.is_synced)
        kept += own[: chance.randint(synced + 1, len(own))]
    reopened(history, kept)


def test_shards_that_stay_ahead_of_the_root_chain_are_noticed(history, monkeypatch):
    monkeypatch.setattr(databases, "_rewind", lambda *_: None)
    with pytest.raises((AssertionError, Corrupt, InvariantBroken)):
        kill_after_each_write(history)
