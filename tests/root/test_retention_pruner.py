"""A pruned root chain keeps what kept blocks, the directory and the rules need, and stops growing."""

import pytest

from quarkparsec.root import retention
from quarkparsec.root import store as rows
from quarkparsec.root.log_replayer import LogReplayer, chain_after
from quarkparsec.root.retention import RootPruner
from quarkparsec.root.store import RootStore, kept_batch
from tests.root.idle_chain import IdleChain, prune

CHANGES = [(10, {"senders": frozenset({bytes(20)})})]
WINDOW = 25


@pytest.fixture(autouse=True)
def few_hashes(monkeypatch):
    for module in (retention, rows):
        monkeypatch.setattr(module, "HISTORY_WINDOW", WINDOW)


def test_only_landmarks_and_the_last_hashes_are_left():
    made, sizes = IdleChain(0, CHANGES), []
    pruning = RootPruner(made.store)
    for number in range(1, 201):
        made.add(made.following())
        made.store.write(kept_batch(max(0, number - 39)), sync=False)
        prune(made.store, pruning)
        sizes.append(len(list(made.store.scan(b"", b"\xff"))))
    left = [each.number for each in made.blocks if made.chain.block(each.number) == each]
    assert left == [0, 1, 9, 10, *range(160, 201)]
    assert [
        each.number for each in made.blocks if made.chain.epoch_of(each.hash) is not None
    ] == left
    assert made.chain.hashes_seen_after(160) == [
        each.hash for each in made.blocks[160 - WINDOW : 161]
    ]
    assert [made.chain.last_kept(each).number for each in (0, 8, 9, 159, 160)] == [
        0,
        1,
        9,
        10,
        160,
    ]
    assert len(set(sizes[100:])) == 1


@pytest.mark.slow
@pytest.mark.parametrize("has_deleted", [False, True])
@pytest.mark.parametrize("known", [0, 5, 70])
def test_a_standby_copies_a_pruned_chain_in_parts(known, has_deleted):
    made, standby = IdleChain(100, CHANGES), IdleChain(known, CHANGES)
    made.store.write(kept_batch(61), sync=False)
    if has_deleted:
        prune(made.store, RootPruner(made.store))
    replayer = LogReplayer(made.genesis, "standby", standby.store, None, is_first=False)
    while replayer.take(chain_after(made.store, replayer.epoch, 500)):
        pass
    chain = RootStore(standby.store)
    assert [chain.block(number) for number in range(60, 101)] == made.blocks[60:]
    assert (chain.first_kept(), chain.hashes_seen_after(60)) == (
        61,
        made.chain.hashes_seen_after(60),
    )
