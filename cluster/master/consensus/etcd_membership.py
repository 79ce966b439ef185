"""etcd's membership: its own list of members, which changes by one member at a time."""

from contextlib import closing
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from cluster.configuration.cluster_file import Endpoint
from cluster.limits import ETCD_TIMEOUT_MS
from cluster.master.consensus.etcd_client import SLOWEST_ANSWER_S, Etcd
from quarkparsec.errors import Unavailable


class ListedMember(NamedTuple):
    """A member as etcd lists it."""

    id: str
    name: str
    peer_url: str
    has_vote: bool
    has_started: bool
    """Whether it has ever run, and reached the others."""

    @property
    def endpoint(self) -> Endpoint:
        """Where clients reach the member: one port below that for the other members."""
        parts = urlsplit(self.peer_url)
        return Endpoint(parts.hostname or "", (parts.port or 0) - 1)


def list_members(etcd: Etcd) -> list[ListedMember]:
    """Return the members, as the one that answers knows them. Raises Rejected, Unavailable."""
    return _ask(etcd, "list", {})


def add_member(etcd: Etcd, peer_url: str, *, is_learner: bool) -> list[ListedMember]:
    """Add a member that hasn't started yet, and return all. Raises Rejected, Unavailable."""
    return _ask(etcd, "add", {"peerURLs": [peer_url], "isLearner": is_learner})


def remove_member(etcd: Etcd, member: ListedMember) -> list[ListedMember]:
    """Remove a member, and return the others. Raises Rejected, Unavailable."""
    return _ask(etcd, "remove", {"ID": member.id})


def promote(etcd: Etcd, learner: ListedMember) -> None:
    """Give a learner its vote. Raises Rejected until it has caught up, and Unavailable."""
    # Other members pass the request on without the login, so it would fail (etcd-io/etcd#20757).
    with closing(_client_of(etcd, _leader(etcd))) as leader:
        _ask(leader, "promote", {"ID": learner.id})


def dismiss(etcd: Etcd, member: ListedMember, staying: ListedMember) -> None:
    """Remove `member` without an election: if it leads, transfer that to `staying` first. Raises Rejected,
    Unavailable.
    """
    if _leader(etcd).id == member.id:
        with closing(_client_of(etcd, member)) as leader:
            leader.move_leader(staying.id)
    with closing(_client_of(etcd, staying)) as client:
        remove_member(client, member)


def _leader(etcd: Etcd) -> ListedMember:
    leader_id = etcd.request("maintenance/status", {}, ETCD_TIMEOUT_MS).get("leader")
    for member in list_members(etcd):
        if member.id == leader_id:
            return member
    raise Unavailable("etcd has no leader")


def _client_of(etcd: Etcd, member: ListedMember) -> Etcd:
    client = Etcd(etcd.access.only([member.endpoint]))
    client.expect(SLOWEST_ANSWER_S)  # no other member could be asked instead
    return client


def _ask(etcd: Etcd, verb: str, body: dict[str, Any]) -> list[ListedMember]:
    answer = etcd.request(f"cluster/member/{verb}", body, etcd.patience_ms)
    return [
        ListedMember(
            member["ID"],
            member.get("name", ""),
            member["peerURLs"][0],
            has_vote=not member.get("isLearner"),
            has_started=bool(member.get("clientURLs")),
        )
        for member in answer.get("members", ())
    ]
