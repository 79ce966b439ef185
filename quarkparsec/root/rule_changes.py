"""The master's part in the changes of a chain's rules (`chain.rules`).

*The upgrade* takes a chain to the latest revision, with blocks in execution order ("true" in names). It consists of
writing this release's data format, the *mark*, to the root chain. A new chain gets the mark with its first term, and
an older chain once every process runs this release. The next epoch that opens has the latest rules. Until then, the
chain keeps those that its own format allows.

*A change* that an operator asks for is recorded by the next root block, and holds from a later one. Until that block
is durable, the request lives in memory, so a restarted master has forgotten it. There is one request at a time.

On a chain with members, a change needs their signatures (`chain.members.proposals`), and so does a new revision.
"""

from collections.abc import Iterable
from typing import Any, Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.proposals import Proposal, find_expiry_error, record_change
from quarkparsec.chain.members.scheduling import scheduled, until_members
from quarkparsec.chain.permissions.roles import find_refills_error
from quarkparsec.chain.rules import LATEST_REVISION, ChainRules, RuleChange, revision_of
from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.root.blocks import still_upcoming
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.root.live_spreading import NOT_WITH_SAME_KEY
from quarkparsec.root.signers.role import Role
from quarkparsec.root.store import RootStore, upgrade_batch
from quarkparsec.types import Epoch
from quarkparsec.versions import DATA_FORMAT, FIRST_FORMAT, FORMAT_ROW, TRUE_BLOCKS_FORMAT


class Outlook(NamedTuple):
    """The effect of a change: the block from which it holds, and that block's rules without and with it."""

    block: Epoch
    before: ChainRules
    after: ChainRules
    recorded_by: Epoch
    """The root block that records the change."""
    proposal: str = ""
    """What the members sign to approve it; "" if the chain has none."""


class RuleChanges:
    """Whether the chain is upgraded, and the change that waits for a block."""

    def __init__(
        self, genesis: Genesis, reader: Reader, role: Role, effects: Effects[Any]
    ) -> None:
        self._genesis: Final = genesis
        self._effects: Final = effects
        self._role: Final = role
        data_format = RootStore(reader).data_format()
        self._allows_true_blocks: Final = data_format > FIRST_FORMAT or bool(genesis.producer)
        """Whether the chain could have blocks in execution order even before the upgrade. A producer in the genesis
        file implies that, because no release without such blocks can read the file."""
        self._marked_revision: Final = data_format - TRUE_BLOCKS_FORMAT
        """The revision for the chain's first rules before the upgrade. The genesis file's rules, such as members, may
        need it."""
        self.is_upgraded = data_format == DATA_FORMAT
        """Whether this release's data format is durably recorded in the root chain."""
        self._marking: int | None = None
        """The token of the write that records this release's data format."""
        self.wanted: RuleChange | None = None
        """The requested change, which the next root block records."""

    # --- the upgrade

    def upgrade(self) -> None:
        """Persist this release's data format, unless that is done or under way. Once it is durable, new epochs can
        use the latest revision of the rules."""
        if not self.is_upgraded and self._marking is None:
            self._marking = self._effects.persist(upgrade_batch(), sync=True)

    def begin_term(self, batch: WriteBatch, *, is_new_chain: bool) -> int:
        """Persist `batch`, which begins a term, and return the write's token. A new chain is upgraded to this
        release's data format in the same write."""
        if not is_new_chain:
            return self._effects.persist(batch, sync=True)
        self._marking = self._effects.persist(batch | upgrade_batch(), sync=True)
        return self._marking

    def written(self, token: int) -> None:
        """Record that a write batch is durable."""
        self.is_upgraded |= token == self._marking

    def keep_mark(self, batch: WriteBatch) -> WriteBatch:
        """Return a block's `batch`, with any data format in it replaced by this release's if the upgrade has begun.
        Otherwise a block with older rules would undo the upgrade."""
        return batch | upgrade_batch() if self._is_marked and FORMAT_ROW in batch else batch

    @property
    def _is_marked(self) -> bool:
        """Whether the upgrade's write has been issued, so that all further writes come after it."""
        return self.is_upgraded or self._marking is not None

    def revision_max(self, head: RootBlock) -> int:
        """Return the highest revision that all processes of this cluster know."""
        return LATEST_REVISION if self._is_marked else head.revision

    @property
    def is_awaited(self) -> bool:
        """Whether an operator waits for the next block."""
        return self.wanted is not None or self._role.appointed is not None

    def rules_after(self, parent: RootBlock) -> ChainRules | None:
        """Return the rules for the block after `parent`, or None if the chain still has the old block format.

        They are those that `parent` or a new appointment sets. After the upgrade, they are raised to the latest
        revision, unless the chain has members, who must approve that.
        """
        number, rules = Epoch(parent.number + 1), self._role.appointed or parent.next_rules
        if self.is_upgraded or self._allows_true_blocks:
            rules = rules or self._genesis.rules.made_true(number).revised(
                number, self._marked_revision
            )
        needs_approval = parent.next_rules is not None and parent.next_rules.members
        return (
            rules.revised(number) if rules and self.is_upgraded and not needs_approval else rules
        )

    # --- changes

    def check(self, last: RootBlock, wanted: RuleChange, time_ms: int, *, is_old: bool) -> Outlook:
        """Validate the change `wanted`, as if the block after `last` recorded it, and return a forecast of its
        effect. Raises Rejected.

        `time_ms`: the chain's time. `is_old`: whether the epoch after `last` has begun, and makes a block of data
        format 5.
        """
        self._role.check_produces()
        rules = self.rules_after(last)
        if rules is None or is_old:
            raise Rejected(
                "the chain is upgrading its block format; try again after its next block"
            )
        if self.wanted is not None:
            raise Rejected("another change is being recorded; try again in a moment")
        if (wanted.next_revision or 0) > (known := self.revision_max(last)):
            raise Rejected(
                f"this cluster's processes know only revision {known}; upgrade them all first"
            )
        if wanted.live_spreading and self._genesis.contract_calls != "any_key":
            raise Rejected(NOT_WITH_SAME_KEY)
        # An open epoch may have begun before the upgrade, so only the revision that `last` names is certain.
        recording = revision_of(last.next_rules), last.number + 1
        if fault := find_refills_error(self._genesis.supply, wanted.reserve_refills, *recording):
            raise Rejected(fault)
        outlook = outlook_of(last, rules, wanted)
        if fault := find_expiry_error(wanted, max(time_ms // 1_000, last.header.timestamp)):
            raise Rejected(fault)
        if wanted.signatures:
            self._check_approval(last, wanted)
        text = str(Proposal.after(self._genesis.hash, rules, wanted)) if rules.members else ""
        return outlook._replace(proposal=text)

    def want(self, last: RootBlock, change: RuleChange) -> None:
        """Queue `change`, which has passed `check`, for the block after `last`. Raises Rejected if it lacks the
        members' approval."""
        self._check_approval(last, change)
        self.wanted = change

    def _check_approval(self, last: RootBlock, wanted: RuleChange) -> None:
        """Raise Rejected if the block after `last` couldn't record `wanted`, as when the members' signatures are
        missing."""
        if (rules := self.rules_after(last)) is not None:
            record_change(
                self._genesis.hash, Epoch(last.number + 1), rules, still_upcoming(last), wanted
            )

    def record(self, parent: RootBlock, plan: EpochPlan) -> tuple[RuleChange, ...]:
        """Return the scheduled rule changes that the block after `parent` lists: those left from `parent`, and the
        requested change, which is consumed.

        A newly appointed producer withdraws all that the deposed producer has scheduled. A proposal that has expired
        since it was checked is dropped.
        """
        if self._role.appointed is not None:
            return ()
        upcoming, wanted, self.wanted = still_upcoming(parent), self.wanted, None
        if (rules := plan.rules) is None:
            return upcoming
        if wanted is None or find_expiry_error(wanted, plan.timestamp):
            return until_members(rules, upcoming)  # release 0.9.0 may have scheduled more
        return record_change(self._genesis.hash, Epoch(parent.number + 1), rules, upcoming, wanted)


def outlook_of(last: RootBlock, rules: ChainRules, wanted: RuleChange) -> Outlook:
    """Return from which block `wanted` would apply, and that block's rules without and with it, if the block after
    `last` recorded it. `rules` are those of the recording block. Raises Rejected if the change is too soon, is
    impossible or changes nothing."""
    earliest = Epoch(last.number + 2)
    wanted = wanted._replace(block=wanted.block or earliest)
    if wanted.block < earliest:
        raise Rejected(
            f"block {wanted.block} is too soon: block {earliest - 1} records the change, "
            f"so it can hold from block {earliest} on"
        )
    if (wanted.min_base_fee or wanted.fixed_base_fee) and not last.header.base_fee:
        raise Rejected("this chain always has free gas, so it has no lowest or fixed base fee")
    upcoming = still_upcoming(last)
    before = _rules_at(rules, upcoming, wanted.block)
    after = _rules_at(rules, scheduled(rules, upcoming, wanted), wanted.block)
    if after._replace(since=before.since) == before:
        raise Rejected(f"block {wanted.block} has these rules already")
    return Outlook(wanted.block, before, after, Epoch(earliest - 1))


def _rules_at(rules: ChainRules, upcoming: Iterable[RuleChange], block: Epoch) -> ChainRules:
    for change in upcoming:
        rules = rules.changed(change) if change.block <= block else rules
    return rules
