"""The real keys of numbered users. Large numbers of them are handled on all cores."""

from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from typing import Final

from benchmarks.ordinary.loads import Order
from cluster.commands.loadtest.signing import SIGNED_BY_ONE_PROCESS_MAX, Signed, Wallet
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import public_key_of
from quarkparsec.types import Recipient

CHUNK: Final = 2_000


def addresses(count: int) -> list[Recipient]:
    """Return the addresses of the first `count` users."""
    return _map(_address_of, range(count))


def sign_orders(orders: Sequence[Order]) -> list[Signed]:
    return _map(_sign, orders)


def wallet_of(user: int) -> Wallet:
    return Wallet(_key_of(user))


def _key_of(user: int) -> bytes:
    return keccak(user.to_bytes(32))


def _address_of(user: int) -> Recipient:
    return Recipient(keccak(public_key_of(_key_of(user)))[12:])


def _sign(order: Order) -> Signed:
    return wallet_of(order.user).sign(order.unsigned)


def _map[Given, Made](work: Callable[[Given], Made], items: Sequence[Given]) -> list[Made]:
    if len(items) <= SIGNED_BY_ONE_PROCESS_MAX:
        return list(map(work, items))
    with ProcessPoolExecutor(mp_context=get_context("spawn")) as executor:
        return list(executor.map(work, items, chunksize=CHUNK))
