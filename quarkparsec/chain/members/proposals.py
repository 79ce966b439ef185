"""Proposals: on a chain with members, a change of rules needs their signatures of a text such as this.

    QuarkParsec chain 0x…: proposal 3
    Expires at 2027-01-31T12:00:00Z
    Change these rules from the next block on:
    gas_limit: 60000000
    members:
    - 0x… Bank A
    - 0x… Bank B (approver 0x…)

The number counts the chain's approved proposals, so the signatures hold once. The block that records the change has
the proposal and its signatures in the `approval` of a change for its next block. That raises the count, even if the
new values hold only later. Followers make the block's upcoming changes again from that approval.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from hashlib import sha256
from typing import Any, Final, NamedTuple

from quarkparsec.chain.members.attestations import split_signatures
from quarkparsec.chain.members.quorum import ChainMember
from quarkparsec.chain.members.scheduling import scheduled
from quarkparsec.chain.revisions import SUMMARIES
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.codec.times import parse_time, time_text
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Hash32, Recipient

SIGNABLE_BYTES: Final = 1_024
"""The longest message that a Trezor One signs. A longer proposal has a summary, which is never longer than this."""

_HEAD: Final = re.compile(
    r"QuarkParsec chain (0x[0-9a-f]{64}): proposal (\d{1,18})\n"
    r"(?:Expires at (.+)\n)?"
    r"Change these rules from (?:the next block|block (\d{1,20})) on:\n"
)
_RULE: Final = re.compile(r"^(\w+):(.*(?:\n- .*)*)", re.MULTILINE)

_HASH_LABEL: Final = "SHA-256 of the whole proposal:"

_EMPTY_LISTS: Final = {
    "senders": "no list",
    "deployers": "no list",
    "denied_senders": "nobody",
    "role_admins": "nobody",
    "members": "nobody",
}
_ACCOUNTS: Final = ("coinbase", "producer", "owner")
_FLAGS: Final = (
    "spread_contracts",
    "sender_roles",
    "deployer_roles",
    "direct_mints",
    "children_at_home",
    "live_spreading",
)


class Proposal(NamedTuple):
    """A change of rules for one chain, once. Block 0 stands for the one after the block that records it."""

    genesis_hash: Hash32
    number: int
    change: RuleChange

    @classmethod
    def after(cls, genesis_hash: Hash32, rules: ChainRules, change: RuleChange) -> Proposal:
        """The proposal that a block with these rules can record."""
        return cls(genesis_hash, rules.proposals + 1, change)

    def __str__(self) -> str:
        block = f"block {self.change.block}" if self.change.block else "the next block"
        head = f"QuarkParsec chain {data(self.genesis_hash)}: proposal {self.number}"
        if self.change.expires is not None:
            head += f"\nExpires at {time_text(self.change.expires)}"
        lines = (line for rule in self.change.values.items() for line in _lines(*rule))
        return "\n".join((head, f"Change these rules from {block} on:", *lines))

    def summary(self, revision: int) -> str:
        """What a member may sign in place of a long text, on a chain with this revision; "" if there is nothing.

        It has the length of each list instead of its lines, and a hash of the text that `sha256sum` can check. If
        nearly all rules change at once, even that can be too long. Then the hash alone stands for them.
        """
        text = str(self)
        if revision < SUMMARIES or len(text) <= SIGNABLE_BYTES:
            return ""
        lines = (
            f"{line} a list of {len(self.change.values[line[:-1]])}"
            if line[:-1] in _EMPTY_LISTS
            else line
            for line in text.splitlines()
            if not line.startswith("- ")
        )
        digest = f"{_HASH_LABEL} {sha256(text.encode()).hexdigest()}"
        summary = "\n".join((*lines, digest))
        head = self._replace(change=RuleChange(self.change.block, expires=self.change.expires))
        return summary if len(summary) <= SIGNABLE_BYTES else f"{head}\n{digest}"

    @classmethod
    def read(cls, text: str) -> Proposal:
        """The proposal in a text, whatever its line ends are. Raises InvalidInput."""
        text = "\n".join(line.rstrip() for line in text.strip().splitlines())
        if (head := _HEAD.match(text)) is None:
            raise InvalidInput(
                "this is no proposal: it must begin as `change-rules` has written it"
            )
        if _HASH_LABEL in text:
            raise InvalidInput("this is only a summary: name the file with the whole proposal")
        try:
            values = {
                name: _value(name, written.strip()) for name, written in _RULE.findall(text, head.end())
            }
            expires = parse_time(head[3]) if head[3] else None
            change = RuleChange(Epoch(int(head[4] or 0)), expires=expires, **values)
            found = cls(Hash32(parse_data(head[1])), int(head[2]), change)
            if str(found) == text and RuleChange.from_item(rlp.decode(change.encode())) == change:
                return found
        except (InvalidInput, OverflowError, TypeError, ValueError):
            pass
        raise InvalidInput("the proposal has been edited; let `change-rules` write another one")


def recorded(
    genesis_hash: Hash32,
    number: Epoch,
    rules: ChainRules,
    upcoming: tuple[RuleChange, ...],
    wanted: RuleChange,
) -> tuple[RuleChange, ...]:
    """The upcoming changes of block `number`, which has these rules, if it records one more. Raises Rejected."""
    if wanted.approval or (wanted.signatures and not rules.members):
        raise Rejected("this chain has no members, so its changes need no signatures")
    timed = wanted._replace(block=wanted.block or Epoch(number + 1))
    changes = scheduled(rules, upcoming, timed)
    if not rules.members:
        return changes
    proposal = Proposal.after(genesis_hash, rules, wanted)
    if not wanted.signatures:
        raise Rejected(
            f"{rules.threshold} of this chain's members must approve each change; "
            "`quarkparsec change-rules` writes the proposal for them"
        )
    try:
        signatures = rules.quorum.approving(
            str(proposal), split_signatures(wanted.signatures), proposal.summary(rules.revision)
        )
    except InvalidInput as error:
        raise Rejected(str(error)) from error
    is_next = bool(changes) and changes[0].block == number + 1
    first = changes[0] if is_next else RuleChange(Epoch(number + 1))
    approval = wanted._replace(signatures=b"".join(signatures)).encode()
    return first._replace(approval=approval), *changes[is_next:]


def expiry_fault(change: RuleChange, time_s: int) -> str:
    """Why a block with this timestamp is too late to record a proposed change; "" if it isn't."""
    if change.expires is None or time_s < change.expires:
        return ""
    return f"the proposal expired at {time_text(change.expires)}; the members must sign a new one"


def approved_in(upcoming: tuple[RuleChange, ...]) -> RuleChange | None:
    """The change, with its signatures, that a block with these upcoming ones claims to record. Raises
    InvalidInput."""
    approval = upcoming[0].approval if upcoming else None
    return None if approval is None else RuleChange.from_item(rlp.decode(approval))


def _lines(name: str, value: Any) -> Iterator[str]:
    if name in _EMPTY_LISTS and value:
        yield f"{name}:"
        for item in sorted(value):
            yield (f"- {item.text}" if name == "members" else f"- {data(item)}")
    elif name in _EMPTY_LISTS:
        yield f"{name}: {_EMPTY_LISTS[name]}"
    else:
        yield f"{name}: {data(value) if name in _ACCOUNTS else str(value).lower()}"


def _value(name: str, text: str) -> object:
    """Raises InvalidInput, ValueError."""
    if name in _EMPTY_LISTS:
        lines = [] if text == _EMPTY_LISTS[name] else text.splitlines()
        items = [line.removeprefix("- ") for line in lines]
        return tuple(map(_member, items)) if name == "members" else frozenset(map(_account, items))
    if name in _ACCOUNTS:
        return _account(text)
    if name in _FLAGS:
        return text == "true"
    return text if name == "fork" else int(text)


def _member(text: str) -> ChainMember:
    named, _, approver = text.removesuffix(")").partition(" (approver ")
    address, _, label = named.partition(" ")
    return ChainMember(_account(address), label, approver=_account(approver) if approver else None)


def _account(text: str) -> Recipient:
    return Recipient(parse_data(text, size=RECIPIENT_BYTES))
