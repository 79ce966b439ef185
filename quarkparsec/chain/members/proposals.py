"""Proposals: on a chain with members, a change of rules needs their signatures of a text such as this.

    QuarkParsec chain 0x…: proposal 3
    Expires at 2027-01-31T12:00:00Z
    Change these rules from the next block on:
    gas_limit: 60000000
    members:
    - 0x… Bank A
    - 0x… Bank B (approver 0x…)

The number counts the chain's approved proposals, so signatures can't be replayed. The block that records the change
has the proposal and its signatures in the `approval` of a change for its next block. That raises the count, even if
the new values take effect only later. Followers recompute the block's upcoming changes from that approval.
"""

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
"""The rules that are lists → how a proposal writes an empty one."""
_ACCOUNTS: Final = ("coinbase", "producer", "owner")
_FLAGS: Final = (
    "spread_contracts",
    "sender_roles",
    "deployer_roles",
    "direct_mints",
    "children_at_home",
    "live_spreading",
    "collect_base_fee",
)


class Proposal(NamedTuple):
    """A numbered change of rules for one chain. A `change.block` of 0 means the block after the recording one."""

    genesis_hash: Hash32
    number: int
    change: RuleChange

    @classmethod
    def after(cls, genesis_hash: Hash32, rules: ChainRules, change: RuleChange) -> Proposal:
        """Return `change` as the next proposal of a chain with `rules`."""
        return cls(genesis_hash, rules.proposals + 1, change)

    def __str__(self) -> str:
        block = f"block {self.change.block}" if self.change.block else "the next block"
        head = f"QuarkParsec chain {data(self.genesis_hash)}: proposal {self.number}"
        if self.change.expires is not None:
            head += f"\nExpires at {time_text(self.change.expires)}"
        lines = (line for rule in self.change.values.items() for line in _format_rule(*rule))
        return "\n".join((head, f"Change these rules from {block} on:", *lines))

    def summary(self, revision: int) -> str:
        """Return the short message that a member may sign in place of a long proposal.

        Returns "" if the proposal is short enough, or if `revision` allows no summaries. A summary has the length of
        each list instead of its lines, and a hash of the whole text that `sha256sum` can check. If nearly all rules
        change at once, even that is too long, and only the heading and the hash remain.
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
        """Parse the text of a proposal, with any line ends. Raises InvalidInput if it was edited in any other way."""
        text = "\n".join(line.rstrip() for line in text.strip().splitlines())
        if (head := _HEAD.match(text)) is None:
            raise InvalidInput(
                "the text is not a proposal: it must begin as `change-rules` has written it"
            )
        if _HASH_LABEL in text:
            raise InvalidInput("this is only a summary: name the file with the whole proposal")
        try:
            values = {
                name: _parse_rule(name, written.strip())
                for name, written in _RULE.findall(text, head.end())
            }
            expires = parse_time(head[3]) if head[3] else None
            change = RuleChange(Epoch(int(head[4] or 0)), expires=expires, **values)
            found = cls(Hash32(parse_data(head[1])), int(head[2]), change)
            if str(found) == text and RuleChange.from_item(rlp.decode(change.encode())) == change:
                return found
        except InvalidInput, OverflowError, TypeError, ValueError:
            pass
        raise InvalidInput("the proposal has been edited; let `change-rules` write another one")


def record_change(
    genesis_hash: Hash32,
    number: Epoch,
    rules: ChainRules,
    upcoming: tuple[RuleChange, ...],
    wanted: RuleChange,
) -> tuple[RuleChange, ...]:
    """Return the upcoming changes of block `number` after it records the change `wanted`.

    `rules` are the block's rules, and `upcoming` its schedule so far. On a chain with members, their signatures are
    verified, and stored as the `approval` of a change for the next block. Raises Rejected.
    """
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


def find_expiry_error(change: RuleChange, time_s: int) -> str | None:
    """Return the error if the proposal `change` has expired at the timestamp `time_s`, or else None."""
    if change.expires is None or time_s < change.expires:
        return None
    return f"the proposal expired at {time_text(change.expires)}; the members must sign a new one"


def approved_in(upcoming: tuple[RuleChange, ...]) -> RuleChange | None:
    """Return the signed proposal that a block with the schedule `upcoming` claims to record, or None.

    The signatures aren't verified. Raises InvalidInput.
    """
    approval = upcoming[0].approval if upcoming else None
    return None if approval is None else RuleChange.from_item(rlp.decode(approval))


def _format_rule(name: str, value: Any) -> Iterator[str]:
    """Yield the lines of a proposal that set the rule `name` to `value`."""
    if name in _EMPTY_LISTS and value:
        yield f"{name}:"
        for item in sorted(value):
            yield (f"- {item.text}" if name == "members" else f"- {data(item)}")
    elif name in _EMPTY_LISTS:
        yield f"{name}: {_EMPTY_LISTS[name]}"
    else:
        yield f"{name}: {data(value) if name in _ACCOUNTS else str(value).lower()}"


def _parse_rule(name: str, text: str) -> object:
    """Parse the value of the rule `name` from its `text` in a proposal. Raises InvalidInput, ValueError."""
    if name in _EMPTY_LISTS:
        lines = [] if text == _EMPTY_LISTS[name] else text.splitlines()
        items = [line.removeprefix("- ") for line in lines]
        return (
            tuple(map(_parse_member, items))
            if name == "members"
            else frozenset(map(_parse_account, items))
        )
    if name in _ACCOUNTS:
        return _parse_account(text)
    if name in _FLAGS:
        return text == "true"
    return text if name == "fork" else int(text)


def _parse_member(text: str) -> ChainMember:
    named, _, approver = text.removesuffix(")").partition(" (approver ")
    address, _, label = named.partition(" ")
    return ChainMember(
        _parse_account(address), label, approver=_parse_account(approver) if approver else None
    )


def _parse_account(text: str) -> Recipient:
    return Recipient(parse_data(text, size=RECIPIENT_BYTES))
