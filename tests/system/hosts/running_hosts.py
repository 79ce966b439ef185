"""A cluster on three hosts, set up as docs/how-to/three-hosts.md says, with the accounts of the development chain."""

import re
from collections.abc import Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

from web3 import HTTPProvider, Web3

from tests.patience import wait_for
from tests.system.hosts.guide import HOSTS, MAIN_PART, Guide
from tests.system.hosts.network import Network, address
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused

RPC_PORT: Final = 8545

NEW_GENESIS: Final = re.compile(r"^quarkparsec new-genesis .*$", re.MULTILINE)


class RunningHosts:
    """Three running hosts, as a context."""

    def __init__(self, folder: Path, spare: int = 0, flags: str = "") -> None:
        """`flags`: further ones of `new-cluster`."""
        self._flags: Final = flags
        self.network: Final = Network(len(HOSTS) + spare)
        self._folder: Final = folder
        self._guide: Guide | None = None

    def __enter__(self) -> Self:
        self.network.__enter__()
        try:
            self._guide = Guide(self.network, self._folder, self._edited)
            self._guide.follow(MAIN_PART)
            self.until_whole()
        except BaseException:
            self.network.__exit__(None, None, None)
            raise
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.network.__exit__(kind, error, trace)

    def _edited(self, commands: str) -> str:
        return _with_development_chain(commands).replace(
            "new-cluster", f"new-cluster {self._flags}"
        )

    def web3(self) -> Web3:
        """web3.py at the first host's gateway."""
        return Web3(HTTPProvider(url(1)))

    def master(self) -> int:
        """The host whose master leads."""
        return _host(wait_for(lambda: view(1), "the first gateway doesn't answer")["master"])

    def leader(self, shard_id: int) -> int:
        """The host whose slave leads a shard."""
        found = wait_for(lambda: view(1), "the first gateway doesn't answer")
        return _host(found["shards"][shard_id]["slave"])

    def until_whole(self) -> None:
        """Wait until every gateway is connected to all slaves, and all shards take part."""
        wait_until_whole()

    def stop(self) -> None:
        """Press Ctrl-C on all hosts."""
        self.guide.interrupt()

    def data(self) -> Path:
        """A data directory that shows the databases of all hosts."""
        whole = self._folder / "whole"
        whole.mkdir(exist_ok=True)
        for host in HOSTS:
            for path in (self.guide.home(host) / "data").iterdir():
                if not (whole / path.name).exists():
                    (whole / path.name).symlink_to(path)
        return whole

    @property
    def guide(self) -> Guide:
        assert self._guide is not None, "the hosts don't run yet"
        return self._guide


def wait_until_whole(slaves: int = len(HOSTS), hosts: Sequence[int] = HOSTS) -> None:
    """Wait until every gateway is connected to so many slaves, and all shards take part."""
    wait_for(
        lambda: all(_is_whole(view(host), slaves) for host in hosts),
        "the hosts don't come together",
    )


def url(host: int) -> str:
    """The URL of a host's gateway."""
    return f"http://{address(host)}:{RPC_PORT}"


def view(host: int) -> Any:
    """What a host's gateway says about the cluster; None if it doesn't answer."""
    try:
        return JsonRpc(url(host)).request("qp_getCluster")
    except NoAnswer, Refused:
        return None


def backed_up_block(host: int) -> int:
    """The last block that the continuous backup can restore, according to a host; -1 if there is none."""
    backup = (view(host) or {}).get("backup") or {}
    return int(backup["block"], 16) if backup.get("fullBlock") and backup["block"] else -1


def _is_whole(found: Any, slaves: int) -> bool:
    return (
        found is not None
        and not found["trouble"]
        and all(shard["available"] for shard in found["shards"])
        and [slave["connected"] for slave in found["slaves"]] == [True] * slaves
    )


def _host(name: str) -> int:
    """The host of a process. Processes are numbered from 0, and hosts from 1."""
    return int(name.rsplit("-", 1)[1]) + 1


def _with_development_chain(commands: str) -> str:
    return NEW_GENESIS.sub("cp genesis/devnet.json genesis.json", commands)
