"""The settings that the chain holds, or the masters beside it: rules, shards, slaves, sources and the autopilot."""

from __future__ import annotations

import os
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

from cluster.commands.auditing.opening import FOLDER_PREFIX
from cluster.configuration.cluster_file import ClusterConfig
from cluster.disk.checkpoint import copy_to_inspect, is_database
from cluster.disk.leveldb import LevelDBStore
from cluster.local.directory.admin_port import ask_admin
from cluster.local.directory.layout import DataDirectory
from cluster.migration.directory import check_is_current
from quarkparsec.chain.genesis import Genesis
from quarkparsec.codec.durations import duration_text
from quarkparsec.errors import Unavailable
from quarkparsec.following.urls import shown_url
from quarkparsec.interfaces.store import Reader
from quarkparsec.jsonrpc.views.rules import rules_view, values_view
from quarkparsec.root.following.role import NetworkSettings, StoredRole
from quarkparsec.root.store import RootStore
from quarkparsec.wire.autopilot import COPY_MB_PER_S, AutopilotSettings

AUTOPILOT: Final = ("max-shards", "autopilot.on", "autopilot.replace-after", "autopilot.copy-rate")


class ChainSettings(NamedTuple):
    """The values at a block, by their names."""

    block: int
    values: dict[str, Any]


def asked(directory: DataDirectory) -> ChainSettings:
    """What a running cluster says. One of an earlier release says less. Raises QuarkparsecError."""
    status = ask_admin(directory.path, "admin_status")
    values = {
        "shards": int(status["shardCount"], 16),
        "slaves": len(status["slaves"]),
        **_rules(status.get("rules", {})),
    }
    if network := status.get("network"):
        if network["role"] != "follower":
            values["follow"] = []
        elif network["sources"]:  # it names none before it has begun to ask them
            values["follow"] = [it["url"] for it in network["sources"]]
    if view := status.get("autopilot"):
        most, after_s = int(view["maxShards"], 16), int(view["replaceAfterSeconds"], 16)
        rate = int(view.get("copyMegabytesPerSecond") or hex(COPY_MB_PER_S), 16)
        values |= _autopilot(AutopilotSettings(view["on"], most, after_s * 1_000, 0, rate))
    return ChainSettings(int(status["epoch"], 16), values)


def stored(directory: DataDirectory, config: ClusterConfig, genesis: Genesis) -> ChainSettings:
    """What the newest root chain in the directory has, read from a copy. Raises QuarkparsecError, OSError."""
    check_is_current(directory.path)
    found = []
    where = directory.path if os.access(directory.path, os.W_OK) else None  # for hard links
    for path in filter(is_database, (directory.path / it.name for it in config.masters)):
        with TemporaryDirectory(prefix=FOLDER_PREFIX, dir=where) as folder:
            copy_to_inspect(path, Path(folder, "root"), is_locked=False)
            with closing(LevelDBStore(Path(folder, "root"))) as store:
                found += [_read(store, config, genesis)] if RootStore(store).is_begun() else []
    if not found:
        raise Unavailable("this directory has no root chain")
    return max(found, key=lambda each: each.block)


def at_first(config: ClusterConfig, genesis: Genesis) -> dict[str, Any]:
    """What the files give a new chain."""
    rules = _rules(values_view(genesis.rules))
    return {"shards": genesis.shard_count, **_autopilot(config.autopilot_defaults), **rules}


def _read(store: Reader, config: ClusterConfig, genesis: Genesis) -> ChainSettings:
    chain, role, urls = RootStore(store), StoredRole.read(store), config.follow or ()
    head, topology = chain.head(), chain.topology()
    named = () if role.follows is False else role.sources
    sources = (*named, *urls) if role.is_follower(NetworkSettings(urls, {})) else ()
    values = {
        "shards": head.shard_count,
        "slaves": len(topology.slaves),
        "follow": [shown_url(each) for each in dict.fromkeys(sources)],
        **_autopilot(config.autopilot_defaults.changed_to(topology.autopilot)),
        **_rules(rules_view(head, genesis.rules)),
    }
    return ChainSettings(head.number, values)


def _autopilot(settings: AutopilotSettings) -> dict[str, Any]:
    values = (
        settings.max_shards,
        settings.is_on,
        duration_text(settings.replace_after_ms),
        settings.copy_mb_per_s,
    )
    return dict(zip(AUTOPILOT, values, strict=True))


def _rules(view: dict[str, Any]) -> dict[str, Any]:
    """The rules by their names in JSON-RPC, with decimal numbers."""
    texts = ("fork", "coinbase", "producer", "owner")
    return {
        f"rules.{name}": int(it, 16) if isinstance(it, str) and name not in texts else it
        for name, it in view.items()
        if name not in ("since", "trueBlocks", "nextProposal", "upcoming")
    }
