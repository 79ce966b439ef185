"""The lines in which `quarkparsec verify` says what it has proved."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Final

from cluster.commands.following.proofs import ProvenReceipt
from quarkparsec.chain.permissions.roles import MINTER
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.following.block_proof import Proven

_TRANSFER: Final = keccak(b"Transfer(address,address,uint256)")
_MINTED: Final = keccak(b"NativeCoinMinted(address,address,uint256)")


def heading(proven: Proven) -> str:
    """The block and its signers. A node can show an old block as its latest, so its time matters."""
    header = proven.block.header
    when = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(min(header.timestamp, 2**37)))
    return f"Proved in block {header.number} of {when}, which {proven.voucher}:"


def nonce_and_words(nonce: int, slots: list[int], words: list[int]) -> Iterator[str]:
    """What is proved of an account beside its balance."""
    yield f"nonce    {nonce}"
    for slot, word in zip(slots, words, strict=True):
        yield f"slot     {slot:#x} = {word:#066x}"


def unproved(slots: list[int]) -> Iterator[str]:
    """What isn't proved of the history contract."""
    yield "nonce    not proved"
    for slot in slots:
        yield f"slot     {slot:#x} not proved"
    yield "This is the history contract (EIP-2935). No trie has its nonce, its code or its slots."


def receipt_lines(receipt: ProvenReceipt, *, names_hash: bool = False) -> Iterator[str]:
    """A receipt, and who has paid whom."""
    yield heading(receipt.proven)
    if names_hash:
        yield f"hash     {data(keccak(receipt.raw))}"
    yield f"status   {receipt.status}"
    yield f"index    {receipt.position}"
    yield f"gas used {receipt.gas_used}"
    for address, topics, payload in receipt.logs:
        yield f"log      {data(address)} [{', '.join(map(data, topics))}] {data(payload)}"
    yield from _payment(receipt)
    for address, topics, payload in receipt.logs:
        if (
            address == MINTER
            and topics[:1] == [_MINTED]
            and (len(topics), len(payload)) == (3, 32)
        ):
            yield f"minted   {_wei(int.from_bytes(payload, 'big'))} for {data(topics[2][12:])}"
        if topics[:1] == [_TRANSFER] and (len(topics), len(payload)) in ((3, 32), (4, 0)):
            number = int.from_bytes(payload or topics[3], "big")
            what = f"{number} units" if payload else f"item {number}"
            yield f"token    {data(address)} reports {what} from {data(topics[1][12:])} to {data(topics[2][12:])}"


def _payment(receipt: ProvenReceipt) -> Iterator[str]:
    try:
        sent = decode_transaction(receipt.raw, cluster=receipt.proven.authority.genesis.chain_id)
    except (InvalidInput, Rejected) as error:
        yield f"from     not proved, because the transaction can't be read: {error}"
        return
    yield f"from     {data(sent.sender)}{_under(sent.from_key)}"
    yield f"to       {'a new contract' if sent.to is None else data(sent.to)}{_under(sent.to_key)}"
    if not receipt.status:
        yield f"value    0 wei, because the transaction has failed; it offered {sent.value}"
        return
    yield f"value    {_wei(sent.value)}"


def _wei(amount: int) -> str:
    whole, rest = divmod(amount, 10**18)
    ether = f"{whole}.{rest:018}".rstrip("0").rstrip(".")
    return f"{amount} wei ({ether} ether)"


def _under(shard_key: int | None) -> str:
    return "" if shard_key is None else f" under the shard key {shard_key:08x}"
