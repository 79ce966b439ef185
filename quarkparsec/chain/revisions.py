"""The revisions of the rules.

A *revision* is a change of rules that a release brings. No block records it beforehand: a block just names a higher
one than its parent. Only on a chain with members, it is a change like any other, which needs their approval.
"""

from __future__ import annotations

from typing import Final

ONLY_GAS_DECIDES: Final = 1
"""The revision from which no transaction is given up (`runners.trial`), and Lua's prices bound its time."""

SHARED_CALLS: Final = 1
"""The revision from which a call of lane 2 may have several transactions (`legs`)."""

RUNS_ANYWHERE: Final = 2
"""The revision from which a call may run in any shard, and a shard keeps references to the code that it borrows."""

FEE_RULES: Final = 3
"""The revision from which a chain can have rules for its base fee, and a deny-list."""

CHECKED_PLACES: Final = 4
"""The revision from which a follower checks the keys and accounts that the producer has chosen."""

MEMBERS_AND_ROLES: Final = 4
"""The revision from which a chain can have members, and roles for its senders and deployers."""

CERTIFIED_LANDMARKS: Final = 5
"""The revision from which all members sign landmarks, so that snap sync never takes the producer's word for them."""

DIRECT_MINTS: Final = 5
"""The revision from which a chain can have a minter that runs no code of its recipients. A new chain has."""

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
"""The revision from which no scheduled change outlasts the coming of members, nor a scheduled producer the approval
of an earlier one (`members.scheduling`)."""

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

LATEST_REVISION: Final = GROWING_LIMITS
"""The revision to which this release takes a chain."""


def allows_sums(revision: int, *, any_key: bool) -> bool:
    """Whether a chain's followers accept a call in any shard, as sums need (`shard.lanes.sums`)."""
    return any_key and revision >= CHECKED_PLACES


def upgrade_advice(revision: int, known: int) -> str:
    """What a node is told, or says, when the chain has a revision that it doesn't know."""
    return (
        f"the chain goes on with revision {revision} of the rules, and this node knows only revision {known}. "
        "Nothing is wrong with the chain: this node must be upgraded, with all its processes"
    )
