"""What no certificate covers in a backup is executed again, or refused; only release 0.9.0 gets a warning."""

import pytest
from msgspec.structs import replace

from cluster.commands.backups.fetching import is_overtaken
from quarkparsec.audit.backup_proof import prove_backup
from quarkparsec.errors import Rejected
from quarkparsec.root import store as rows
from quarkparsec.root.store import RootStore
from quarkparsec.state.stored import read_oldest
from tests.audit.books import books_of
from tests.simulation import world
from tests.simulation.clusters.node import address_of
from tests.simulation.faults import Faults
from tests.simulation.halves import small_pieces
from tests.simulation.scenery import genesis_of
from tests.simulation.split_work import SEED, work
from tests.simulation.theft.blocks import HONEST
from tests.simulation.theft.joining import HANDOFF, LAST, Offer
from tests.simulation.theft.master import Master

LACKS = {
    "no certificate vouches for its state": [rows.CERTIFIED_ROW],
    "what it keeps of pruned blocks": [rows.LINKED_ROW],
    f"lacks the state of block {LAST}": [],
}


def prove(lack, revision, anchor=None):
    offer = Offer(False, revision=revision)
    offer.withhold(*LACKS[lack])
    return prove_backup(
        offer.genesis,
        offer.store,
        anchor and offer.blocks[anchor].hash,
        lambda _: bool(LACKS[lack]),
    )


@pytest.mark.parametrize("lack", LACKS)
def test_an_unproved_backup_is_refused_unless_it_may_be_old_and_no_anchor_is_named(lack):
    assert lack in prove(lack, 4)[-1]
    for arguments in ((5,), (4, HANDOFF)):
        with pytest.raises(Rejected, match=lack):
            prove(lack, *arguments)


def test_an_anchor_vouches_for_a_backup_without_certificates():
    assert prove("no certificate vouches for its state", 4, LAST) == []


@pytest.mark.parametrize("is_accepted", [False, True])
def test_a_member_signs_on_an_unproved_state_only_once_it_is_certified_or_accepted(is_accepted):
    offer = Offer(False, revision=4)
    offer.withhold(rows.CERTIFIED_ROW, rows.HANDOFFS_ROW)
    offer.certify(HANDOFF, HONEST)
    member = Master(offer.genesis, offer.store, member="M0")
    assert "no certificate vouches" in member.role.attester.obstacle(address_of("M0"))
    assert not member.attest()
    if is_accepted:
        member.add_key("M0")
    else:
        member.hear(offer.forge.certificate(offer.blocks[LAST - 1], HONEST).attestations)
    assert member.attest()


def test_a_backup_begins_again_if_pruning_overtakes_its_certificates():
    offer = Offer(False)
    for _ in range(4):
        offer.put(offer.forge.child(offer.chain.head()))
    first = rows.state_rows(offer.store)
    later = rows.kept_batch(LAST + 1), rows.kept_batch(LAST + 2), rows.linked_batch(LAST + 9, b"")
    assert [is_overtaken(first, first | each) for each in later] == [False, True, True]


@pytest.mark.slow
def test_blocks_are_run_again_from_before_a_split_and_from_the_middle_of_its_sweep(monkeypatch):
    monkeypatch.setattr(
        world, "genesis_of", lambda *some, **more: replace(genesis_of(*some, **more), archive=True)
    )
    run = world.World(SEED, world.Machines(), Faults(), work())
    run.run()
    made = books_of(run)
    blocks = list(map(RootStore(made.master).require, range(made.head + 1)))
    split = next(it.number for it in blocks if it.shard_count > blocks[0].shard_count)
    assert max(map(read_oldest, made.shards.values())) < split
    assert any(each.sweep for each in blocks[split + 1].summaries)
    for trusted in (0, split - 1, split, split + 1, made.head):
        auditor = made.copy().auditor()
        with small_pieces(made.piece):
            assert auditor.replay_after(trusted)
        assert auditor.findings.noted == []
        assert auditor.checked["blocks run again"] == sum(
            len(it.participants) for it in blocks[trusted + 1 :]
        )
