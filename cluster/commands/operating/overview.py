"""Renders the output of `status`, the answers to `qp_getCluster` and `qp_getLoad`, for a terminal of 80 columns."""

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any, Final

from rich.console import Group, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from cluster.command_line.tables import LabelledRows
from cluster.commands.allow_lists import EVERYBODY, NOBODY, describe_accounts
from cluster.commands.members.consequences import unapproved
from cluster.commands.operating.autopilot import autopilot_lines
from cluster.commands.operating.backup_status import backup_rows, restores_the_head
from cluster.commands.operating.diagnosis import (
    Findings,
    Topic,
    format_age,
    format_duration,
)
from cluster.commands.operating.runbook import RunbookEntry
from cluster.commands.operating.spread import spreading_lines
from cluster.commands.rule_options import FEE_RULES, format_fee_rule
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
"""How many of the autopilot's last steps are shown. `quarkparsec autopilot` shows more."""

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
    "collectBaseFee": "{} collection of the base fee",
    "revision": "revision {:,}",
}
"""The format string of each rule, by its name in JSON-RPC."""

ROWS_MAX: Final = 3
"""How many of the busiest addresses are shown. `--json` has all."""

_SHARDS_WIDTH: Final = 18


def overview(
    view: Findings, problems: Sequence[Topic], warnings: Sequence[Topic], now_s: float
) -> RenderableType:
    """Render the shards, the processes, the busiest contracts, the `problems` and the `warnings`."""
    replicas = max(len(shard.replicas) for shard in view.shards)
    title = Text.assemble(
        ("block ", "dim"),
        (f"{view.epoch:,}", "bold"),
        f"   {counted(len(view.shards), 'shard')}, {counted(replicas, 'replica')} of each",
    )
    return Group(
        title,
        *_survival_lines(view),
        Padding(_shard_table(view, now_s), (1, 0)),
        Padding(_process_table(view, now_s), (0, 0, 1, 0)),
        *render_load(view.load),
        *([] if problems else [_verdict(view, warnings)]),
        *_topic_lines(problems, Text.assemble(("! ", "bold red"))),
        *_topic_lines(warnings, Text.assemble(("Warning: ", "bold yellow"))),
    )


def _verdict(view: Findings, warnings: Sequence[Topic]) -> Text:
    """Sum up a cluster without problems. Some `warnings` are about what fails already, and not only soon."""
    entries = {topic.entry for topic in warnings}
    if RunbookEntry.PRODUCER_NOT_SIGNING in entries:
        return Text("The chain works, but nobody can follow it.", "yellow")
    if entries & {
        RunbookEntry.BACKUP_OLD,
        RunbookEntry.BACKUP_FAILS,
        RunbookEntry.BEHIND_BACKUP,
        RunbookEntry.BACKUP_NOT_SET,
    }:
        return Text("The chain works, but its backup needs attention.", "yellow")
    if _survives_too_few_losses(view):
        return Text("The chain works, but would survive fewer failures than usual.", "yellow")
    if view.backup and not restores_the_head(view.backup):
        return Text("The chain works, but its backup is still starting.", "yellow")
    return Text("Everything works.", "green")


def _survives_too_few_losses(view: Findings) -> bool:
    """Return whether a cluster on several hosts may lose fewer of them than its replicas should allow."""
    if view.survives is None or _is_on_one_host(view):
        return False
    return view.survives.hosts < view.replica_count // 2


def _is_on_one_host(view: Findings) -> bool:
    return view.host_count == 1 and len(view.hosts) == 1


def _topic_lines(topics: Sequence[Topic], mark: Text) -> Iterator[Text]:
    """Yield each text of `topics` after the `mark`, and below a topic's texts, its entry in the runbook."""
    for topic in topics:
        yield from (mark + text for text in topic.texts)
        yield Text(f"  See {topic.entry}", "dim")


def _survival_lines(view: Findings) -> Iterator[Text]:
    """Yield how many host failures the cluster survives. The gateway of a stopped chain doesn't report that."""
    if not (survives := view.survives):
        if view.trouble:
            yield Text(f"{survival_text(0, None)}.", "red")
            yield Text("The chain has stopped, so the tables may be out of date.", "dim")
        return
    text = survival_text(survives.hosts, survives.zones)
    if _is_on_one_host(view):
        yield Text(f"{text}: everything runs on one host.", "dim")
    elif _survives_too_few_losses(view):
        yield Text(f"{text} now, because of {survives.limit}.", "yellow")
    else:
        yield Text(f"{text}.")


def _autopilot_rows(view: Findings, now_s: float) -> Iterator[tuple[str, str]]:
    """Yield the rows for the autopilot, unless it has nothing to say on a single machine, and for spreading."""
    autopilot = view.autopilot
    if autopilot and (autopilot.on or autopilot.steps or autopilot.waiting or len(view.hosts) > 1):
        for number, line in enumerate(autopilot_lines(autopilot, now_s, STEPS_SHOWN)):
            yield "" if number else "autopilot", line
    for number, line in enumerate(spreading_lines(view.spreading) if view.spreading else ()):
        yield "" if number else "spreading", line


def _shard_table(view: Findings, now_s: float) -> Table:
    table = Table(box=None, padding=(0, 2, 0, 0), header_style="dim", pad_edge=False)
    for heading in ("shard", "last block", "term"):
        table.add_column(heading, justify="right")
    table.add_column("leader", overflow="fold")
    table.add_column("secondaries", overflow="fold")
    for shard in view.shards:
        by_name = {replica.name: replica for replica in shard.replicas}
        leader = by_name.pop(shard.slave, None)
        table.add_row(
            f"{shard.shard_id}",
            f"{shard.epoch:,}",
            f"{shard.term}",
            Text(shard.slave) if leader is None else _render_replica(leader, now_s, leads=True),
            Text(", ").join(_render_replica(replica, now_s) for replica in by_name.values()),
            style="red" if shard.trouble else None,
        )
    return table


def _render_replica(replica: Replica, now_s: float, *, leads: bool = False) -> Text:
    """Render the name of the slave with `replica`, and the replica's state or lag if it is unusual."""
    state, name = replica.state, Text(replica.name)
    if state == "away":
        return name.append(f" (down {format_age(replica.since, now_s)})", "red")
    if state not in ("leading", "following", None):
        return name.append(f" ({state})", "yellow")
    # Just after a failover, a leader's last report is still that of a secondary.
    return name if leads else name + _render_lag(replica)


def _process_table(view: Findings, now_s: float) -> LabelledRows:
    """Build the lower table: the processes, their releases, the rules, the network, the autopilot and the backup."""
    table = LabelledRows(label_style="dim")
    for kind, heading in KINDS.items():
        names = [
            _render_process(process, now_s) for process in view.processes if process.kind == kind
        ]
        if names:
            table.add_row(heading, Text(", ").join(names))
    releases: dict[str, list[str]] = {}
    for process in view.processes:
        if process.release:
            releases.setdefault(process.release, []).append(process.name)
    # By length first, so that 0.9.0 comes before 0.10.0.
    for release, process_names in sorted(releases.items(), key=lambda item: (len(item[0]), item)):
        if len(releases) == 1:
            table.add_row("release", Text(release))
        else:
            table.add_row(Text(f"release {release}"), Text(", ".join(process_names)))
    rows = (
        *_rule_rows(view),
        *_network_rows(view),
        *_member_rows(view),
        *_index_rows(view),
        *_disk_rows(view, now_s),
        *_autopilot_rows(view, now_s),
    )
    for heading, text in (*rows, *backup_rows(view.backup)):
        table.add_row(heading, Text(text))
    return table


def _disk_rows(view: Findings, now_s: float) -> Iterator[tuple[str, str]]:
    """Yield a row for the disk that will be full first, if any has a forecast."""
    forecasts = [
        (process.disk_full_at, process.name) for process in view.processes if process.disk_full_at
    ]
    if forecasts:
        full_at_s, name = min(forecasts)
        left = format_duration(max(0, full_at_s - int(now_s)))
        yield "disk", f"that of {name} is full in {left}, at the last hour's rate"


def _rule_rows(view: Findings) -> Iterator[tuple[str, str]]:
    """Yield the rows for the current rules that differ from the defaults, and for scheduled changes and upgrades."""
    rules = view.rules
    fees = {
        "base_fee_doubling_s": USUAL_DOUBLING_S,
        "min_base_fee": 0,
        "fixed_base_fee": 0,
    }
    defaults = {"revision": rules["revision"]} | values_view(
        RuleChange(Epoch(0), **USUAL_PERMISSIONS._asdict(), **fees, members=(), threshold=0)
    )
    has_blocks = view.epoch > 0
    defaults |= dict.fromkeys(("childrenAtHome", "liveSpreading", "collectBaseFee"), False)
    defaults["reserveRefills"] = "0x0"
    defaults["directMints"] = has_blocks  # a new chain gets them with block 1
    yield (
        "rules",
        _format_rules(
            {name: value for name, value in rules.items() if defaults.get(name) != value}
        ),
    )
    for change in rules["upcoming"]:
        yield "", f"from block {int(change['atBlock'], 16):,}: {_format_rules(change)}"
        if change in unapproved(view):
            yield (
                "",
                "Warning: that was scheduled before the chain had members, without their approval",
            )
            for member in change.get("members", ()):
                yield "", f"  {member['label']} {member['address']}"
    is_outdated = has_blocks and int(rules["revision"], 16) < LATEST_REVISION
    if is_outdated and rules.get("members"):
        yield (
            "",
            f"the members can switch to the latest rules with change-rules --revision {LATEST_REVISION}",
        )
    elif is_outdated:
        upgrade = (
            f"revision {LATEST_REVISION} of the rules begins"
            if rules["trueBlocks"]
            else "blocks in execution order begin"
        )
        follows = view.network.role == "follower"
        processes = "process of the producer" if follows else "process"
        yield (
            "",
            f"{upgrade} with the first block after every {processes} is upgraded and connected",
        )


def _network_rows(view: Findings) -> Iterator[tuple[str, str]]:
    """Yield the rows for the cluster's role, the tenure and the sources; none without a producer or sources."""
    network = view.network
    if not (network.producer or network.sources):
        return
    role = f"{network.role}, {counted(network.followers, 'follower')} at this gateway"
    is_not_signing = network.role == "producer" and network.trouble
    yield "network", f"{role}; {network.trouble}" if is_not_signing else role
    if (tenure := network.tenure) and tenure.number != "0.0":
        yield "tenure", f"{tenure.number}: this producer makes the blocks from {tenure.since:,} on"
    for source in network.sources:
        state = source.trouble or f"block {source.block:,}{', current' * source.current}"
        is_empty = not (source.trouble or source.block) and view.epoch
        yield "source", f"{source.url}: {'it serves no blocks' if is_empty else state}"


def _member_rows(view: Findings) -> Iterator[tuple[str, str]]:
    """Yield the rows for the last certified block, and for the last block that each member has signed."""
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
    for member in sorted(members, key=lambda member: member.label):
        state = f"has signed block {member.signed:,}" if member.signed else "no signature yet"
        yield (
            "member",
            f"{member.label} {member.address}: {'missing, ' if member.missing else ''}{state}",
        )
        for listed in view.rules.get("members", ()):
            if listed["address"] == member.address and "approver" in listed:
                yield "", f"approver {listed['approver']}"


def _index_rows(view: Findings) -> Iterator[tuple[str, str]]:
    """Yield a row with the progress of the history index, unless it is complete."""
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


def _format_rules(rules: Mapping[str, Any]) -> str:
    """Format all values in `rules` as one comma-separated phrase."""
    return ", ".join(
        text.format(_rule_value(name, rules[name]))
        for name, text in _RULES.items()
        if name in rules
    )


def _rule_value(name: str, value: str | bool | list[str]) -> str | int:
    """Convert the JSON `value` of the rule `name` to what its format string in `_RULES` takes."""
    if isinstance(value, bool):
        return "with" if value else "without"
    if name == "members":
        return counted(len(value), "member")
    if isinstance(value, list):
        return describe_accounts(value, EVERYBODY if name in ("senders", "deployers") else NOBODY)
    if name in FEE_RULES:
        return format_fee_rule(name, int(value, 16))
    return int(value, 16) if "{:,}" in _RULES[name] else value


def _render_process(process: Process, now_s: float) -> Text:
    """Render the name of `process`, and whether it is unreachable, stalled, leading or lagging."""
    name = Text(process.name)
    if process.away_since:
        return name.append(f" (down {format_age(process.away_since, now_s)})", "red")
    if process.fault:
        return name.append(" (stalled)", "red")
    return name.append(" leads", "green") if process.leads else name + _render_lag(process)


def _render_lag(replica_or_process: Replica | Process) -> Text:
    return Text(
        f" ({replica_or_process.lag:,} behind)" if replica_or_process.lag > 1 else "", "yellow"
    )


def render_load(load: Load | None) -> list[RenderableType]:
    """Render the busiest addresses in `load`, and the advice.

    Without calls, render only the advice, and only if payments have reached a limit.
    """
    if not load or not (load.contracts or load.limit not in (Limit.NOTHING, Limit.UNKNOWN)):
        return []
    # A command gets a line of its own, so that it can be copied.
    advice = Padding(Text(re.sub(" (?=`(quarkparsec|python) )", "\n", load.advice)), (1, 0))
    if not load.contracts:
        return [advice]
    # Not a table, because a slot's name needs the whole width.
    # Addresses, because a payment with a high gas limit is timed like a call.
    heading = _load_line("busiest addresses of the last minute", "time", "calls", "ran in shards")
    lines: list[RenderableType] = [Text(heading, "dim")]
    rows = sorted(load.contracts, key=lambda contract: -contract.microseconds)
    rest = "other addresses" if any(row.address for row in rows) else "all addresses"
    for row in rows[:ROWS_MAX]:
        name, calls = row.address or rest, f"{row.calls:,}"
        lines.append(Text(_load_line(name, _percent(row), calls, _format_ranges(row.shards))))
        if slot := row.slot:
            words = f"{_percent(slot)} in calls that wait for {slot.name}"
            lines.append(Padding(Text(words), (0, 0, 0, 2)))
    return [*lines, advice]


def _load_line(name: str, time: str, calls: str, shards: str) -> str:
    """Format one line of the busiest addresses in fixed columns."""
    return f"{name:<42}  {time:>5}  {calls:>9}  {shards}"


def _percent(load: ContractLoad | SlotLoad) -> str:
    return f"{load.percent or '<1'} %"


def _format_ranges(numbers: Sequence[int]) -> str:
    """Format the ascending shard `numbers` as ranges, such as "0-3, 7", or as a count if that is too wide."""
    runs = [
        [number for _, number in run]
        for _, run in groupby(enumerate(numbers), lambda pair: pair[1] - pair[0])
    ]
    text = ", ".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else f"{run[0]}" for run in runs)
    return text if len(text) <= _SHARDS_WIDTH else f"{len(numbers)} shards"
