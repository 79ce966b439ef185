"""What no certificate covers in a backup is executed again, or refused; only release 0.9.0 gets a warning."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.commands.backups import unpacking
from cluster.commands.backups.fetching import is_overtaken
from cluster.configuration.genesis_file import DEVNET, summary_of
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.genesis.file import with_fields
from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.maintenance.audit.backup_proof import prove_backup
from quarkparsec.primitives.progress import untracked
from quarkparsec.root import store as rows
from quarkparsec.root.store import RootStore
from quarkparsec.state import history
from quarkparsec.state.stored import read_oldest
from quarkparsec.state.tables import ACCOUNT, CODE, diff_keys
from tests.maintenance.audit.chain_databases import databases_of, sample_databases
from tests.simulation import world
from tests.simulation.clusters.node import address_of
from tests.simulation.faults import Faults
from tests.simulation.halves import small_pieces
from tests.simulation.scenery import genesis_of
from tests.simulation.split_work import SEED, work
from tests.simulation.theft.blocks import HONEST, MEMBERS, forge_of
from tests.simulation.theft.joining import BOUNDARY, LAST, Offer
from tests.simulation.theft.master import Master, store_of

LACKS = {
    "no certificate covers its state": [rows.CERTIFIED_ROW],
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
    for arguments in ((5,), (4, BOUNDARY)):
        with pytest.raises(Rejected, match=lack):
            prove(lack, *arguments)


def test_an_anchor_vouches_for_the_state_but_not_for_pruned_blocks():
    assert "Warning" not in str(prove("no certificate covers its state", 4, LAST))
    offer = Offer(False)
    offer.withhold(rows.CERTIFIED_ROW, rows.LINKED_ROW)
    with pytest.raises(Rejected, match="what it keeps of pruned blocks"):
        prove_backup(offer.genesis, offer.store, offer.blocks[LAST].hash, lambda _: True)


def test_a_refusal_blames_an_anchor_from_before_the_members():
    forge = forge_of(True)
    store = store_of([forge.first, forge.child(forge.first, upcoming=(RuleChange(2, **MEMBERS),))])
    with pytest.raises(Rejected, match=r"--anchor is from before the members.*finalized block$"):
        prove_backup(forge.genesis, store, forge.first.hash, lambda _: False)


@pytest.mark.parametrize("is_accepted", [False, True])
def test_a_member_signs_on_an_unproved_state_only_once_it_is_certified_or_accepted(is_accepted):
    offer = Offer(False, revision=4)
    offer.withhold(rows.CERTIFIED_ROW, rows.BOUNDARIES_ROW)
    offer.certify(BOUNDARY, HONEST)
    member = Master(offer.genesis, offer.store, member="M0")
    assert "no certificate covers" in member.role.attester.obstacle(address_of("M0"))
    assert not member.attest()
    if is_accepted:
        member.add_key("M0", offer.chain.oldest())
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
    databases = databases_of(run)
    blocks = list(map(RootStore(databases.master).require, range(databases.head + 1)))
    split = next(it.number for it in blocks if it.shard_count > blocks[0].shard_count)
    assert max(map(read_oldest, databases.shards.values())) < split
    assert any(each.sweep for each in blocks[split + 1].summaries)
    for trusted in (0, split - 1, split, split + 1, databases.head):
        auditor = databases.copy().auditor()
        with small_pieces(databases.piece):
            assert auditor.replay_after(trusted)
        assert auditor.findings.noted == []
        assert auditor.checked["blocks run again"] == sum(
            len(it.participants) for it in blocks[trusted + 1 :]
        )


NOBODY = ACCOUNT + b"x" * 20
FALSE_ROWS = {
    "a balance that a diff hides": (
        "give state root",
        lambda rich, _: {NOBODY: rich} | history.record({NOBODY: None}, 2**40),
    ),
    "a diff of a future block": (
        "belong to no block",
        lambda rich, _: history.record({NOBODY: rich}, 2**40),
    ),
    "an unlisted diff": (
        "belong to no block",
        lambda rich, head: dict.fromkeys(diff_keys([NOBODY], head), rich),
    ),
    "a diff with a longer key": (
        "belong to no block",
        lambda rich, head: {key + bytes(8): rich for key in diff_keys([NOBODY], head)},
    ),
    "a code without an account": (
        "doesn't match its hash",
        lambda *_: {CODE + bytes(32): b"false"},
    ),
}


@pytest.mark.parametrize("name", FALSE_ROWS)
def test_a_false_row_of_a_shard_is_found_although_the_blocks_replay(name):
    databases, (reason, forged) = sample_databases(), FALSE_ROWS[name]
    _, account = next(databases.shard.scan(ACCOUNT, b"b"))
    databases.shard.write(forged(account, databases.head), sync=False)
    auditor = databases.auditor()
    auditor.check_last_state()
    assert auditor.replay_after(databases.head - 1)
    assert reason in str(auditor.findings.noted)


def test_the_summary_of_a_genesis_file_can_neither_add_members_nor_hide_them():
    plain = DEVNET.read_bytes()
    owned = with_fields(
        plain,
        {"members": [{"address": "0x" + "11" * 20, "label": "a"}], "threshold": 1, "owner": None},
    )

    def read(text, summarised):
        backup = SimpleNamespace(
            genesis=text, summary=summary_of(summarised, parse_genesis(summarised))
        )
        return unpacking.genesis_of(backup, untracked, checks_summary=summarised is plain)

    assert read(owned, owned).members
    for pair in ((plain, owned), (owned, plain)):
        with pytest.raises(Corrupt, match="its summary doesn't match it"):
            read(*pair)
