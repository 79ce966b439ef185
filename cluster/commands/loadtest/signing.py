"""Signs many transactions fast, with libsecp256k1 on every core."""

import itertools
import os
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from typing import Final, NamedTuple

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import public_key_of, signer_of
from quarkparsec.types import Hash32, Recipient

DYNAMIC_FEE: Final = b"\x02"
"""EIP-1559's transaction type."""

CREATION: Final = b""
"""The `to` of a transaction that creates a contract."""

SIGNED_BY_ONE_PROCESS_MAX: Final = 4_000
"""The most signatures made without worker processes: 0.3 s of work, about the time to start workers."""

Listed = Recipient | tuple[Recipient, int]
"""An entry of an access list: an account, alone or with one storage key."""


class DynamicFeeTransaction(NamedTuple):
    """An EIP-1559 transaction before it is signed; amounts in wei."""

    chain_id: int
    nonce: int
    tip: int
    fee_cap: int
    gas_limit: int
    to: bytes
    value: int
    data: bytes = b""
    listed: tuple[Listed, ...] = ()
    """The access list."""


class Signed(NamedTuple):
    """A transaction as it goes over the wire."""

    raw: bytes
    hash: Hash32


class Wallet:
    """A private key of 32 bytes and the account it signs for."""

    def __init__(self, private_key: bytes) -> None:
        self.private_key: Final = private_key
        self._sign: Final = signer_of(private_key)
        public_key = public_key_of(private_key)
        self.recipient: Final = Recipient(keccak(public_key)[12:])

    def sign(self, unsigned: DynamicFeeTransaction) -> Signed:
        """Sign with libsecp256k1, whose signatures are deterministic and have a low s."""
        fields = _encode_fields(unsigned)
        digest = keccak(DYNAMIC_FEE + rlp.encode_sequence(fields))
        signature = self._sign(digest)
        fields += [
            rlp.encode_scalar(signature[64]),
            rlp.encode_scalar(int.from_bytes(signature[:32], "big")),
            rlp.encode_scalar(int.from_bytes(signature[32:64], "big")),
        ]
        raw = DYNAMIC_FEE + rlp.encode_sequence(fields)
        return Signed(raw, keccak(raw))


def wallets(seed: bytes) -> Iterator[Wallet]:
    """Generate an endless series of wallets. The same `seed` gives the same series."""
    return (Wallet(keccak(seed + number.to_bytes(8, "big"))) for number in itertools.count())


def sign_all(jobs: Sequence[tuple[Wallet, Sequence[DynamicFeeTransaction]]]) -> list[list[Signed]]:
    """Sign the transactions of each wallet in `jobs`, on all cores if there are many."""
    plain = [(wallet.private_key, list(transactions)) for wallet, transactions in jobs]
    count = sum(len(transactions) for _, transactions in plain)
    processes = os.cpu_count() or 1
    if count <= SIGNED_BY_ONE_PROCESS_MAX or processes == 1:
        return [_sign_job(job) for job in plain]
    with ProcessPoolExecutor(processes, mp_context=get_context("spawn")) as executor:
        return list(executor.map(_sign_job, plain, chunksize=len(plain) // (4 * processes) + 1))


def _sign_job(job: tuple[bytes, list[DynamicFeeTransaction]]) -> list[Signed]:
    private_key, transactions = job
    wallet = Wallet(private_key)
    return [wallet.sign(unsigned) for unsigned in transactions]


def _encode_fields(unsigned: DynamicFeeTransaction) -> list[bytes]:
    return [
        rlp.encode_scalar(unsigned.chain_id),
        rlp.encode_scalar(unsigned.nonce),
        rlp.encode_scalar(unsigned.tip),
        rlp.encode_scalar(unsigned.fee_cap),
        rlp.encode_scalar(unsigned.gas_limit),
        rlp.encode_bytes(unsigned.to),
        rlp.encode_scalar(unsigned.value),
        rlp.encode_bytes(unsigned.data),
        rlp.encode_sequence([_encode_listed(entry) for entry in unsigned.listed]),
    ]


def _encode_listed(entry: Listed) -> bytes:
    recipient, keys = (entry, ()) if isinstance(entry, bytes) else (entry[0], entry[1:])
    encoded = [rlp.encode_bytes(key.to_bytes(32)) for key in keys]
    return rlp.encode_sequence([rlp.encode_bytes(recipient), rlp.encode_sequence(encoded)])
