"""Measures wallets' requests and proofs on an idle chain. No request is repeated, so no cache has its answer."""

import random
import time
from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.growth.counting import Sample
from benchmarks.growth.setting import Setting
from benchmarks.local_cluster import COMPACTING_S_MAX, LocalCluster
from benchmarks.ordinary.abi import calldata
from benchmarks.ordinary.keys import wallet_of
from benchmarks.ordinary.uniswap import AMOUNT
from cluster.access.rpc_client import Call, RpcClient
from cluster.commands.loadtest.token import transfer_call
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.types import RECIPIENT_BYTES, Hash32, Recipient

REQUESTS_MAX: Final = 1_100
"""The requests of each kind on one age of the chain. They take a second or so."""
WARM_UP_SHARE: Final = 1 / 11
"""The first requests of a kind load and compile code, so they aren't counted."""
PROOF_DELAYS_S: Final = (0, 10, 60, 180)
"""Proofs are of the blocks so long before the last one. A node keeps their tries for five minutes or more."""

_PAYEE: Final = slice(4 + 32 - RECIPIENT_BYTES, 4 + 32)
"""The position of the payee in the call of a transfer."""


class Subject(NamedTuple):
    """The arguments for one request of each kind."""

    user: Recipient
    token: bytes
    payee: bytes
    """An address that only one transfer has paid."""
    transaction: Hash32
    """The hash of that transfer."""


class Proof(NamedTuple):
    """The time of one `eth_getProof`."""

    blocks_back: int
    age_s: float
    ms: float
    error: str | None


def subjects_of(setting: Setting, ages: Sequence[int]) -> list[list[Subject]]:
    """Return subjects for each of `ages`, a number of transfers, from all through those. No two share an argument.

    The load is generated once more for this, because asking the node for old transactions would fill its caches.
    """
    traffic = setting.traffic()
    users, unused = set(traffic.users), iter(traffic.users)
    wanted = min(REQUESTS_MAX, len(users) // len(ages), min(ages) // 20)
    chosen: list[list[Subject]] = [[] for _ in ages]
    for number in range(max(ages)):
        order = traffic.next()
        if (payee := order.unsigned.data[_PAYEE]) in users:
            continue
        for age, own in zip(ages, chosen, strict=True):
            if number < age and len(own) * age <= number * wanted:
                signed = wallet_of(order.user).sign(order.unsigned)
                own.append(Subject(next(unused), order.unsigned.to, payee, signed.hash))
                break
    for own in chosen:
        random.Random(1).shuffle(own)  # noqa: S311 - the order is no secret
    return chosen


def _balance_of(subject: Subject) -> Call:
    call = calldata("balanceOf(address)", subject.payee)
    return "eth_call", [{"to": data(subject.token), "data": data(call)}, "latest"]


def _estimate(subject: Subject) -> Call:
    call = transfer_call(Recipient(keccak(subject.payee)[:RECIPIENT_BYTES]), AMOUNT)
    fields = {"from": data(subject.user), "to": data(subject.token), "data": data(call)}
    return "eth_estimateGas", [fields]


REQUESTS: Final[Mapping[str, Callable[[Subject], Call]]] = {
    "eth_getBalance of a user": lambda own: ("eth_getBalance", [data(own.user), "latest"]),
    "eth_call of an earlier payee's balanceOf": _balance_of,
    "eth_estimateGas of a transfer": _estimate,
    "eth_getTransactionReceipt of an earlier transfer": lambda own: (
        "eth_getTransactionReceipt",
        [data(own.transaction)],
    ),
}


def measure_reads(local: LocalCluster, subjects: Sequence[Subject]) -> dict[str, float]:
    """Return the CPU µs of all of the node's processes for a request, by its name. Raises Rejected, Unavailable."""
    costs_us, skipped = {}, round(WARM_UP_SHARE * len(subjects))
    for name, request in REQUESTS.items():
        calls = list(map(request, subjects))
        local.run(_ask_in_turn, calls[:skipped])
        local.wait_until_idle(COMPACTING_S_MAX)
        spent_s = cpu_meter(local.processes)
        local.run(_ask_in_turn, calls[skipped:])
        costs_us[name] = US_PER_S * sum(spent_s().values()) / len(calls[skipped:])
    return costs_us


async def _ask_in_turn(client: RpcClient, calls: Sequence[Call]) -> None:
    """Send each of `calls` after the last one's answer. Raises Rejected if one finds nothing, Unavailable."""
    for method, params in calls:
        answer: Any = await client.call(method, *params)
        quantity = answer["status"] if isinstance(answer, dict) else answer
        if not quantity or not int(quantity, 16):
            raise Rejected(f"{method} of {params} has found nothing, or a failed transfer")


async def time_proofs(client: RpcClient, token: bytes, samples: Sequence[Sample]) -> list[Proof]:
    """Ask for a proof of a slot of `token` at a few of the last blocks that have `samples`, and time each."""
    last, times_s = samples[-1], [sample.at_s for sample in samples]
    indexes = {max(0, bisect_right(times_s, last.at_s - delay) - 1) for delay in PROOF_DELAYS_S}
    proofs = []
    for sample in (samples[index] for index in sorted(indexes, reverse=True)):
        slot, error = keccak(sample.block.to_bytes(32)), None
        began_s = time.monotonic()
        try:
            await client.call("eth_getProof", data(token), [data(slot)], hex(sample.block))
        except (Rejected, Unavailable) as refusal:
            error = str(refusal)
        took_ms = 1_000 * (time.monotonic() - began_s)
        proofs.append(Proof(last.block - sample.block, began_s - sample.at_s, took_ms, error))
    return proofs
