"""An etcd member that has no usable data joins the others.

etcd refuses a member that it knows and that comes back empty or outdated: it may have confirmed entries that it has
forgotten. So the others first have to remove it, and then add it as a new one, which copies everything. They can only
do so while they are a majority without it. A member that is moving to this host only waits until the planner adds it.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import closing
from typing import Final

from cluster.limits import ETCD_TIMEOUT_MS, HOST_CHANGE_MS
from cluster.master.etcd import Access, Etcd, get
from cluster.master.etcd_membership import ListedMember, add_member, list_members, remove_member
from quarkparsec.errors import Rejected, Unavailable

_REST_S: Final = 0.5


def rejoin(others: Access, peer_url: str, *, is_learner: bool) -> dict[str, str]:
    """Have the `others` replace the member at `peer_url` by a new one. Raises Unavailable.

    Returns the URLs of the other members, by their names. It does no harm to repeat this until the member starts.
    """

    def replace(etcd: Etcd) -> list[ListedMember]:
        members = list_members(etcd)
        for member in tuple(members):
            if member.peer_url == peer_url and member.has_started:
                members = remove_member(etcd, member)
        if any(member.peer_url == peer_url for member in members):
            return members
        if len(members) > len(others.endpoints):
            raise Rejected("etcd has all its members, so another host has taken this one's place")
        return add_member(etcd, peer_url, is_learner=is_learner)

    return _until_listed(others, peer_url, replace)


def await_admission(others: Access, peer_url: str) -> dict[str, str]:
    """Wait until the planner has added a member at `peer_url`. Returns what `rejoin` does. Raises Unavailable."""

    def look(etcd: Etcd) -> list[ListedMember]:
        members = list_members(etcd)
        if not any(member.peer_url == peer_url and not member.has_started for member in members):
            raise Rejected("the leading master hasn't added it")
        return members

    return _until_listed(others, peer_url, look)


def are_a_majority(others: Access) -> bool:
    """Whether the `others` serve a read, which takes a majority."""
    with closing(Etcd(others)) as etcd:
        try:
            etcd.read([get("/")], ETCD_TIMEOUT_MS)
        except (Rejected, Unavailable):
            return False
    return True


def _until_listed(
    others: Access, peer_url: str, attempt: Callable[[Etcd], list[ListedMember]]
) -> dict[str, str]:
    deadline_s = time.monotonic() + HOST_CHANGE_MS / 1000
    with closing(Etcd(others)) as etcd:
        while True:
            try:
                members = attempt(etcd)
                break
            except (Rejected, Unavailable) as error:
                if time.monotonic() > deadline_s:
                    raise Unavailable(
                        "this etcd member needs a copy of the data, and the others can't take it in yet. "
                        f"They do so once all of them work, or have been removed: {error}"
                    ) from error
            time.sleep(_REST_S)
    return {
        member.name or member.id: member.peer_url
        for member in members
        if member.peer_url != peer_url
    }
