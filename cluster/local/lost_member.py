"""A member of etcd that has lost its data joins anew.

etcd refuses a member that it knows and that comes back empty: it may have confirmed entries that it has forgotten. So
the others first have to remove it, and then add it as a new one, which copies everything. They can only do so while
they are a majority without it.

When all members are new, their folders get a mark. So a folder without data and mark has lost its data.
"""

from __future__ import annotations

import http.client
import json
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from cluster.config import Endpoint
from cluster.disk.durable import make_folder, write_file
from cluster.limits import ETCD_TIMEOUT_MS
from quarkparsec.codec.json_text import read_json
from quarkparsec.errors import Unavailable

_NEW: Final = "new"
"""The name of the mark."""

_PATIENCE_S: Final = 20.0
"""How long to try to replace a member. etcd changes its members only once all others have been connected for five
seconds."""
_REST_S: Final = 0.5

_HEADERS: Final = {"Content-Type": "application/json"}


def mark_as_new(folders: Sequence[Path]) -> None:
    """Create and mark the folders of all members, if none of them has data. A crash may have left some unmarked."""
    if not any((folder / "member").exists() for folder in folders):
        for folder in folders:
            make_folder(folder, private=True)
            write_file(folder / _NEW, b"")


def join_anew(folder: Path, peer_url: str, others: Sequence[Endpoint]) -> bool:
    """If this member's data is lost, replace the member. Returns whether it was lost. Raises Unavailable."""
    if (folder / "member").exists() or (folder / _NEW).exists():
        return False
    deadline_s = time.monotonic() + _PATIENCE_S
    fault = "none answered"
    while time.monotonic() < deadline_s:
        for other in others:
            try:
                _replace(other, peer_url)
            except (OSError, http.client.HTTPException, ValueError) as error:
                fault = str(error)
            else:
                return True
        time.sleep(_REST_S)
    raise Unavailable(
        f"this member of etcd has lost its data, and the others can't replace it yet: {fault}"
    )


def _replace(other: Endpoint, peer_url: str) -> None:
    for member in _ask(other, "member/list", {})["members"]:
        if member["peerURLs"] == [peer_url]:
            _ask(other, "member/remove", {"ID": member["ID"]})
    _ask(other, "member/add", {"peerURLs": [peer_url]})


def _ask(member: Endpoint, path: str, body: dict[str, Any]) -> dict[str, Any]:
    """Ask a member to change the cluster. Raises OSError, HTTPException or ValueError if it doesn't do so."""
    connection = http.client.HTTPConnection(member.host, member.port, ETCD_TIMEOUT_MS / 1000)
    try:
        connection.request("POST", f"/v3/cluster/{path}", json.dumps(body), _HEADERS)
        response = connection.getresponse()
        answer: dict[str, Any] = read_json(response.read())
    finally:
        connection.close()
    if response.status != http.HTTPStatus.OK:
        raise ValueError(answer.get("message", "refused"))
    return answer
