"""An etcd member that has no data joins the others.

etcd refuses a member that it knows and that comes back empty: it may have confirmed entries that it has forgotten. So
the others first have to remove it, and then add it as a new one, which copies everything. They can only do so while
they are a majority without it. A member at a new address joins in the same way.
"""

from __future__ import annotations

import time
from collections.abc import Collection
from contextlib import closing
from functools import partial
from typing import Any, Final

from cluster.limits import ETCD_TIMEOUT_MS, HOST_CHANGE_MS
from cluster.master.etcd import Access, Etcd
from quarkparsec.errors import Rejected, Unavailable

_REST_S: Final = 0.5


def join(others: Access, peer_url: str, former: Collection[str] = ()) -> dict[str, str]:
    """Make room for an empty member, in place of those at its own and at its `former` URLs. Raises Unavailable.

    Returns the URLs of the other members, by their names. It does no harm to repeat this until the member starts.
    """
    deadline_s = time.monotonic() + HOST_CHANGE_MS / 1000
    with closing(Etcd(others)) as etcd:
        while True:
            try:
                members = _replace(etcd, peer_url, former, len(others.endpoints))
                break
            except (Rejected, Unavailable) as error:
                if time.monotonic() > deadline_s:
                    raise Unavailable(
                        "this etcd member has no data, and the others can't take it in yet. They "
                        f"do so once all of them work, or are being replaced, too: {error}"
                    ) from error
            time.sleep(_REST_S)
    urls = {each.get("name") or each["ID"]: each["peerURLs"][0] for each in members}
    return {name: url for name, url in urls.items() if url != peer_url}


def remove(others: Access, peer_url: str) -> None:
    """Remove the member at a URL, if there is one. Raises Rejected, Unavailable."""
    with closing(Etcd(others)) as etcd:
        for member in _ask(etcd, "list", {}):
            if member["peerURLs"][0] == peer_url:
                _ask(etcd, "remove", {"ID": member["ID"]})


def _ask(etcd: Etcd, verb: str, body: dict[str, Any]) -> list[dict[str, Any]]:
    return list(etcd.request(f"cluster/member/{verb}", body, ETCD_TIMEOUT_MS)["members"])


def _replace(
    etcd: Etcd, peer_url: str, former: Collection[str], others_max: int
) -> list[dict[str, Any]]:
    ask = partial(_ask, etcd)
    members = ask("list", {})
    for member in tuple(members):
        url, has_run = member["peerURLs"][0], bool(member.get("clientURLs"))
        if has_run if url == peer_url else url in former:
            members = ask("remove", {"ID": member["ID"]})
    if all(member["peerURLs"][0] != peer_url for member in members):
        if len(members) > others_max:
            raise Rejected("etcd has all its members, so another host has taken this one's place")
        members = ask("add", {"peerURLs": [peer_url]})
    return members
