"""A lease in etcd, and the leader key that depends on it.

If the lease isn't renewed, etcd deletes the key, and another master may create its own. The old master can't ask etcd
about that, because etcd may be what it lost. So it counts the time itself, from before each renewal was sent: by its
own clock, its leadership ends before etcd's lease does.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Final

from cluster.limits import ETCD_ATTEMPT_MS, ETCD_TIMEOUT_MS
from cluster.master.etcd import Etcd, get, put, was_created
from cluster.master.etcd_log import Claim, Deposed
from quarkparsec.errors import Rejected, Unavailable

LEASE_S: Final = 2
"""etcd forgets a master that hasn't renewed its lease for this long. The least that etcd grants by default."""

_MARGIN_MS: Final = 100
"""A master stops this much before its lease ends, in case its clock is slower than etcd's."""


class LeaderLease:
    """One master's attempt to lead, used by one thread. Any thread may ask how long it lasts."""

    def __init__(self, etcd: Etcd, leader_key: str, name: str, now_ms: Callable[[], int]) -> None:
        """`now_ms` must go on while the machine is suspended."""
        self._etcd: Final = etcd
        self._leader_key: Final = leader_key
        self._name: Final = name
        self._now_ms: Final = now_ms
        self._id = ""
        self._revision = 0
        self._until_ms = 0

    @property
    def claim(self) -> Claim:
        """What this master's transactions depend on."""
        return Claim(self._revision, self.left_ms)

    def left_ms(self) -> int:
        """For how long no other master can lead."""
        return max(0, self._until_ms - self._now_ms())

    def end(self) -> None:
        """Stop leading, before etcd knows."""
        self._until_ms = 0

    def win(self) -> bool:
        """Create the leader key. Returns False if another master has one. Raises Unavailable."""
        began_ms = self._now_ms()
        self._id = self._etcd.request("lease/grant", {"TTL": LEASE_S}, ETCD_TIMEOUT_MS)["ID"]
        mine = put(self._leader_key, self._name.encode(), self._id)
        _, read = self._etcd.commit(
            [was_created(self._leader_key, 0)],
            [mine, get(self._leader_key)],
            [get(self._leader_key)],
            ETCD_TIMEOUT_MS,
        )
        (leader,) = read[-1]
        self._revision = leader.created
        self._set_end(began_ms, LEASE_S)
        return leader.lease == self._id

    def renew(self) -> None:
        """Make the lease last longer. Raises Deposed if it has ended, or if nobody knows."""
        began_ms = self._now_ms()
        try:
            answer = self._etcd.request("lease/keepalive", {"ID": self._id}, self.left_ms())
        except Unavailable as error:
            raise Deposed(f"the lease of this master couldn't be renewed: {error}") from error
        left_s = int(answer.get("TTL", 0))
        if not left_s:
            raise Deposed("the lease of this master has ended")
        self._set_end(began_ms, left_s)

    def revoke(self) -> None:
        """Let another master lead at once."""
        self.end()
        if self._id:
            with contextlib.suppress(Unavailable, Rejected):
                self._etcd.request("lease/revoke", {"ID": self._id}, ETCD_ATTEMPT_MS)

    def _set_end(self, began_ms: int, left_s: int) -> None:
        self._until_ms = began_ms + left_s * 1000 - _MARGIN_MS
