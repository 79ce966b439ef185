"""Slashing protection: decides which blocks this cluster's member keys sign, so that none signs two histories.

A member signs only committed blocks, which its shards have executed. Before it does, it stores the highest of them
with the root chain, so a crash or a failover can't forget it. It signs only while its chain has that block: after a
rewind, it can't sign another history.

That row is in no backup, and a new database lacks it, too. Such a cluster can't know what the key has signed. So a
key signs nothing until the operator has enabled it, and nothing while it knows its own signature of a block that
this chain lacks. In a copy of the database's files, the row may be old, so its keys wait for the operator, too.

Not every copy can be noticed. So after each start, a follower first *recalls* its keys' last signatures from
its sources.
"""

from collections.abc import Collection, Iterable
from typing import Any, Final, NamedTuple

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.chain.members.proposals import approved_in
from quarkparsec.chain.rules import RuleChange
from quarkparsec.codec.quantities import data
from quarkparsec.codec.times import time_text
from quarkparsec.errors import Corrupt, KeyMissing, Rejected, malformed_as
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import Reader
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.members.certifier import Certifier
from quarkparsec.root.members.pool import roundings
from quarkparsec.root.store import ATTESTED_ROW, HELD_KEYS_ROW, RootStore
from quarkparsec.types import Epoch, Recipient

ATTEST_MS: Final = 334
"""The pause between a member's rounds of signing. It bounds what members cost a chain with many blocks."""

GRACE_S: Final = 300
"""How long after a proposal's expiry a member still signs the block that records it. Clocks differ, and a block takes
time to arrive."""


class MaySign(NamedTuple):
    """The listed keys may sign their statements, because the record of that is durable."""

    statements: tuple[tuple[Recipient, Statement], ...]


class Attester:
    """Decides which blocks this cluster's member keys sign, and durably records that before they do."""

    def __init__(self, reader: Reader, certifier: Certifier, effects: Effects[Any]) -> None:
        self.keys: Collection[Recipient] = ()
        """The addresses whose keys this cluster has."""
        self.expiries: Final = Expiries(reader, certifier)
        self.inherited: Final = InheritedChanges(reader, certifier.certificates)
        self._first_state: int = RootStore(reader).oldest()
        """The oldest kept block at startup, whose state came from elsewhere; 0 once the operator has accepted it."""
        self._certifier: Final = certifier
        self._effects: Final = effects
        with malformed_as(Corrupt, "the last blocks that the members have signed"):
            self._signed: Final = msgspec.msgpack.decode(
                reader.get(ATTESTED_ROW) or b"\x80", type=dict[Recipient, Statement | None]
            )
            """For each enabled key, the highest block that it may have signed. That is durable before the key
            signs."""
            held = msgspec.msgpack.decode(
                reader.get(HELD_KEYS_ROW) or b"\x92\0\x90", type=tuple[int, list[Recipient]]
            )
        self._held_term, self._held = held
        """The last term in which keys were disabled because the database is a copy, and the keys that aren't enabled
        again yet."""
        self._has_answered: dict[str, bool | None] = {}
        """By source, whether it has returned the attestations that it knows. None until its first request has
        ended."""
        self._recalled: Final[dict[str, list[tuple[Recipient, Statement]]]] = {}
        """By source, the statements that it reports this cluster's keys to have signed."""
        self._writing: Final[dict[int, MaySign]] = {}
        """By write token, what to announce once that write is durable."""

    def has_begun(self, address: Recipient) -> bool:
        """Return whether the operator has ever enabled the key `address` in this database."""
        return address in self._signed

    def last_signed(self) -> dict[Recipient, Statement]:
        """Return, for each key that has signed here, the highest block."""
        return {address: last for address, last in self._signed.items() if last is not None}

    def obstacle(self, address: Recipient) -> str | None:
        """Return why the key `address` may not sign the head, or None if it may."""
        return self._refusal_of_all_blocks(address) or self.inherited.obstacle(
            self._highest(address)
        )

    def _refusal_of_all_blocks(self, address: Recipient) -> str | None:
        """Return why the key `address` may sign no block at all, or None. Unlike `obstacle`, this ignores unapproved
        rule changes (`InheritedChanges`), which only bar the blocks from the change on."""
        signed = self._highest(address)
        return (
            self._key_refusal(address)
            or self._state_refusal(signed)
            or self.expiries.obstacle(signed)
        )

    def _highest(self, address: Recipient) -> int:
        return last.number if (last := self._signed.get(address)) else 0

    def _state_refusal(self, signed: int) -> str | None:
        """Return why a key that has signed up to block `signed` can't trust the initial state, or None. Only
        certified blocks are pruned, so a chain that starts later has its state from somebody's backup."""
        stored = self._certifier.certificates
        if (
            not stored.has_members
            or stored.missed
            or max(signed, stored.certified) >= self._first_state
        ):
            return None
        return (
            "no certificate covers this cluster's initial state, so its backup may be forged. "
            f"Follow a cluster that has one; or, if you trust the backup's maker, run {accepting(self._first_state)}"
        )

    def _key_refusal(self, address: Recipient) -> str | None:
        """Return why the key `address` is missing, not enabled or in conflict with this chain, or None."""
        if address not in self.keys:
            return f"the key of {data(address)} is missing; restore it with `quarkparsec add-key member`"
        if address in self._held:
            return self._conflict(address) or (
                f"{data(address)} signs nothing, because this data directory is a copy, and the key may have signed "
                "more since that was made; `quarkparsec add-key member` enables it"
            )
        signed = self._signed.get(address)
        is_known = address in self._signed and (signed is None or self._certifier.has(signed))
        if (conflict := self._conflict(address)) or is_known:
            return conflict
        return (
            f"{data(address)} signs nothing, because this database doesn't know what it has signed before; "
            "`quarkparsec add-key member` enables it"
        )

    def begin(self, address: Recipient, accepted: int = 0, held: RootBlock | None = None) -> None:
        """Enable the key `address` for signing. The operator thereby confirms that this chain has every block that
        the key has signed. Raises Rejected.

        `accepted`: the number of a block at which signing has stopped, and that the operator accepts; 0 for none.
        `held`: the block whose import waits for such an acceptance, if any.
        """
        if address not in self.keys:
            raise KeyMissing(
                f"the leading master lacks the key of {data(address)}; add it on every master's host"
            )
        if conflict := self._conflict(address):
            raise Rejected(conflict)
        if accepted:
            self._accept(accepted, held)
        if address in self._held:
            self._held.remove(address)
            self._store_held()
        if self._key_refusal(address):  # The key is new here, or its last signed block is pruned.
            self._signed[address] = None
        self._store()

    def _accept(self, number: int, held: RootBlock | None) -> None:
        """Record that the operator accepts block `number`: as the initial state, despite an expired proposal, or
        before an unapproved rule change. Raises Rejected if signing doesn't wait at that block, unless it is
        certified already."""
        if is_first := number == self._first_state and bool(self._state_refusal(0)):
            self._first_state = 0
        found = is_first, self.expiries.accept(number), self.inherited.accept(number, held)
        if not any(found) and number > self._certifier.certificates.certified:
            raise Rejected(f"this member doesn't wait at block {number}; see `quarkparsec status`")

    def hold_keys_of_copy(self, copied_term: int, term: int) -> None:
        """Disable all keys until `begin` enables them, because this database is a copy made in `copied_term`, and
        they may have signed more since. Do nothing if a master has already disabled them after that copy. `term` is
        the current term."""
        if self._held_term <= copied_term:
            self._held_term, self._held = term, list(self._signed)
            self._store_held()

    def await_sources(self, urls: Iterable[str]) -> None:
        """Sign no new block until each source in `urls` has been queried, and at least one has answered."""
        self._has_answered = {url: self._has_answered.get(url) for url in urls}

    def wants_to_recall(self, url: str) -> bool:
        """Return whether the source `url` still has to be queried for the last signatures of this cluster's keys."""
        return not self._has_answered.get(url, True)

    def recall(self, url: str, shown: Iterable[tuple[Attestation, Recipient]] | None) -> None:
        """Record `shown`, the last attestations that the source `url` knows; None if the request has failed."""
        self._has_answered[url] = shown is not None
        self._recalled[url] = [
            (by, attestation.statement) for attestation, by in shown or () if by in self.keys
        ]

    def wanted(self, *, produces: bool) -> list[tuple[Recipient, Statement]]:
        """Return the statements that this cluster's keys should sign now, each with its key: for the highest block
        that they may sign, and for that block's roundings (`pool`). `produces`: whether this cluster is the
        producer."""
        certifier = self._certifier
        ready, limit = self._ready()
        last = min(limit, self._last_to_sign(ready, produces=produces)) if ready else 0
        numbers = roundings(last, certifier.wanted_after) if last else []
        return [
            (address, statement)
            for statement in filter(None, map(certifier.statement, numbers))
            for address in ready
            if statement not in certifier.pool.of(address)
            and certifier.certificates.authority.quorum_of(statement.number).member(address)
            and (produces or self._has_recalled or self._is_covered(address, statement))
        ]

    def reserve(self, statements: Collection[tuple[Recipient, Statement]]) -> None:
        """Persist the highest of `statements` for each key, before anything is signed. `MaySign` is announced once
        that write is durable."""
        for address, statement in statements:
            before = self._signed[address]
            if before is None or before.number < statement.number:
                self._signed[address] = statement
        self._writing[self._store()] = MaySign(tuple(statements))

    def written(self, token: int) -> None:
        """Record that a write batch is durable."""
        if token in self._writing:
            self._effects.announce(self._writing.pop(token))

    @property
    def _has_recalled(self) -> bool:
        """Whether the sources have been queried for the keys' last signatures: all were tried and one has answered,
        or there are none."""
        answers = self._has_answered.values()
        return not answers or (any(answers) and None not in answers)

    def _is_covered(self, address: Recipient, statement: Statement) -> bool:
        """Return whether the key `address` has already signed the block of `statement` or a descendant."""
        signed = self._signed.get(address)
        return signed is not None and statement.number <= signed.number

    def _ready(self) -> tuple[list[Recipient], int]:
        """Return the keys that may sign now, and the highest block that they may sign.

        If all keys wait at an unapproved rule change (`InheritedChanges`), they still sign the blocks before it, as
        they would have if they had never been offline. That also makes the acceptance of an earlier change permanent.
        """
        able = [address for address in self.keys if not self._refusal_of_all_blocks(address)]
        ready = [
            address for address in able if not self.inherited.obstacle(self._highest(address))
        ]
        if ready or not able:
            return ready, self._certifier.head
        signed = min(map(self._highest, able))
        return able, min(
            block.number for block in self.inherited.due() if block.number > signed
        ) - 1

    def _last_to_sign(self, ready: Collection[Recipient], *, produces: bool) -> int:
        """Return the highest block that the keys in `ready` should sign. If this cluster `produces`, and its keys
        don't reach the threshold alone, they sign no block beyond the last that another member has signed."""
        certifier = self._certifier
        # This chain lacks a certified block, so its later blocks may belong to another history.
        if certifier.certificates.missed is not None:
            return certifier.certificates.certified
        quorum = certifier.certificates.authority.quorum_of(certifier.due)
        others = [member.address for member in quorum.members if member.address not in ready]
        if not produces or len(quorum.members) - len(others) >= quorum.threshold:
            return certifier.due
        # If the producer fails, the blocks that no other member has are orphaned. A key that had signed one could
        # never sign again.
        signed = (
            statement.number
            for statement in map(certifier.last_of, others)
            if statement is not None
        )
        return min(certifier.due, max(signed, default=0))

    def _conflict(self, address: Recipient) -> str | None:
        """Return why an earlier signature of the key `address` keeps it from signing on this chain, or None."""
        certifier = self._certifier
        known = (
            self._signed.get(address),
            *certifier.strays(address),
            *certifier.ahead(address)[-1:],
        )
        recalled = (
            signed for some in self._recalled.values() for by, signed in some if by == address
        )
        for statement in filter(None, (*known, *recalled)):
            if certifier.contradicts(statement):
                return (
                    f"{data(address)} has signed block {statement.number} of another history, so it signs nothing "
                    "more; the members must replace it by a new key"
                )
            if statement.number > certifier.head:
                return f"{data(address)} waits for block {statement.number}, which it has signed before"
        return None

    def _store_held(self) -> None:
        row = msgspec.msgpack.encode((self._held_term, self._held))
        self._effects.persist({HELD_KEYS_ROW: row}, sync=True)

    def _store(self) -> int:
        return self._effects.persist(
            {ATTESTED_ROW: msgspec.msgpack.encode(self._signed)}, sync=True
        )


class InheritedChanges:
    """The rule changes that a producer of revision 4 has scheduled for after the block that introduces members.

    Nobody has approved them, but such a chain is valid, and may well be honest. So the members decide when one is
    due. None signs the last block before it, or any later one, until its operator accepts the change or the others
    have certified that block.

    Other members could appoint a producer even while nothing is certified. So if the change sets the members or
    the threshold, a follower doesn't import that block either, until it is accepted or certified.
    """

    def __init__(self, reader: Reader, certificates: Certificates) -> None:
        self._chain: Final = RootStore(reader)
        self._certificates: Final = certificates
        self._changes: dict[Epoch, RuleChange] | None = None

    def obstacle(self, signed: int) -> str | None:
        """Return why a key that has signed up to block `signed` may sign no further, or None if it may."""
        return next((self.objection(block) for block in self.due() if block.number > signed), None)

    def objection(self, block: RootBlock) -> str:
        """Return the message for the operator about `block`, the last block before an inherited change."""
        return (
            f"{self.description(block)}. A member that wants the change runs {accepting(block.number)}; if too few "
            f"do, run `quarkparsec pause`, rewind to block {block.number - 1} if there are later ones, and appoint "
            "another producer"
        )

    def description(self, block: RootBlock) -> str:
        """Describe the unapproved rule change that takes effect after `block`, for a message to the operator."""
        return (
            f"block {block.number + 1} changes {' and '.join(self._rules_in(block))} as the producer has scheduled "
            "before the members came, without their approval"
        )

    def replaces_members(self, block: RootBlock) -> bool:
        """Return whether an inherited change sets the members or the threshold after `block`."""
        return not {"members", "threshold"}.isdisjoint(self._rules_in(block))

    def accept(self, number: int, held: RootBlock | None) -> bool:
        """Record that the operator accepts the change after block `number`. `held` is the block whose import waits
        for that, if any. Return whether a change was waiting at block `number`."""
        if is_due := any(block and block.number == number for block in (*self.due(), held)):
            self._unaccepted().pop(Epoch(number), None)
        return is_due

    def due(self) -> list[RootBlock]:
        """Return the blocks at which signing stops: each stored, uncertified block that directly precedes an
        inherited change that the operator hasn't accepted."""
        certified = self._certificates.certified
        blocks = (self._chain.block(number) for number in self._unaccepted() if certified < number)
        return [block for block in blocks if block and self._rules_in(block)]

    def _rules_in(self, block: RootBlock) -> list[str]:
        """Return the names of the rules that an inherited change sets after `block`; none if the members have
        withdrawn the change."""
        change = self._unaccepted().get(block.number)
        if change is None or not block.upcoming or block.upcoming[0].block != change.block:
            return []
        return [name for name in change.values if name in block.upcoming[0].values]

    def _unaccepted(self) -> dict[Epoch, RuleChange]:
        """Return the inherited changes that the operator hasn't accepted, by the number of the last block before
        each. They are read once, from the block that introduced the members."""
        if self._changes is None and (first := self._certificates.authority.introduction):
            later = self._chain.require(first.number).upcoming[1:]
            self._changes = {Epoch(change.block - 1): change for change in later}
        return self._changes or {}


def accepting(number: int) -> str:
    """Return the part of a message that names the command with which an operator accepts block `number`."""
    return f"`quarkparsec add-key member` again with `--accept {number}`"


class Expiries:
    """Checks the expiry of recorded proposals against the member's own clock.

    The producer chooses the timestamps, and may keep them in the past. So a valid block can record a proposal long
    after its expiry. A member doesn't help to certify a block that may be backdated. It can't tell that from an
    honest block made while it was offline, so it continues once the others have certified the block or its
    operator accepts it.
    """

    def __init__(self, reader: Reader, certifier: Certifier) -> None:
        self.clock_s: int | None = None
        """The wall clock's time, once it has been read."""
        self._chain: Final = RootStore(reader)
        self._certifier: Final = certifier
        self._searched = 0
        """The head at the last `_search`."""
        self._expiries: Final[dict[int, int]] = {}
        """By block number, the expiry time of the proposal that the block records. Accepted blocks are removed."""

    def obstacle(self, signed: int) -> str | None:
        """Return why a key that has signed up to block `signed` may sign no further, or None if it may."""
        for number in self._late():
            if number > signed:
                return (
                    f"block {number} records a proposal that expired at {time_text(self._expiries[number])}, before "
                    "this member could sign it, so the block may be backdated. If the change is still wanted, run "
                    f"{accepting(number)}; if not, appoint another producer before that block"
                )
        return None

    def accept(self, number: int) -> bool:
        """Record that the operator accepts block `number`. Return whether its proposal had expired."""
        if is_late := number in self._late():
            del self._expiries[number]
        return is_late

    def _late(self) -> list[int]:
        """Return the uncertified blocks whose proposals have expired, in order. Until the clock is read, all count
        as expired."""
        self._search()
        return sorted(
            number
            for number, expires in self._expiries.items()
            if number > self._certifier.certificates.certified
            and (self.clock_s is None or self.clock_s >= expires + GRACE_S)
        )

    def _search(self) -> None:
        """Collect the expiry times of the proposals in the blocks since the last search. New rules begin after each
        block that records a proposal, so only the last block of each set of rules is read."""
        number: int = self._certifier.head
        while number > self._searched and (block := self._chain.block(Epoch(number))):
            if (change := approved_in(block.upcoming)) and change.expires:
                self._expiries[number] = change.expires
            number = min(number, block.rules.since) - 1 if block.rules else 0
        self._searched = self._certifier.head
