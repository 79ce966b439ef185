"""No sequence of a few steps lets the keys of the producer, and one liar of four, get past the members.

QUARKPARSEC_THEFT_STEPS=3 tries all sequences of that length. Each further step takes many times as long.
"""

import pytest

from quarkparsec.chain.signed import appointment_fault
from quarkparsec.maintenance.audit import backup_proof
from quarkparsec.network import certified_chain, root_download
from quarkparsec.network.follower import Follower
from quarkparsec.root.importing import successor
from quarkparsec.root.members import certificates, certifier
from quarkparsec.root.members.attester import InheritedChanges
from quarkparsec.root.signers import role
from quarkparsec.root.signers.authority import Authority
from quarkparsec.root.signers.role import Role
from tests.serializability.violation import Violation
from tests.settings import amount
from tests.simulation.theft import joining, live
from tests.simulation.theft.blocks import PRESENT

pytestmark = pytest.mark.slow

STEPS = amount("THEFT_STEPS", 2, gate=1)


@pytest.fixture(autouse=True)
def near_checkpoints(monkeypatch):
    for module in (certificates, certifier):
        monkeypatch.setattr(module, "CHECKPOINT_BLOCKS", 3)


def test_running_clusters_lose_nothing_and_can_appoint_a_producer():
    assert live.explore(STEPS) > 20


@pytest.mark.parametrize("revision", [4, 5])
def test_the_same_holds_once_a_running_chain_has_got_members(revision):
    assert live.explore(1 + STEPS, late=revision) > 10


@pytest.mark.parametrize(
    ("young", "revision"), [(False, 5), (True, 5), (False, 4)], ids=["pruned", "young", "old"]
)
def test_whoever_joins_gets_the_truth_or_nothing(young, revision):
    true = joining.truth(young, revision)
    assert joining.check(true, true) == 4  # all ways in take the true chain
    assert joining.explore(STEPS, young, revision) >= len(joining.LIES)


def _nothing(*_):
    return {}


def _believes_the_whole_block(authority, block, proof, after=Authority.after):
    return after(authority, block, proof)._handed_over(block)


def _asks_the_last_members(authority, rules, parent_hash, **_):
    return appointment_fault(authority.genesis, rules, parent_hash, None, authority.tenure.quorum)


def _needs_a_signature(it, head, quorum=None, appointment=Role.appointment):
    it._check_head_is_signed(head)
    return appointment(it, head, quorum)


def _running():
    live.explore(1)


def _joining():
    joining.explore(1, young=False)


PLANTED = {
    "snap sync takes members from a landmark": (
        [
            (root_download, "check_landmarks", _nothing),
            (root_download.RootDownload, "_proved", _nothing),
        ],
        _joining,
        "snap sync takes other signers",
    ),
    "a change from before the members needs no approval": (
        [(successor, "find_inherited_schedule_error", lambda *_: "")],
        lambda: live.explore(2, late=5),
        "an unapproved rule holds",
    ),
    "members sign a change that revision 4 has left them": (
        [(InheritedChanges, "obstacle", lambda *_: "")],
        lambda: live.explore(2, late=4),
        "an unapproved rule holds",
    ),
    "followers import the members that revision 4 has scheduled": (
        [(Role, "holds", lambda *_: False)],
        lambda: live.explore(2, late=4),
        "an unapproved rule holds",
    ),
    "a backup of revision 4 needs no approvals": (
        [(certified_chain, "check_approvals", _nothing)],
        lambda: joining.explore(1, False, 4),
        "a restore takes an unapproved rule",
    ),
    "a backup needs no certificates": (
        [(backup_proof, "CERTIFIED_LANDMARKS", 100)],
        _joining,
        "a restore takes a new chain without proof",
    ),
    "a replaced key stops the producer": (
        [(Role, "_is_in_use", lambda it, key: key in it.keys)],
        _running,
        "a retired key has power",
    ),
    "an appointed key names its own members": (
        [
            (Authority, "after", _believes_the_whole_block),
            (Authority, "appointment_fault", _asks_the_last_members),
        ],
        _running,
        "the appointed producer's block isn't finalized",
    ),
    "the text of an appointment moves with the head": (
        [(Role, "is_paused", False)],
        _running,
        "the members can't appoint a producer",
    ),
    "evidence against a replaced key stops a follower": (
        [(Follower, "is_stopped_by", lambda *_: True)],
        _running,
        "the appointed producer's block isn't finalized",
    ),
    "an appointment needs the thief's signature": (
        [(Role, "appointment", _needs_a_signature)],
        _running,
        "the members can't appoint a producer",
    ),
    "snap sync takes any contracts and hashes": (
        [(root_download, "check_landmarks", _nothing)],
        _joining,
        "snap sync stores other blocks",
    ),
    "a restore takes any members": (
        [(joining, "check_certified", _nothing)],
        _joining,
        "a restore takes other signers",
    ),
    "a restore takes the certificate of any missed block": (
        [(role, "restored_certificates", _nothing)],
        _joining,
        "a restore takes a false certificate",
    ),
    "a refused download stays": (
        [(root_download, "clear", _nothing), (root_download, "LANDMARK_SCAN_MAX", 4)],
        _joining,
        "a refused download leaves a trace",
    ),
}


@pytest.mark.parametrize("name", PLANTED)
def test_a_planted_bug_about_the_producers_keys_is_found(name, monkeypatch):
    patches, explore, reason = PLANTED[name]
    for revision in (4, 5):  # they are cached
        joining.truth(False, revision)
    for each in patches:
        monkeypatch.setattr(*each)
    with pytest.raises(Violation, match=reason):
        explore()


@pytest.mark.parametrize("other", ["claims demand", "forks", "records", "forks, records"])
def test_members_recover_from_a_split_by_a_demand_at_a_checkpoint_or_at_a_boundary(other):
    """A split needs more steps than the gate enumerates."""
    few, most = live.TARGETS
    later = [("send", PRESENT, each, most) for each in other.split(", ")]
    live.after([("send", PRESENT, "goes on", few), *later]).check()
