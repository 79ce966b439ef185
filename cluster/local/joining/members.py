"""`--members`: the followers on this machine become the members of the first cluster's chain, to try that out.

The launcher does what their operators would: it gives each a key, and then names them in a change of rules.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from typing import Any, Final

from rich.console import Console

from cluster.following.keys import MEMBER_KEY_FILE, add_key, read_keys
from cluster.local.directory.admin_port import admin_client
from cluster.local.directory.layout import DataDirectory
from quarkparsec.chain.members.quorum import usual_threshold
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, Rejected, Unavailable

_RETRY_S: Final = 0.2


async def announce_members(
    console: Console, first: DataDirectory, followers: Sequence[DataDirectory], timeout_s: float
) -> None:
    """Give the chain these members, unless it has some, and print who they are."""
    try:
        lines = [*_lines(await _rules_with_members(first, followers, timeout_s), followers)]
    except (InvalidInput, Rejected, Unavailable, OSError) as error:
        lines = [f"Warning: the chain has got no members: {error}"]
    console.print("\n".join(lines), soft_wrap=True, highlight=False, markup=False)


async def _rules_with_members(
    first: DataDirectory, followers: Sequence[DataDirectory], timeout_s: float
) -> Any:
    rules = (await _ask(first, timeout_s, "admin_status"))["rules"]
    for each in (rules, *rules["upcoming"]):
        if each.get("members"):
            return rules | each
    members = []
    for follower in followers:
        path = follower.path / MEMBER_KEY_FILE
        address = data(next(iter(read_keys(path)), None) or add_key(path))
        await _ask(follower, timeout_s, "admin_beginAttesting", address)
        members.append({"address": address, "label": follower.path.name})
    change = {"members": members, "threshold": usual_threshold(len(members))}
    return (await _ask(first, timeout_s, "admin_changeRules", change))["after"]


def _lines(rules: Any, followers: Sequence[DataDirectory]) -> Iterator[str]:
    paths = [each.path / MEMBER_KEY_FILE for each in followers]
    files = {data(address): path for path in paths for address in read_keys(path)}
    for member in sorted(rules["members"], key=lambda each: each["label"]):
        where = files.get(member["address"], "none of these clusters")
        yield f"member     {member['label']} {member['address']} (key in {where})"
    yield f"threshold  {int(rules['threshold'], 16)} of {len(rules['members'])} must sign"


async def _ask(directory: DataDirectory, timeout_s: float, method: str, *params: object) -> Any:
    """A cluster that has just started, or that is catching up, refuses for a while."""
    clock = asyncio.get_running_loop()
    deadline_s = clock.time() + timeout_s
    async with admin_client(directory.path) as admin:
        while True:
            try:
                return await admin.call(method, *params)
            except (Rejected, Unavailable):
                if clock.time() > deadline_s:
                    raise
            await asyncio.sleep(_RETRY_S)
