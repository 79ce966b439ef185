"""The limits that an operator sets. They have geth's names where geth has them.

`Limits` is the one table of them. Each field gives a flag of the launcher (cluster/local/options/table.py), a
member of `limits` in cluster.json, and a row in docs/reference/limits.md. Every process reads them from cluster.json
when it starts. They decide nothing about blocks, so clusters of one chain may have different ones.
"""

import re
from collections.abc import Callable, Mapping
from math import ceil
from typing import Annotated, Any, Final, NamedTuple, get_type_hints

import msgspec

from quarkparsec.codec.durations import duration_text, parse_duration_ms
from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.cache import CACHES_BYTES, FULL_CACHE_SHARDS

Written = bool | int | float | str
"""A value as it is written in a flag or in cluster.json."""

GAS_UNLIMITED: Final = 10**12
"""The gas of a call if there is no cap: many minutes of the fastest code, and less than a gigabyte of a frame's
memory."""

TIME_UNLIMITED_MS: Final = 24 * 3_600_000
"""The timeout that stands for "none" in a call or a trace, because the enclosing deadlines need a number."""

RESULT_BYTES_MAX: Final = 30_000_000
"""The size of the logs or traces of one request.

They fit in a frame between processes and, together with the answer that is made of them, in one client's half of a
gateway's memory for large answers.
"""

WAIT_MS_MIN: Final = 24_000
"""The shortest wall-clock deadline of a call or a trace, however small its CPU timeout is, because the cores may be
busy.

It leaves time to answer within the 30 s that an HTTP request has, as in geth.
"""

_COUNT_MAX: Final = 10**9
_BYTES: Final = {
    "": 1,
    "KB": 10**3,
    "MB": 10**6,
    "GB": 10**9,
    "KiB": 2**10,
    "MiB": 2**20,
    "GiB": 2**30,
}


def _read_count(text: str) -> int:
    if not re.fullmatch(r"[0-9]{1,30}", text):
        raise InvalidInput("expected a whole number")
    return int(text)


def _read_time_ms(text: str) -> int:
    try:
        return ceil(parse_duration_ms(text))
    except InvalidInput as error:
        raise InvalidInput(
            "expected a time with its unit, up to hours: 500ms, 5s or 1h30m"
        ) from error


def _read_bytes(text: str) -> int:
    found = re.fullmatch(r"([0-9]{1,30}) ?([A-Za-z]*)", text)
    if found is None or found[2] not in _BYTES:
        raise InvalidInput("expected a size, such as 5000000, 5MB or 64MiB")
    return int(found[1]) * _BYTES[found[2]]


def _bytes_text(size_bytes: float) -> str:
    """Format a size in the largest unit that divides it, such as "64MiB"."""
    unit = max((unit for unit in _BYTES if not size_bytes % _BYTES[unit]), key=_BYTES.__getitem__)
    return f"{int(size_bytes // _BYTES[unit])}{unit}"


def _read_ether(text: str) -> float:
    if not re.fullmatch(r"([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})(e[-+]?[0-9]{1,2})?", text):
        raise InvalidInput("expected an amount of ether, such as 0.5")
    return float(text)


def _read_switch(text: str) -> bool:
    if text.lower() not in ("true", "false"):
        raise InvalidInput("expected true or false")
    return text.lower() == "true"


class Unit(NamedTuple):
    """How the values of a limit are parsed and formatted."""

    name: str
    read: Callable[[str], float]
    """Parses a value. Raises InvalidInput."""
    write: Callable[[float], Written]


NUMBER: Final = Unit("NUMBER", _read_count, int)
TIME: Final = Unit("TIME", _read_time_ms, duration_text)
SIZE: Final = Unit("SIZE", _read_bytes, _bytes_text)
ETHER: Final = Unit("ETHER", _read_ether, lambda ether: ether if ether % 1 else int(ether))

SWITCH: Final = Unit("[=false]", _read_switch, lambda is_on: "true" if is_on else "false")
"""A flag without a value means true."""


class Limit(NamedTuple):
    """The name, unit, help text and range of one field of `Limits`."""

    name: str
    """The flag without its dashes, and the member in cluster.json."""
    unit: Unit
    meaning: str
    most: float
    """The maximum. A higher value is refused, unless the limit `can_be_lifted`."""
    can_be_lifted: bool = False
    """Whether 0, and anything above `most`, stand for `most`.

    Otherwise 0 selects the default, as in geth's txpool.
    """
    least: int = 0
    """The minimum of values other than 0."""


class Limits(msgspec.Struct, frozen=True):
    """The limits in force."""

    call_gas: Annotated[
        int,
        Limit(
            "rpc.gascap",
            NUMBER,
            "Gas of an eth_call, an estimate, a traced call, or all calls of a simulation. 0: no cap.",
            GAS_UNLIMITED,
            can_be_lifted=True,
            least=21_000,
        ),
    ] = 50_000_000
    call_time_ms: Annotated[
        int,
        Limit(
            "rpc.evmtimeout",
            TIME,
            "Computing time of an eth_call, an estimate or a simulation. 0: no timeout.",
            TIME_UNLIMITED_MS,
            can_be_lifted=True,
        ),
    ] = 2_000
    fee_ether: Annotated[
        float,
        Limit(
            "rpc.txfeecap",
            ETHER,
            "The highest fee that a transaction may offer: its gas limit times its fee cap. 0: no cap.",
            float(2**256),
        ),
    ] = 0
    log_count: Annotated[
        int,
        Limit(
            "rpc.logcap",
            NUMBER,
            "Logs that one search returns. 0: as many as their size allows.",
            _COUNT_MAX,
            can_be_lifted=True,
        ),
    ] = 10_000
    log_bytes: Annotated[
        int,
        Limit("rpc.logsizecap", SIZE, "The size of those logs in JSON.", RESULT_BYTES_MAX),
    ] = 10_000_000
    trace_time_ms: Annotated[
        int,
        Limit(
            "rpc.tracetimeout",
            TIME,
            "Computing time of a trace, with the transactions before it in its block. 0: no timeout.",
            TIME_UNLIMITED_MS,
            can_be_lifted=True,
        ),
    ] = 5_000
    trace_bytes: Annotated[
        int,
        Limit(
            "rpc.tracesizecap",
            SIZE,
            "The size of one shard's traces in an answer. All shards together get a quarter more, up to 30MB.",
            RESULT_BYTES_MAX,
        ),
    ] = 24_000_000
    pool_transactions: Annotated[
        int,
        Limit(
            "txpool.globalslots",
            NUMBER,
            "Transactions in the txpool of one shard, pending or queued.",
            _COUNT_MAX,
        ),
    ] = 16_384
    pool_queued: Annotated[
        int,
        Limit(
            "txpool.globalqueue",
            NUMBER,
            "How many of them may wait for an earlier nonce.",
            _COUNT_MAX,
        ),
    ] = 16_384
    pool_bytes: Annotated[
        int,
        Limit(
            "txpool.globalsize",
            SIZE,
            "The size of all transactions in the txpool of one shard.",
            2**40,
            least=2**17,
        ),
    ] = 64 * 2**20
    account_guaranteed: Annotated[
        int,
        Limit(
            "txpool.accountslots",
            NUMBER,
            "Pending transactions of one account that no account with fewer can push out of a full txpool. "
            "While there is room, it may have any number.",
            _COUNT_MAX,
        ),
    ] = 16
    account_queued: Annotated[
        int,
        Limit(
            "txpool.accountqueue",
            NUMBER,
            "Transactions of one account that wait for an earlier nonce. The default covers a batch that arrives "
            "in any order.",
            _COUNT_MAX,
        ),
    ] = 1_024
    pool_lifetime_ms: Annotated[
        int,
        Limit(
            "txpool.lifetime",
            TIME,
            "A transaction that gets into no block for this long is dropped, except on a development chain.",
            3_650 * TIME_UNLIMITED_MS,
        ),
    ] = 3 * 3_600_000
    price_bump_percent: Annotated[
        int,
        Limit(
            "txpool.pricebump",
            NUMBER,
            "By how many percent a replacement must raise both fee cap and tip.",
            _COUNT_MAX,
        ),
    ] = 10
    is_index_disabled: Annotated[
        bool,
        Limit(
            "history.logs.disable",
            SWITCH,
            "Keep no index of logs and accounts, and delete the one that there is. Searches then scan their range.",
            True,
        ),
    ] = False
    proof_window_ms: Annotated[
        int,
        Limit(
            "history.proofs",
            TIME,
            "The least time for which eth_getProof can prove a block whose state is kept, however busy the chain is. "
            "0 means 90m on an archive chain, and 5m on others.",
            3_650 * TIME_UNLIMITED_MS,
        ),
    ] = 0
    cache_bytes: Annotated[
        int,
        Limit(
            "cache.size",
            SIZE,
            "About how much memory a slave uses for the caches and buffers of its shards. One shard, or a master, "
            "gets about a quarter of it. The least is 64MB. The default is the most, and 0 means that.",
            CACHES_BYTES,
            least=64_000_000,
        ),
    ] = CACHES_BYTES

    def cache_sharers(self, shard_count: int) -> int:
        """Return the number of shards among which a slave with `shard_count` shards must divide the default caches.

        The number is inflated so that all shares together fit in `cache_bytes`.
        """
        return ceil(max(shard_count, FULL_CACHE_SHARDS) * CACHES_BYTES / self.cache_bytes)

    def proofs_ms(self, *, is_archive: bool) -> int:
        """Return for how long a block stays provable. An archive's default covers a bridge that waits for an hour."""
        return self.proof_window_ms or (90 if is_archive else 5) * 60_000

    @property
    def call_wait_ms(self) -> int:
        """The wall-clock deadline of a call, which includes waiting for a core and for the state of other shards.

        A sandbox that shares a core with three or four busy processes gets about a twelfth of it.
        """
        return max(WAIT_MS_MIN, 12 * self.call_time_ms)

    @property
    def trace_wait_ms(self) -> int:
        """The wall-clock deadline of a trace."""
        return max(WAIT_MS_MIN, self.trace_time_ms * 24 // 5)

    @property
    def extra_wait_ms(self) -> int:
        """By how much the deadlines that enclose calls and traces exceed their defaults."""
        return max(self.call_wait_ms, self.trace_wait_ms) - WAIT_MS_MIN

    @property
    def all_traces_bytes(self) -> int:
        """The total size of the traces that one request may get from all shards and blocks."""
        return min(self.trace_bytes * 5 // 4, RESULT_BYTES_MAX)

    def written(self, name: str) -> Written:
        """Return the value of the limit `name`, formatted as its flag takes it."""
        field, limit = TABLE[name]
        return limit.unit.write(getattr(self, field))

    def cite(self, name: str) -> str:
        """Return the clause for an error message that names the flag of the limit `name`, and its value."""
        return f"the node's --{name} is {self.written(name)}"

    def cite_if_set(self, refusal: str, name: str) -> str:
        """Return the message `refusal`, followed by `cite(name)` only if that limit differs from its default.

        This is for messages that some programs compare as a whole.
        """
        is_default = self.written(name) == DEFAULT_LIMITS.written(name)
        return refusal if is_default else f"{refusal}; {self.cite(name)}"


DEFAULT_LIMITS: Final = Limits()

TABLE: Final[Mapping[str, tuple[str, Limit]]] = {
    hint.__metadata__[0].name: (field, hint.__metadata__[0])
    for field, hint in get_type_hints(Limits, include_extras=True).items()
}
"""The name of each limit → its field in `Limits`, and its description."""


def read_limit(name: str, written: Written) -> float:
    """Parse the operator's value of the limit `name`, and return the value in force. Raises InvalidInput."""
    field, limit = TABLE[name]
    value = limit.unit.read(str(written))
    if limit.can_be_lifted and not 0 < value <= limit.most:
        return limit.most
    if value > limit.most:
        raise InvalidInput(f"it can be at most {limit.unit.write(limit.most)}")
    if 0 < value < limit.least:
        # geth's --cache is in megabytes
        lacks_unit = limit.unit is SIZE and str(written).isdigit()
        hint = "; a number without a unit means bytes" if lacks_unit else ""
        raise InvalidInput(f"it must be at least {limit.unit.write(limit.least)}{hint}")
    return value or getattr(DEFAULT_LIMITS, field)


def read_limits(written: Mapping[str, Written]) -> Limits:
    """Parse the limits that an operator has set, by name. The others get their defaults. Raises InvalidInput."""
    values: dict[str, Any] = {}
    for name, value in written.items():
        if name not in TABLE:
            raise InvalidInput(f"there is no limit {name!r}; there are {', '.join(TABLE)}")
        try:
            values[TABLE[name][0]] = read_limit(name, value)
        except InvalidInput as error:
            raise InvalidInput(f"the limit {name} is {value!r}, but {error}") from error
    return Limits(**values)
