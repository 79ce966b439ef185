"""Draws the answer of `qp_getCluster` for a terminal of 80 columns."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any, Final

from rich.console import Group, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from cluster.command_line.tables import LabelledRows
from cluster.commands.allow_lists import EVERYBODY, NOBODY, how_many
from cluster.commands.members.consequences import unapproved
from cluster.commands.operating.autopilot import autopilot_lines
from cluster.commands.operating.backup_status import backup_rows
from cluster.commands.operating.diagnosis import Findings, since, warnings
from cluster.commands.operating.spread import spreading_lines
from cluster.commands.rule_options import FEE_RULES, shown_fee_rule
from quarkparsec.chain.rules import (
    LATEST_REVISION,
    USUAL_DOUBLING_S,
    USUAL_PERMISSIONS,
    RuleChange,
)
from quarkparsec.codec.plurals import counted
from quarkparsec.jsonrpc.answers.cluster import Process, Replica
from quarkparsec.jsonrpc.answers.qp import ContractLoad, Load, SlotLoad
from quarkparsec.jsonrpc.views.rules import values_view
from quarkparsec.root.survival import survival_text
from quarkparsec.types import Epoch
from quarkparsec.wire.load import Limit

KINDS: Final = {"master": "masters", "etcd": "etcd", "slave": "slaves", "gateway": "gateways"}

STEPS_SHOWN: Final = 3
"""The autopilot's last steps. `quarkparsec autopilot` shows more."""

_RULES: Final = {
    "fork": "{}",
    "gasLimit": "{:,} gas for a shard",
    "transactionGasLimit": "{:,} gas for a transaction",
    "coinbase": "tips to {}",
    "codeSizeLimit": "{:,} bytes of code",
    "senders": "{} may send",
    "deployers": "{} may deploy",
    "producer": "producer {}",
    "owner": "owner {}",
    "spreadContracts": "{} spread contracts",
    "baseFeeDoublingSeconds": "base fee {}",
    "minBaseFee": "lowest base fee {}",
    "fixedBaseFee": "fixed base fee {}",
    "deniedSenders": "{} denied",
    "senderRoles": "{} roles for senders",
    "deployerRoles": "{} roles for deployers",
    "roleAdmins": "{} as admins of roles",
    "members": "{}",
    "threshold": "{:,} must sign",
    "reserveRefills": "refills of the reserve up to number {:,}",
    "directMints": "{} direct mints",
    "childrenAtHome": "{} children at home",
    "liveSpreading": "{} live spreading",
    "revision": "revision {:,}",
}

ROWS_MAX: Final = 3
"""The rows that fit beside the rest of the status. `--json` has all."""

_SHARDS_WIDTH: Final = 18


def overview(view: Findings, problems: Sequence[str], now_s: float) -> RenderableType:
    """The shards, the processes, the busiest contracts, and what is wrong."""
    replicas = max(len(shard.replicas) for shard in view.shards)
    title = Text.assemble(
        ("block ", "dim"),
        (f"{view.epoch:,}", "bold"),
        f"   {len(view.shards)} shards, {counted(replicas, 'replica')} of each",
    )
    verdict = [Text("Everything works.", "green")] if not problems else []
    return Group(
        title,
        *_survival(view),
        Padding(_shards(view, now_s), (1, 0)),
        Padding(_processes(view, now_s), (0, 0, 1, 0)),
        *busiest(view.load),
        *verdict,
        *(Text.assemble(("! ", "bold red"), problem) for problem in problems),
        *(Text.assemble(("Warning: ", "bold yellow"), each) for each in warnings(view, now_s)),
    )


def _survival(view: Findings) -> Iterator[Text]:
    """How many hosts may be lost. The gateway of a stopped chain doesn't say."""
    if not (survives := view.survives):
        if view.trouble:
            yield Text(f"{survival_text(0, None)}.", "red")
            yield Text("The chain has stopped, so the tables may be out of date.", "dim")
        return
    text = survival_text(survives.hosts, survives.zones)
    if view.host_count == 1 and len(view.hosts) == 1:
        yield Text(f"{text}: everything runs on one.", "dim")
    elif survives.hosts < view.replica_count // 2:
        yield Text(f"{text} now, because of {survives.limit}.", "yellow")
    else:
        yield Text(f"{text}.")


def _autopilot(view: Findings, now_s: float) -> Iterator[tuple[str, str]]:
    """The autopilot, unless a single machine has never used it, and the contracts that are being spread."""
    autopilot = view.autopilot
    if autopilot and (autopilot.on or autopilot.steps or len(view.hosts) > 1):
        for number, line in enumerate(autopilot_lines(autopilot, now_s, STEPS_SHOWN)):
            yield "" if number else "autopilot", line
    for number, line in enumerate(spreading_lines(view.spreading) if view.spreading else ()):
        yield "" if number else "spreading", line


def _shards(view: Findings, now_s: float) -> Table:
    table = Table(box=None, padding=(0, 2, 0, 0), header_style="dim", pad_edge=False)
    for heading in ("shard", "last block", "term"):
        table.add_column(heading, justify="right")
    table.add_column("leader", overflow="fold")
    table.add_column("secondaries", overflow="fold")
    for shard in view.shards:
        by_name = {each.name: each for each in shard.replicas}
        leader = by_name.pop(shard.slave, None)
        table.add_row(
            f"{shard.shard_id}",
            f"{shard.epoch:,}",
            f"{shard.term}",
            Text(shard.slave) if leader is None else _replica(leader, now_s),
            Text(", ").join(_replica(each, now_s) for each in by_name.values()),
            style="red" if shard.trouble else None,
        )
    return table


def _replica(replica: Replica, now_s: float) -> Text:
    """The slave, and what the replica does if that isn't the usual."""
    state, name = replica.state, Text(replica.name)
    if state == "away":
        return name.append(f" (away {since(replica.since, now_s)})", "red")
    if state not in ("leading", "following", None):
        return name.append(f" ({state})", "yellow")
    return name + _lag(replica)


def _processes(view: Findings, now_s: float) -> LabelledRows:
    table = LabelledRows(label_style="dim")
    for kind, heading in KINDS.items():
        names = [_process(each, now_s) for each in view.processes if each.kind == kind]
        if names:
            table.add_row(heading, Text(", ").join(names))
    releases: dict[str, list[str]] = {}
    for each in view.processes:
        if each.release:
            releases.setdefault(each.release, []).append(each.name)
    # By length first, so that 0.9.0 comes before 0.10.0.
    for release, runners in sorted(releases.items(), key=lambda it: (len(it[0]), it)):
        if len(releases) == 1:
            table.add_row("release", Text(release))
        else:
            table.add_row(Text(f"release {release}"), Text(", ".join(runners)))
    rows = *_rules(view), *_network(view), *_members(view), *_index(view), *_autopilot(view, now_s)
    for heading, text in (*rows, *backup_rows(view.backup)):
        table.add_row(heading, Text(text))
    return table


def _rules(view: Findings) -> Iterator[tuple[str, str]]:
    """The present rules, and their upcoming changes."""
    rules = view.rules
    fees = {
        "base_fee_doubling_s": USUAL_DOUBLING_S,
        "min_base_fee": 0,
        "fixed_base_fee": 0,
    }
    usual = {"revision": rules["revision"]} | values_view(
        RuleChange(Epoch(0), **USUAL_PERMISSIONS._asdict(), **fees, members=(), threshold=0)
    )
    has_blocks = view.epoch > 0
    usual |= {"reserveRefills": "0x0", "childrenAtHome": False}
    usual |= {"reserveRefills": "0x0", "liveSpreading": False}
    usual["directMints"] = has_blocks  # a new chain gets them with block 1
    yield (
        "rules",
        _values({name: one for name, one in rules.items() if usual.get(name) != one}),
    )
    for change in rules["upcoming"]:
        yield "", f"from block {int(change['atBlock'], 16):,}: {_values(change)}"
        if change in unapproved(view):
            yield "", "Warning: that was scheduled before the members came, without their approval"
            for each in change.get("members", ()):
                yield "", f"  {each['label']} {each['address']}"
    is_outdated = has_blocks and int(rules["revision"], 16) < LATEST_REVISION
    if is_outdated and rules.get("members"):
        yield (
            "",
            f"the members can switch to the latest rules with change-rules --revision {LATEST_REVISION}",
        )
    elif is_outdated:
        news = (
            f"revision {LATEST_REVISION} of the rules begins"
            if rules["trueBlocks"]
            else "true blocks begin"
        )
        follows = view.network.role == "follower"
        who = "process of the producer" if follows else "process"
        yield "", f"{news} with the first block after every {who} is upgraded and connected"


def _network(view: Findings) -> Iterator[tuple[str, str]]:
    """The role and the sources, unless the chain has no producer."""
    network = view.network
    if not (network.producer or network.sources):
        return
    role = f"{network.role}, {counted(network.followers, 'follower')} at this gateway"
    is_mute = network.role == "producer" and network.trouble
    yield "network", f"{role}; {network.trouble}" if is_mute else role
    if (tenure := network.tenure) and tenure.number != "0.0":
        yield "tenure", f"{tenure.number}, from block {tenure.since:,} on"
    for source in network.sources:
        state = source.trouble or f"block {source.block:,}{', current' * source.current}"
        is_empty = not (source.trouble or source.block) and view.epoch
        yield "source", f"{source.url}: {'it gives no blocks' if is_empty else state}"


def _members(view: Findings) -> Iterator[tuple[str, str]]:
    """The last certified block, and how far each member has signed."""
    if not (certification := view.network.certification):
        return
    threshold, members = certification.threshold, certification.members
    yield (
        "finalized",
        f"block {certification.finalized:,}; {threshold} of {counted(len(members), 'member')} must sign",
    )
    if (held_bytes := view.network.unfinalized_bytes) >= 10**6:
        yield (
            "",
            f"later blocks and states can't be pruned, and take about {held_bytes // 10**6:,} MB",
        )
    for member in sorted(members, key=lambda each: each.label):
        state = f"has signed block {member.signed:,}" if member.signed else "no signature yet"
        yield (
            "member",
            f"{member.label} {member.address}: {'missing, ' if member.missing else ''}{state}",
        )
        for listed in view.rules.get("members", ()):
            if listed["address"] == member.address and "approver" in listed:
                yield "", f"approver {listed['approver']}"


def _index(view: Findings) -> Iterator[tuple[str, str]]:
    """The history index, unless it is complete."""
    index = view.index
    if index is None or index.complete:
        return
    percent, untraced = index.percent, index.untraced_blocks
    if not index.enabled:
        yield "index", "switched off"
    elif percent < 100:
        later = ", and then the internal calls of old ones" if untraced else ""
        yield "index", f"{percent} % of the blocks{later}"
    else:
        yield "index", f"internal calls of old blocks: {untraced:,} left to trace"


def _values(rules: Mapping[str, Any]) -> str:
    return ", ".join(
        text.format(_value(name, rules[name])) for name, text in _RULES.items() if name in rules
    )


def _value(name: str, value: str | bool | list[str]) -> str | int:
    if isinstance(value, bool):
        return "with" if value else "without"
    if name == "members":
        return counted(len(value), "member")
    if isinstance(value, list):
        return how_many(value, EVERYBODY if name in ("senders", "deployers") else NOBODY)
    if name in FEE_RULES:
        return shown_fee_rule(name, int(value, 16))
    return int(value, 16) if "{:,}" in _RULES[name] else value


def _process(process: Process, now_s: float) -> Text:
    name = Text(process.name)
    if process.away_since:
        return name.append(f" (away {since(process.away_since, now_s)})", "red")
    if process.fault:
        return name.append(" (stalled)", "red")
    return name.append(" leads", "green") if process.leads else name + _lag(process)


def _lag(one: Replica | Process) -> Text:
    return Text(f" ({one.lag:,} behind)" if one.lag > 1 else "", "yellow")


# Draws the answer of `qp_getLoad` for a terminal of 80 columns.


def busiest(load: Load | None) -> list[RenderableType]:
    """The busiest contracts and the advice. Without calls, only advice on a limit that payments have reached."""
    if not load or not (load.contracts or load.limit not in (Limit.NOTHING, Limit.UNKNOWN)):
        return []
    # A command gets a line of its own, so that it can be copied.
    advice = Padding(Text(load.advice.replace(" `quarkparsec ", "\n`quarkparsec ")), (1, 0))
    if not load.contracts:
        return [advice]
    # Not a table, because a slot's name needs the whole width.
    # Addresses, because a payment with a high gas limit is timed like a call.
    heading = _line("busiest addresses of the last minute", "time", "calls", "ran in shards")
    lines: list[RenderableType] = [Text(heading, "dim")]
    rows = sorted(load.contracts, key=lambda each: -each.microseconds)
    for row in rows[:ROWS_MAX]:
        name, calls = row.address or "other addresses", f"{row.calls:,}"
        lines.append(Text(_line(name, _percent(row), calls, _ranges(row.shards))))
        if slot := row.slot:
            words = f"{_percent(slot)} in calls that wait for {slot.name}"
            lines.append(Padding(Text(words), (0, 0, 0, 2)))
    return [*lines, advice]


def _line(name: str, time: str, calls: str, shards: str) -> str:
    return f"{name:<42}  {time:>5}  {calls:>9}  {shards}"


def _percent(one: ContractLoad | SlotLoad) -> str:
    return f"{one.percent or '<1'} %"


def _ranges(numbers: Sequence[int]) -> str:
    """Ascending shards, such as "0-3, 7", or their number if that is too long for the column."""
    runs = [[it for _, it in run] for _, run in groupby(enumerate(numbers), lambda p: p[1] - p[0])]
    text = ", ".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else f"{run[0]}" for run in runs)
    return text if len(text) <= _SHARDS_WIDTH else f"{len(numbers)} shards"
