"""Each forged block ends in evidence, or gives the receipts and the state of an honest run in its order."""

from contextlib import suppress
from functools import cache
from itertools import pairwise
from random import Random
from typing import NamedTuple

import pytest

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import ExecutionFault, InvalidInput
from quarkparsec.maintenance.audit.importing import EpochImport
from quarkparsec.network.block_range import BlockRange, authenticate
from quarkparsec.root.states import Refuted
from quarkparsec.shard.checks import importing, legs, loans
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.frame_keys import FrameKeys
from quarkparsec.state.account import UNSEALED_ROOT
from quarkparsec.state.copies import facts_of
from tests.plants import Symptom, expect
from tests.settings import amount
from tests.simulation.lockstep.cluster import Cluster
from tests.simulation.lockstep.fields import Walker, others
from tests.simulation.lockstep.forger import WALKER, Forger, epoch_of
from tests.simulation.lockstep.scenes import NAMES, scenes
from tests.simulation.lockstep.verdicts import ForgeryChecker

SAMPLE = amount("FORGERIES", 100, gate=25)
"""For each scene. None has more than 10,000."""


@cache
def forgeries(scene):
    return list(Forger(scenes()[scene]).forgeries())


def of_field(scene, name):
    return [each for each in forgeries(scene) if each.name == name and each.is_in_bodies]


@pytest.mark.parametrize("scene", NAMES)
def test_a_sample_of_forgeries_is_proved_or_harmless(scene):
    checker, every = ForgeryChecker(scenes()[scene]), forgeries(scene)
    assert checker.verdict(scenes()[scene].block) == "harmless"
    for forgery in Random(scene).sample(every, min(SAMPLE, len(every))):
        checker.check(forgery)
    assert checker.verdicts["evidence"]


def test_a_block_that_is_sealed_again_without_a_change_is_the_same():
    for name, scene in scenes().items():
        honest = epoch_of(scene).bodies[0].sweep
        for forgery in of_field(name, "sweep")[:1]:
            for way in (False, True):
                same = forgery._replace(value=honest, has_consequences=way)
                assert Forger(scene).seal(same) == scene.block, name


def lent_with(scene, root):
    """The block in which the accounts without a nonce or code are lent with this storage root."""
    fields = {each.path: each.value for each in WALKER.fields(epoch_of(scenes()[scene]))}
    paths = [
        path
        for path in fields
        if path[-1] == "storage_root" and "borrowed" in path and not fields[*path[:-1], "nonce"]
    ]
    forgery = of_field(scene, "storage_root")[0]
    forgery = forgery._replace(paths=tuple(paths), value=root, has_consequences=True)
    block = Forger(scenes()[scene]).seal(forgery)
    assert block != scenes()[scene].block
    return block


@pytest.mark.parametrize(
    ("scene", "root", "verdict"),
    [
        ("a touch of a part", EMPTY_TRIE_ROOT, "evidence"),
        ("a touch of a row", EMPTY_TRIE_ROOT, "evidence"),
        ("a touch of a new part", EMPTY_TRIE_ROOT, "evidence"),
        ("a taken address", EMPTY_TRIE_ROOT, "evidence"),
        ("a funded address", UNSEALED_ROOT, "evidence"),
        # An honest producer makes these if the copy was lent before another call wrote or cleared the word.
        ("a word of a new part", EMPTY_TRIE_ROOT, "harmless"),
        ("a touch of an empty part", UNSEALED_ROOT, "harmless"),
    ],
    ids=lambda value: value.hex()[:4] if isinstance(value, bytes) else None,
)
def test_only_first_words_of_the_epoch_may_be_outdated_in_a_copy(scene, root, verdict):
    assert ForgeryChecker(scenes()[scene]).verdict(lent_with(scene, root)) == verdict


@pytest.mark.parametrize("failing", [1, 3])
def test_a_lie_is_proved_although_another_shard_fails_on_the_block(monkeypatch, failing):
    """Shard 1 has borrowed the false copy, and only shard 2 can tell. Shard 3 comes after both."""
    scene, block = (scenes()["a touch of a part"], lent_with("a touch of a part", EMPTY_TRIE_ROOT))
    forger, sweep = Forger(scene), importing.sweep

    def fail(draft: BlockDraft, state):
        if state.shard_id == failing:
            raise OverflowError
        sweep(draft, state)

    def verdict(given):
        epoch = EpochImport(scene.genesis, forger.chain, given.root, scene.parent, given.bodies)
        return epoch.execute_and_find_error(forger.states)

    monkeypatch.setattr(importing, "sweep", fail)
    follower = Cluster(scene.genesis, scene.disks, follows=True)
    reason = follower.follow([block]).reason
    assert reason.startswith("shard 2: ")
    assert reason == verdict(block)
    assert [type(each) for each in follower.stops] == [ExecutionFault]
    with pytest.raises(ExecutionFault):
        verdict(scene.block)


def test_the_scenes_of_a_router_run_in_the_shards_that_their_names_say():
    names = (
        "a call through a router",
        "a dealt call",
        "a creation off its leg",
        "a requested key",
    )
    keys = [
        [each.frame_key for body in epoch_of(scenes()[name]).bodies for each in body.entries]
        for name in names
    ]
    assert keys == [[0], [2], [0], [7]]


@pytest.mark.parametrize(
    ("name", "verdict"), [("a batch", "harmless"), ("a free address", "evidence")]
)
def test_a_producer_may_move_a_call_to_another_shard_unless_it_creates(monkeypatch, name, verdict):
    scene = scenes()[name]
    with monkeypatch.context() as patch:
        patch.setattr(FrameKeys, "required_key", lambda *_: None)
        producer = Cluster(scene.genesis, scene.producer_disks)
        producer.send([each.pinned(3) for each in scene.candidates])
    number = scene.block.root.number
    assert {entry.frame_key for entry, _ in producer.results(number)} == {3}
    assert ForgeryChecker(scene).verdict(producer.block(number)) == verdict


def test_a_new_field_is_forged_by_itself():
    class Part(NamedTuple):
        height: int
        mark: bytes | None

    class Whole(NamedTuple):
        parts: tuple[Part, ...]
        ratio: float

    walker, whole = Walker({}), Whole((Part(5, None),), 0.5)
    *known, unknown = walker.fields(whole)
    forged = [walker.put(whole, it.path, value) for it in known for value in others(it, ())]
    assert {(), (Part(2**32, None),), (Part(5, b"\x77" * 20),)} < {each.parts for each in forged}
    with pytest.raises(TypeError, match="nothing can stand for a float"):
        others(unknown, ())


def overlooking(**values):
    """A lender's check that doesn't look at some fields of an account."""

    def facts(copy):
        found = facts_of(copy)
        return found._replace(account=found.account and found.account._replace(**values))

    return loans, "facts_of", facts


def _skip(*_):
    return True


NO_ROOT = overlooking(storage_root=EMPTY_TRIE_ROOT)
FALSE_STATE, FALSE_RECEIPTS = ("it is accepted with a false state", "accepted with false receipts")

PLANTS = {
    "a part's storage isn't checked": (NO_ROOT, "a touch of a part", "storage_root", FALSE_STATE),
    "a row's storage isn't checked": (NO_ROOT, "a touch of a row", "storage_root", FALSE_STATE),
    "a collision isn't checked": (NO_ROOT, "a funded address", "storage_root", FALSE_RECEIPTS),
    "any storage may be outdated": (
        (loans.ShardLoans, "_is_only_outdated", _skip),
        "a touch of a new part",
        "storage_root",
        FALSE_STATE,
    ),
    "a balance isn't checked": (overlooking(balance=0), "a turn", "balance", FALSE_STATE),
    "words aren't checked": (
        (loans, "facts_of", lambda copy: facts_of(copy)._replace(words=())),
        "rows",
        "slots",
        "it is accepted with",
    ),
    "write sets aren't checked": (
        (loans.ShardLoans, "_check_returned", _skip),
        "a turn",
        "returned",
        FALSE_STATE,
    ),
    "credits aren't checked": (
        (legs.LegAgreement, "_check_credits", _skip),
        "a row credit",
        "word",
        FALSE_STATE,
    ),
    "any key of the shard will do": (
        (importing._Import, "_check_last_key", _skip),
        "a free address",
        "frame_key",
        FALSE_STATE,
    ),
    "a requested key isn't checked": (
        (importing._Import, "_check_last_key", _skip),
        "a requested key",
        "frame_key",
        FALSE_STATE,
    ),
    "positions have no limit": (
        (importing, "POSITION_MAX", 2**64),
        "a touch of a part",
        "position",
        "no liveness",
    ),
}


@pytest.mark.parametrize("name", PLANTS)
def test_a_planted_bug_is_found_by_the_name_of_its_field(monkeypatch, name):
    plant, scene, field, words = PLANTS[name]
    checker, some = ForgeryChecker(scenes()[scene]), of_field(scene, field)
    for forgery in some:
        checker.check(forgery)
    monkeypatch.setattr(*plant)
    checker, symptom = ForgeryChecker(scenes()[scene]), Symptom(f"a forged {field}: .*{words}")
    expect(symptom, lambda index: checker.check(some[index]), range(len(some)))


def _is_authentic(scene, block):
    with suppress(InvalidInput):
        return authenticate(scene.genesis, None, scene.parent, BlockRange.of([block], 1))


def _outcome(follower, blocks):
    refuted = follower.follow(blocks)
    return (refuted.reason, refuted.blocks[0].root) if refuted else follower.state


def test_a_sample_of_forgeries_has_the_same_verdicts_if_their_excerpts_are_made_ahead():
    """The forged block waits behind an honest one in which all its shards take part."""
    refuted_ahead = 0
    for (_, before), (name, scene) in pairwise(scenes().items()):
        participants = {*scene.block.root.participants}
        if scene.parent != before.block.root or not participants <= {*scene.parent.participants}:
            continue
        forger, in_bodies = Forger(scene), [one for one in forgeries(name) if one.is_in_bodies]
        for forgery in Random(name).sample(in_bodies, min(SAMPLE // 5, len(in_bodies))):
            if (block := forger.seal(forgery)) is None or not _is_authentic(scene, block):
                continue
            alone = Cluster(scene.genesis, scene.disks, follows=True)
            behind = Cluster(scene.genesis, before.disks, follows=True)
            outcome = _outcome(behind, [before.block, block])
            assert outcome == _outcome(alone, [block]), forgery
            was_relayed = any(getattr(order, "was_relayed", False) for order in behind.sent)
            refuted_ahead += was_relayed and bool(behind.of_kind(Refuted))
    assert refuted_ahead >= 10
