"""admin_*: methods for operators, only on the admin port."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final

from msgspec import UNSET
from msgspec.structs import asdict

from quarkparsec.chain.live_spreading import why_unspreadable
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import Rejected, answer_of
from quarkparsec.jsonrpc.answers.admin import (
    AdminStatus,
    BlockSize,
    ChangedRules,
    Clock,
    LastSigned,
    NamedBlock,
    Pause,
    Place,
    Resharded,
    ShardUsage,
)
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.network import parse_number
from quarkparsec.jsonrpc.arguments.rule_change import (
    WantedChange,
    parse_expiry,
    parse_quorum,
    parse_rule_change,
    parse_signatures,
)
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_bool,
    parse_count,
    parse_host,
    parse_port,
    parse_recipient,
    parse_slave_name,
    parse_text,
)
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import Operator
from quarkparsec.jsonrpc.views.cluster import (
    autopilot_state,
    cluster_state,
    last_moves,
    spreadings,
)
from quarkparsec.jsonrpc.views.marks import transaction_count
from quarkparsec.jsonrpc.views.rules import values_view
from quarkparsec.shard.queries.accounts import ReadAccount, ReadCode
from quarkparsec.state.account import Account, Spread
from quarkparsec.types import Epoch, Recipient, ShardId
from quarkparsec.wire.autopilot import (
    NO_AUTOPILOT,
    NO_SPREADING,
    check_copy_rate,
    check_max_shards,
    check_replace_after,
)
from quarkparsec.wire.members import BeginAttesting
from quarkparsec.wire.network import Appoint, HandOverTo, PauseFollowing, PauseStatus, Resume
from quarkparsec.wire.operations import (
    AddSlave,
    ClockStatus,
    ConfirmClock,
    ExemptContract,
    MoveShard,
    ReadClock,
    ReadMoves,
    RemoveSlave,
    RulesChanged,
    SetAutopilot,
    SpreadContract,
)
from quarkparsec.wire.queries import Encoded

LISTED_BLOCKS_MAX: Final = 256
"""Blocks in an answer of admin_getBlocks: five seconds at full speed. The launcher asks four times a second."""


async def status(operator: Operator) -> dict[str, Any]:
    """The answer of qp_getCluster, the running version, where each process runs, and the shards that are moving."""
    seen = operator.cluster_view()
    state = cluster_state(operator.chain_id, operator.last_seen_head(), seen, operator.first_rules)
    places = {
        process.name: Place(process.host or None, process.zone or None, process.upkeep.free_bytes)
        for process in seen.cluster_health.processes
    }
    moves = last_moves(await operator.operate(ReadMoves()))
    return AdminStatus(
        **asdict(state), **asdict(moves), version=operator.client_version, places=places
    ).view()


async def reshard(operator: Operator, shard_count: int) -> dict[str, str]:
    """Split every shard in two while the cluster is running. Answers once a root block has done it."""
    epoch = await operator.reshard(shard_count)
    return Resharded(epoch, shard_count).view()


async def change_rules(operator: Operator, wanted: WantedChange) -> dict[str, Any]:
    """Change the fork, the gas limits or the coinbase from a block on. Answers once a root block has recorded it."""
    return _changed_view(await operator.change_rules(wanted.change, is_dry_run=wanted.is_dry_run))


async def hand_over(
    operator: Operator,
    producer: Recipient,
    url: str,
    block: int,
    is_dry_run: bool,
    signatures: bytes,
    expires: int | None,
) -> dict[str, Any]:
    """Make the follower with this address and URL the producer from a block on, and follow it. 0 is the earliest."""
    order = HandOverTo(producer, url, block, is_dry_run, signatures, expires)
    done = answer_of("the master", await operator.change_producer(order), RulesChanged)
    return _changed_view(done)


async def resume(operator: Operator) -> bool:
    """Let a cluster that has the producer's key produce and sign from its last block on."""
    await operator.change_producer(Resume())
    return True


async def appoint(
    operator: Operator, signatures: bytes, is_forced: bool, members: RuleChange | None
) -> str:
    """Let a follower produce, as the owner or the members have signed. Returns the message to sign; without
    signatures, that is all."""
    order = Appoint(signatures, is_forced, members.encode() if members else b"")
    return answer_of("the master", await operator.change_producer(order), Encoded).value.decode()


async def begin_attesting(operator: Operator, address: Recipient, accepted: int) -> bool:
    """Let a member's key sign: this cluster's chain has every block that it has signed before."""
    await operator.change_producer(BeginAttesting(address, accepted))
    return True


async def pause(operator: Operator, is_paused: bool) -> dict[str, Any]:
    """Pause a follower's imports and its members' signing; with false, let them go on. Repeat it until `settled`."""
    done = answer_of(
        "the master", await operator.change_producer(PauseFollowing(is_paused)), PauseStatus
    )
    signed = [
        LastSigned(number, data(block_hash), data(address))
        for address, number, block_hash in done.signed
    ]
    return Pause(done.is_settled, NamedBlock(done.head, data(done.head_hash)), signed).view()


async def get_clock(operator: Operator) -> dict[str, Any]:
    """The master's clock, the chain's time, and a warning if they disagree."""
    return _clock_view(await operator.ask_clock(ReadClock()))


async def confirm_clock(operator: Operator, seen_s: int) -> dict[str, Any]:
    """Trust the master's clock. With a time, that is refused unless the clock shows about that time."""
    return _clock_view(await operator.ask_clock(ConfirmClock(1_000 * seen_s or None)))


def _changed_view(done: RulesChanged) -> dict[str, Any]:
    before, after = (
        ChainRules.from_item(rlp.decode(encoded)) for encoded in (done.before, done.after)
    )
    return ChangedRules(
        done.block, values_view(before), values_view(after), done.proposal or UNSET
    ).view()


def _clock_view(status: ClockStatus) -> dict[str, Any]:
    return Clock(status.clock_ms // 1_000, status.chain_ms // 1_000, status.warning or None).view()


async def move_shard(
    operator: Operator, shard_id: int, slave: str, instead_of: str
) -> dict[str, Any]:
    """Start moving a shard to another slave, while it keeps working. A second slave says which replica moves."""
    if instead_of and operator.cluster_view().cluster_health.autopilot is None:
        raise Rejected("this master can only move a shard's leader; leave out the second slave")
    return last_moves(
        await operator.operate(MoveShard(ShardId(shard_id), slave, instead_of))
    ).view()


async def set_autopilot(
    operator: Operator,
    is_on: bool | None,
    max_shards: int | None,
    replace_after_s: int | None,
    copy_mb_per_s: int | None,
) -> dict[str, Any] | None:
    """Turn the autopilot on or pause it, and set its limits. A null leaves that setting as it is."""
    check_max_shards(max_shards or 0)
    replace_after_ms = None if replace_after_s is None else 1_000 * replace_after_s
    if replace_after_ms is not None:
        check_replace_after(replace_after_ms)
    if copy_mb_per_s is not None:
        check_copy_rate(copy_mb_per_s)
    if operator.cluster_view().cluster_health.autopilot is None:
        raise Rejected(NO_AUTOPILOT)
    await operator.operate(SetAutopilot(is_on, max_shards, replace_after_ms, copy_mb_per_s))
    autopilot = operator.cluster_view().cluster_health.autopilot
    return autopilot_state(autopilot).view() if autopilot else None


async def spread_contract(operator: Operator, contract: Recipient) -> dict[str, Any]:
    """Spread the storage of an existing contract over all shards. Answers once a root block has begun that."""
    account = await _account_to_spread(operator, contract)
    if account is None:
        raise Rejected(f"there is no contract at {data(contract)}")
    if account.spread is not Spread.STORAGE:
        code = await operator.request(ReadCode(contract, operator.head().number))
        if reason := why_unspreadable(contract, account.spread, code, ()):
            raise Rejected(f"{data(contract)} can't be spread: it {reason}")
        if account.storage_root == EMPTY_TRIE_ROOT:
            raise Rejected(
                f"{data(contract)} stores nothing; if it runs behind a proxy, name the proxy"
            )
        await operator.operate(SpreadContract(contract, account.shard_key))
    return spreadings(operator.head(), operator.cluster_view()).view()


async def exempt_contract(
    operator: Operator, contract: Recipient, is_exempt: bool
) -> dict[str, Any]:
    """Keep this cluster from spreading a contract, which need not exist yet; with false, allow that again."""
    account = await _account_to_spread(operator, contract)
    if is_exempt and account is not None and account.spread is Spread.STORAGE:
        raise Rejected(f"{data(contract)} is spread already, which can't be undone")
    await operator.operate(ExemptContract(contract, is_exempt))
    return spreadings(operator.head(), operator.cluster_view()).view()


async def _account_to_spread(operator: Operator, contract: Recipient) -> Account | None:
    """Read the latest account of a contract. Raises Rejected if the master can't spread any."""
    autopilot = operator.cluster_view().cluster_health.autopilot
    if autopilot is None or autopilot.spreading is None:
        raise Rejected(NO_SPREADING)
    return await operator.request(ReadAccount(contract, operator.head().number))


async def add_slave(operator: Operator, name: str, host: str, port: int) -> dict[str, Any]:
    """Add a slave that is already running and listening at this host and port."""
    return last_moves(await operator.operate(AddSlave(name, host, port))).view()


async def remove_slave(operator: Operator, name: str, host_leaves: bool) -> dict[str, Any]:
    """Start moving a slave's shards to the others, and then remove it. With true, none go to its own host."""
    return last_moves(await operator.operate(RemoveSlave(name, host_leaves))).view()


async def clear_txpool(operator: Operator, sender: Recipient | None) -> str:
    """Drop all waiting transactions, or those of one sender. Returns their number."""
    return quantity(await operator.clear_pools(sender))


async def get_blocks(operator: Operator, after: int) -> list[dict[str, str | bool]]:
    """The sizes of the blocks after a block number, at most the last 256."""
    head = operator.last_seen_head().number
    first = max(after + 1, operator.first_kept, head - LISTED_BLOCKS_MAX + 1)
    blocks = await operator.root_blocks([Epoch(number) for number in range(first, head + 1)])
    is_quiet = operator.is_development and not (await operator.settings()).is_logging
    return [
        BlockSize(
            number=block.number,
            timestamp=block.header.timestamp,
            transactions=transaction_count(block),
            gas_used=block.header.gas_used,
            quiet=is_quiet or UNSET,
        ).view()
        for block in blocks
    ]


async def get_load(operator: Operator) -> list[dict[str, str]]:
    """The recent transactions of each shard, and the size of its database."""
    loads = await operator.loads()
    return [
        ShardUsage(shard_id, load.transactions, load.size_bytes).view()
        for shard_id, load in enumerate(loads)
    ]


_SLAVE: Final = Argument("slave", parse_slave_name)

_METHODS: Final = (
    Method("admin_getBlocks", get_blocks, (Argument("block number", parse_count),), Cost.MEMORY),
    Method("admin_status", status, (), Cost.MEMORY),
    Method("admin_reshard", reshard, (Argument("shard count", parse_count),), Cost.MEMORY),
    Method(
        "admin_moveShard",
        move_shard,
        (Argument("shard id", parse_count), _SLAVE, Argument("instead of", parse_slave_name, "")),
        Cost.MEMORY,
    ),
    Method(
        "admin_setAutopilot",
        set_autopilot,
        (
            Argument("on", parse_bool, None),
            Argument("max shards", parse_count, None),
            Argument("replace after", parse_count, None),
            Argument("copy rate", parse_count, None),
        ),
        Cost.MEMORY,
    ),
    Method(
        "admin_spreadContract",
        spread_contract,
        (Argument("contract", parse_recipient),),
        Cost.MEMORY,
    ),
    Method(
        "admin_exemptContract",
        exempt_contract,
        (Argument("contract", parse_recipient), Argument("exempt", parse_bool, True)),
        Cost.MEMORY,
    ),
    Method(
        "admin_addSlave",
        add_slave,
        (_SLAVE, Argument("host", parse_host), Argument("port", parse_port)),
        Cost.MEMORY,
    ),
    Method(
        "admin_changeRules", change_rules, (Argument("change", parse_rule_change),), Cost.MEMORY
    ),
    Method(
        "admin_handOver",
        hand_over,
        (
            Argument("address", parse_recipient),
            Argument("url", parse_text),
            Argument("block number", parse_number, 0),
            Argument("dry run", parse_bool, False),
            Argument("signatures", parse_signatures, b""),
            Argument("expires", parse_expiry, None),
        ),
        Cost.MEMORY,
    ),
    Method("admin_resume", resume, (), Cost.MEMORY),
    Method(
        "admin_appoint",
        appoint,
        (
            Argument("signature", parse_signatures, b""),
            Argument("force", parse_bool, False),
            Argument("members", parse_quorum, None),
        ),
        Cost.MEMORY,
    ),
    Method(
        "admin_beginAttesting",
        begin_attesting,
        (Argument("address", parse_recipient), Argument("accepted", parse_number, 0)),
        Cost.MEMORY,
    ),
    Method("admin_pause", pause, (Argument("paused", parse_bool, True),), Cost.MEMORY),
    Method("admin_getClock", get_clock, (), Cost.MEMORY),
    Method("admin_confirmClock", confirm_clock, (Argument("time", parse_number, 0),), Cost.MEMORY),
    Method(
        "admin_clearTxpool",
        clear_txpool,
        (Argument("sender", parse_recipient, None),),
        Cost.MEMORY,
    ),
    Method("admin_getLoad", get_load, (), Cost.MEMORY),
    Method(
        "admin_removeSlave",
        remove_slave,
        (_SLAVE, Argument("host leaves", parse_bool, False)),
        Cost.MEMORY,
    ),
)

ADMIN_METHODS: Final[Mapping[str, Method]] = MappingProxyType(
    {method.name: method for method in _METHODS}
)
