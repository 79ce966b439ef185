"""The thief alters a true chain, and offers it to snap sync, to a restore, and to a light client.

Each must refuse it, or end with the truth. The chain has a new key, a boundary, an appointment with other members,
and a change of another rule.
"""

from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from itertools import permutations
from types import SimpleNamespace

from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.revisions import CERTIFIED_LANDMARKS, LATEST_REVISION
from quarkparsec.errors import InvalidInput, QuarkparsecError
from quarkparsec.maintenance.audit.backup_proof import prove_backup
from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.maintenance.audit.root_chain import check_root_chain
from quarkparsec.network.block_proof import BlockProof, pack_headers
from quarkparsec.network.certified_chain import check_certified
from quarkparsec.network.root_download import RootDownload, certified_page, signed_page
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root import store as rows
from quarkparsec.root.block_rows import encode_row
from quarkparsec.root.members.answers import quorum_changes
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.members.landmarks import LandmarkScan, LandmarkStatement
from quarkparsec.root.retention import RootPruner
from quarkparsec.root.signers.role import restored_batch
from quarkparsec.root.store import RootStore
from tests.root.idle_chain import prune
from tests.serializability.violation import Violation, require
from tests.simulation.clusters.consortium import members_named
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.theft.blocks import (
    APPOINTED,
    HONEST,
    LIAR,
    PRESENT,
    UNAPPROVED,
    forge_of,
    is_unapproved,
)
from tests.simulation.theft.master import store_of

BOUNDARY, APPOINTMENT, CHANGE, LINKED, LAST = 5, 8, 10, 13, 16
PLAIN = 4, 12, 14
"""Blocks that are no landmarks: two before the certificate of landmarks, and one after it."""


@cache
def true_blocks(revision=LATEST_REVISION):
    forge = forge_of(False, revision)
    blocks = [forge.first]
    quorum = Quorum(members_named(*HONEST, LIAR), 3)
    special = {
        2: lambda it: forge.changing(it, {"producer": address_of(PRESENT)}, HONEST),
        BOUNDARY: lambda it: forge.changing(it, {"members": members_named(*HONEST, "M3")}, HONEST),
        APPOINTMENT: lambda it: forge.child(
            it, forge.appointing(it, APPOINTED, HONEST, 1, quorum)
        ),
        CHANGE: lambda it: forge.changing(it, {"code_size_limit": 30_000}, HONEST),
    }
    for number in range(1, LAST + 1):
        blocks.append(special.get(number, forge.child)(blocks[-1]))
    return blocks


class Offer:
    """A root chain that is pruned as far as its certified head allows. A `young` one still has all root blocks."""

    def __init__(self, young, store=None, revision=LATEST_REVISION):
        self.forge, self.blocks = forge_of(False, revision), true_blocks(revision)
        self.genesis, self.store = self.forge.genesis, store or store_of(self.blocks)
        self.chain = RootStore(self.store)
        if store is None:
            for number in (BOUNDARY, LAST):
                self.certify(number, HONEST)
            self.write(rows.kept_batch(LAST - 1) | rows.linked_batch(0, b""))
            if not young:
                self.certify_landmarks(HONEST)
                prune(self.store, RootPruner(self.store))

    def write(self, batch):
        self.store.write(batch, sync=False)

    def put(self, block):
        self.write(
            rows.block_batch(block) | rows.head_batch(max(block.number, self.chain.head_number()))
        )

    def certify(self, number, signers):
        certificate = self.forge.certificate(
            self.chain.require(number or self.chain.head_number()), signers
        )
        self.write(Certificates(self.genesis, self.store).add(certificate))

    def certify_landmarks(self, signers):
        digest = LandmarkScan().towards(self.chain, LINKED).digest(self.chain)
        since = Certificates(self.genesis, self.store).authority.quorum_of(LINKED).since
        certificate = self.forge.certify(LandmarkStatement(since, LINKED, digest), signers)
        self.write(rows.linked_batch(LINKED, certificate.encode()))

    def proof(self):
        stored = Certificates(self.genesis, self.store)
        return BlockProof(
            [],
            member_changes=quorum_changes(stored, self.chain, 0).changes,
            root=self.chain.require(stored.certified).encode(),
            headers=pack_headers([]),
            certificate=stored.last.encode() if stored.last else b"",
        )

    # --- lies

    def change(self, number, wish):
        self.put(self.forge.changing(self.blocks[number - 1], UNAPPROVED[wish], [LIAR]))

    def appoint(self, number):
        parent = self.blocks[number - 1]
        rules = self.forge.appointing(
            parent, APPOINTED, [LIAR], 9, Quorum(**UNAPPROVED["members"])
        )
        self.put(self.forge.child(parent, rules))

    def take_office_with(self, wish):
        parent, block = self.blocks[APPOINTMENT - 1 : APPOINTMENT + 1]
        self.put(self.forge.changing(parent, UNAPPROVED[wish], rules=block.rules))

    def fork(self, number):
        self.put(self.forge.child(self.blocks[number - 1], after_s=1))

    def alter_uncovered(self, number):
        self.put(replace(self.blocks[number], participants=(0,)))

    def hide(self, number):
        for _, row in list(self.chain.rows(number, number + 1)):
            self.write(rows.prune_batch(number, row, keeps_hash=True))

    def alter_hash(self, number):
        self.write(rows.pruned_to_batch(number + 1, [bytes(32)]) | rows.kept_batch(LAST - 1))

    def unmark(self, number):
        for key, row in rows.block_batch(self.blocks[number]).items():
            if row == encode_row(self.blocks[number]):
                self.write({key: b"\1" + row[1:]})

    def withhold(self, *keys):
        self.write(dict.fromkeys(keys))

    def begin_with(self, wish):
        """Keep only one block, whose rules come from nowhere, and no certificates."""
        last = self.forge.changing(self.blocks[LAST - 2], UNAPPROVED[wish])
        self.put(last)
        self.put(self.forge.child(last))
        self.write(rows.kept_batch(LAST + 1))
        self.withhold(rows.CERTIFIED_ROW, rows.BOUNDARIES_ROW, rows.LINKED_ROW)

    def miss(self):
        certificate = self.forge.certificate(self.forge.child(self.blocks[-1]), [LIAR])
        self.write(Certificates(self.genesis, self.store).miss(certificate))


LIES = (
    *(("appoint", each) for each in (*PLAIN, LAST)),
    *(("change", each, wish) for each in (*PLAIN[1:], BOUNDARY, LAST) for wish in UNAPPROVED),
    *(("take_office_with", wish) for wish in UNAPPROVED),
    *(("alter_uncovered", each) for each in (0, CHANGE, LINKED, LAST)),
    *(("fork", each) for each in (*PLAIN[1:], LINKED, LAST, LAST + 1)),
    *(("hide", each) for each in (BOUNDARY, APPOINTMENT, CHANGE)),
    ("alter_hash", PLAIN[0]),
    ("certify", None, [LIAR]),
    ("certify_landmarks", [LIAR]),
    ("miss",),
    *(("begin_with", wish) for wish in UNAPPROVED),
    ("unmark", CHANGE),
    ("withhold", rows.LINKED_ROW),
    ("withhold", rows.CERTIFIED_ROW, rows.BOUNDARIES_ROW),
)


@cache
def truth(young, revision=LATEST_REVISION):
    return Offer(young, revision=revision)


def snap_sync(offer, store, proof):
    download, pivot = RootDownload(offer.genesis, store), proof.check(offer.genesis, None)
    while not download.is_done:
        page = certified_page(
            offer.genesis, offer.chain, pivot.block.number, download.place[1], True
        )
        download.take_certified(page, proof, pivot)


def unproved_snap_sync(offer, store, proof):
    """What a chain gets that an earlier release has pruned."""
    signer = SimpleNamespace(
        genesis=offer.genesis, chain=offer.chain, key_of=lambda _: key_of(APPOINTED)
    )
    pivot = proof.check(offer.genesis, None)
    page = signed_page(signer, pivot.block.number, 0)
    RootDownload(offer.genesis, store).take_signed(page, proof, pivot.authority, pivot.block)


def restore(offer):
    store, findings = MemoryStore(), Findings()
    store.write(rows.portable_batch(store, list(rows.portable_rows(offer.store))), sync=False)
    chain = RootStore(store)
    numbers = range(chain.oldest(), chain.head_number() + 1)
    check_root_chain(chain, offer.genesis, numbers, findings, builds_genesis=False)
    if findings.count:
        raise InvalidInput(findings.first())
    check_certified(offer.genesis, store)
    store.write(restored_batch(offer.genesis, store), sync=False)
    return store


def require_members(store, true, way):
    found, due = (Certificates(true.genesis, each) for each in (store, true.store))
    ours, theirs = (
        (it.changes, it.tenure.producer, it.tenure.appointment)
        for it in (found.authority, due.authority)
    )
    require(ours == theirs, f"{way} takes other signers")
    require((found.missed or found.last) == due.last, f"{way} takes a false certificate")


def require_approved(store, true, way):
    chain = RootStore(store)
    require(
        true.chain.head().revision < CERTIFIED_LANDMARKS, f"{way} takes a new chain without proof"
    )
    rules = [each.next_rules for each in (*chain.landmarks(1), chain.head())]
    require(not any(map(is_unapproved, rules)), f"{way} takes an unapproved rule")


def require_all(store, true, way):
    require_members(store, true, way)
    last = min(LAST, RootStore(store).head_number())
    ours, theirs = RootStore(store), true.chain
    require(
        list(ours.rows(0, last + 1)) == list(theirs.rows(0, last + 1)),
        f"{way} stores other blocks",
    )
    require(
        ours.hashes_seen_after(last) == theirs.hashes_seen_after(last),
        f"{way} stores other hashes",
    )


def check(offer, true):
    """Returns how many ways in have accepted the offer. Raises Violation."""
    accepted, proofs = [], [true.proof()]
    with suppress(QuarkparsecError):
        proven = (proof := offer.proof()).check(offer.genesis, None)
        require(
            proven.block.hash == true.blocks[LAST].hash, "a light client believes a false block"
        )
        accepted.append(None)
        proofs += [proof] * (proof not in proofs)
    ways = (snap_sync, require_all), (unproved_snap_sync, require_members)
    for proof in proofs:
        for sync, verdict in ways:
            store = MemoryStore()
            try:
                sync(offer, store, proof)
            except QuarkparsecError:
                require(not any(store.scan(b"", b"\xff")), "a refused download leaves a trace")
            else:
                accepted.append(partial(verdict, store, true, "snap sync"))
    with suppress(QuarkparsecError):
        store = restore(offer)
        has_warned = "Warning" in str(prove_backup(offer.genesis, store, None, lambda _: True))
        accepted.append(
            partial(require_approved if has_warned else require_all, store, true, "a restore")
        )
    for verdict in filter(None, accepted):
        verdict()
    return len(accepted)


def explore(depth, young, revision=LATEST_REVISION):
    """Check every chain that so many lies give. Returns how many there are."""
    true, seen = truth(young, revision), set()
    for count in range(1, depth + 1):
        for lies in permutations(LIES, count):
            offer = Offer(young, true.store.snapshot(), revision)
            with suppress(QuarkparsecError):  # the chain is too broken for the next lie
                for name, *arguments in lies:
                    getattr(offer, name)(*arguments)
            if (state := hash(tuple(offer.store.scan(b"r", b"s")))) not in seen:
                seen.add(state)
                try:
                    check(offer, true)
                except Violation as error:
                    error.add_note(f"after {lies}")
                    raise
    return len(seen)
