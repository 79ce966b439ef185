"""The revisions of the rules, which are like hard forks.

A *revision* is a change of rules that comes with a release. It isn't scheduled: a block just names a higher revision
than its parent. On a chain with members, however, it is a change like any other, and needs their approval.
"""

from typing import Final

ONLY_GAS_DECIDES: Final = 1
"""The revision from which no run of a transaction is abandoned (`runners.trial`), and Lua's gas prices bound its
time."""

SHARED_CALLS: Final = 1
"""The revision from which several cross-shard transactions may run under one set of locks (`legs`)."""

RUNS_ANYWHERE: Final = 2
"""The revision from which a call may run in any shard, and a shard keeps forwarding pointers to the code that it
borrows."""

FEE_RULES: Final = 3
"""The revision from which a chain can have rules for its base fee, and a deny-list."""

CHECKED_PLACEMENT: Final = 4
"""The revision from which a follower checks the keys and accounts that the producer has chosen."""

MEMBERS_AND_ROLES: Final = 4
"""The revision from which a chain can have members, and roles for its senders and deployers."""

CERTIFIED_LANDMARKS: Final = 5
"""The revision from which all members sign landmarks, so that snap sync never has to trust the producer for them."""

DIRECT_MINTS: Final = 5
"""The revision from which a chain can have a minter that runs no code of its recipients.

That is the default of new chains.
"""

RESERVE_REFILLS: Final = 5
"""The revision from which the rules can let the minter's reserve be refilled."""

ADMINS_SEND: Final = 5
"""The revision from which `role_admins` may send beside a list of senders, even if no sender needs a role."""

SUMMARIES: Final = 5
"""The revision from which a member may sign the summary of a long proposal or appointment in its place."""

APPROVERS: Final = 5
"""The revision from which a member can have a separate address for approvals."""

EXPIRIES: Final = 5
"""The revision from which a proposal can expire."""

APPROVED_SCHEDULES: Final = 5
"""The revision from which a chain's first members inherit no scheduled change, and approving a producer withdraws
those that are scheduled for later blocks (`members.scheduling`)."""

CHILDREN_AT_HOME: Final = 5
"""The revision from which the rules can give a factory's children their home keys (`contract_keys`)."""

GROWING_LIMITS: Final = 6
"""The revision from which the highest number of an appointment, and of a refill, grows with every block. So a signer
who skips to the highest number leaves higher ones to later signers."""

LIVE_SPREADING: Final = 6
"""The revision from which the rules can let the producer spread an existing contract (`live_spreading`)."""

SAVED_DELTAS: Final = 6
"""The revision from which a shard's saved tries have deltas (`state.saved_tries`). Earlier releases can't prove old
states from those, and until then they may still open the database."""

COLLECTED_FEES: Final = 7
"""The revision from which the rules can pay the base fee to the coinbase (`collect_base_fee`)."""

SAVED_GENERATIONS: Final = 7
"""The revision from which a shard's saved tries are grouped into generations (`state.saved_tries`). Earlier releases
can neither find nor delete those."""

STORED_INCLUSIONS: Final = 7
"""The revision from which a shard stores where its transactions stand in the root block (`shard.blocks.inclusion`).
Earlier releases would leave those rows behind when they rewind."""

LATEST_REVISION: Final = COLLECTED_FEES
"""The revision to which this release upgrades a chain."""


def allows_sums(revision: int, *, any_key: bool) -> bool:
    """Return whether calls may run speculatively in all shards at once (`shard.lanes.sums`) under `revision`.

    For that, followers must accept a call in any shard. `any_key` is whether the chain's `contract_calls` has that
    value.
    """
    return any_key and revision >= CHECKED_PLACEMENT


def upgrade_advice(revision: int, known: int) -> str:
    """Return the message for a node that supports only the revision `known`, on a chain that is at `revision`."""
    return (
        f"the chain goes on with revision {revision} of the rules, and this node knows only revision {known}. "
        "Nothing is wrong with the chain: this node must be upgraded, with all its processes"
    )
