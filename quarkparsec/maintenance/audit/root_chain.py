"""Checks that the stored root chain is complete, and that every block follows from its parent.

`root.importing.successor` checks each block against its parent. `bodies` checks the shards' summaries, and the
transaction and receipt roots of a block in execution order.

In a pruned chain, the oldest kept block and the landmarks before it are only checked against their own headers here.
`network.certified_chain` checks the members' certificates of them.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.commitments import root_state_root
from quarkparsec.chain.fees import base_fee_after_empty, base_fee_after_time
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.load import LoadRecord, record_of
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, ReportFinding
from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.root.block_rows import EMPTY, is_landmark, unpack
from quarkparsec.root.blocks import coinbase_home
from quarkparsec.root.epoch_plan import seed_after
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.root.importing.successor import check_successor, fees_credited
from quarkparsec.root.store import RootStore
from quarkparsec.types import Demand, Epoch, Hash32, ShardId, Wei

_PARENT, _NUMBER, _TIMESTAMP, _EXTRA, _SEED, _BASE_FEE = 0, 8, 11, 12, 13, 15
"""The indexes of fields in an RLP-encoded header."""


def check_root_chain(
    chain: RootStore,
    genesis: Genesis,
    numbers: Iterable[int],
    findings: Findings,
    *,
    builds_genesis: bool = True,
) -> None:
    """Check the root blocks `numbers`, which start at the oldest kept block and are consecutive except for gaps.

    With `builds_genesis`, block 0 is rebuilt from the accounts of the genesis file, which is slow if there are many.
    """
    for epoch, row in chain.rows(0, chain.oldest()):
        with findings.at(epoch, None, "root chain") as report:
            if is_landmark(row):
                _check_without_parent(chain.require(epoch), genesis, report)
    if (gap := next(chain.gaps(), None)) and not genesis.development:
        with findings.at(gap.first, None, "root chain") as report:
            report("the chain has a gap, which only a development chain may have")
    parent: RootBlock | None = None
    empty, is_skipped = EmptyBlocks(chain), False
    last = -1
    for number in numbers:
        is_skipped, last = is_skipped or 0 <= last < number - 1, number
        if empty.follows(number):
            is_skipped = True
            continue
        block = None
        with findings.at(Epoch(number), None, "root chain") as report:
            parent, is_skipped = chain.block(Epoch(number - 1)) if is_skipped else parent, False
            block = _stored_block(chain, Epoch(number), report)
            if block is not None and number == 0 and builds_genesis:
                _check_genesis(block, genesis, report)
            elif block is not None and parent is not None:
                check_successor(block, parent, genesis, report)
            elif block is not None:
                _check_without_parent(block, genesis, report)
        parent = block
        empty.begin(block)


def _check_without_parent(block: RootBlock, genesis: Genesis, report: ReportFinding) -> None:
    """Check that the header of `block` commits to the rest of it, and that block 0 matches the genesis file."""
    money = block.fees_pending, block.supply
    if block.header.state_root != root_state_root(
        block.summaries, *money, block.rules, block.upcoming
    ):
        report("the state root doesn't match the block's summaries")
    if not block.number and (block.header.prevrandao, block.supply) != (
        genesis.hash,
        genesis.supply,
    ):
        report("root block 0 doesn't match the genesis file")


def _stored_block(chain: RootStore, number: Epoch, report: ReportFinding) -> RootBlock | None:
    """Read root block `number`, and report if it is missing, misplaced or not indexed by its hash."""
    block = chain.block(number)
    if block is None:
        report("the root block is missing")
        return None
    if block.number != number:
        report(f"the block that is stored here has number {block.number}")
    elif block.is_true:
        chain.check_kind(block)
    if chain.epoch_of(block.hash) != number:
        report(f"the index doesn't map hash {block.hash.hex()} to this block")
    return block


def _check_genesis(block: RootBlock, genesis: Genesis, report: ReportFinding) -> None:
    if block != genesis_root_block(genesis):
        report("root block 0 doesn't match the genesis file")


def fees_allowed(block: RootBlock, parent: RootBlock, shard_id: ShardId) -> set[Wei]:
    """Return the amounts of fees that `shard_id` may have credited to the coinbase in the epoch of `block`.

    In the older block format, the coinbase's home shard credits them all. In the newer one, only a replay shows where
    the coinbase lives, so both the fees due and 0 are allowed.
    """
    due = fees_credited(block, parent)
    if block.is_true:
        return {Wei(0), due}
    return {due if shard_id == coinbase_home(parent) else Wei(0)}


class EmptyBlocks:
    """A fast check of consecutive empty blocks, without decoding them: each equals its parent but for six header
    fields.
    """

    def __init__(self, chain: RootStore) -> None:
        self._chain: Final = chain
        self._rows: Iterator[tuple[Epoch, bytes]] = iter(())
        self._first: RootBlock | None = None
        """The block that started the current run; None if the last checked block can't start one."""
        self._fields: list[bytes] = []
        """The encoded header fields of the last block in the run."""
        self._rest = self._hash = b""
        self._timestamp, self._base_fee = 0, Wei(0)
        self._record = LoadRecord()

    def begin(self, block: RootBlock | None) -> None:
        """Start a new run at `block`, which has had the full check, if that block is empty."""
        self._first = None
        if block is None or block.participants or block.demand or block.rules != block.next_rules:
            return
        self._rows = self._chain.rows(block.number, 2**62)
        _, row = next(self._rows, (0, b""))
        if row[:1] == EMPTY:
            self._first, self._hash = block, block.hash
            header = block.header.encode()
            self._fields, self._rest = rlp.split_list(header), unpack(row).partition(header)[2]
            self._timestamp, self._base_fee = block.header.timestamp, block.header.base_fee
            self._record = record_of(block.header) or LoadRecord()

    def follows(self, number: int) -> bool:
        """Return whether block `number` is the run's next empty block. If not, it needs the full check."""
        first = self._first
        if first is None or (first.upcoming and first.upcoming[0].block <= number + 1):
            return False
        stored, row = next(self._rows, (0, b""))
        try:
            is_right = (
                stored == number and row[:1] == EMPTY and self._advance(number, unpack(row), first)
            )
        except InvalidInput:
            is_right = False
        return is_right and self._chain.epoch_of(Hash32(self._hash)) == number

    def _advance(self, number: int, body: bytes, first: RootBlock) -> bool:
        """Compute the encoding that the empty block `number` must have, and return whether the stored `body` equals
        it.

        Only the timestamp is read from `body`. The rest follows from the previous block, and from the rules of
        `first`, which started the run. The computed block becomes the previous one.
        """
        fields, parent_hash = self._fields, Hash32(self._hash)
        fields[_PARENT], fields[_NUMBER] = b"\xa0" + parent_hash, rlp.encode_scalar(number)
        # after the prefixes of the block and the header
        at = 6 + sum(map(len, fields[:_TIMESTAMP]))
        timestamp = rlp.scalar(rlp.decode(body[at : at + len(fields[_TIMESTAMP])]), bits=64)
        if first.rules and first.rules.base_fee_doubling_s:
            base_fee = base_fee_after_time(self._base_fee, self._record, first.rules)
            self._record = self._record.followed_by(timestamp - self._timestamp, 0, Demand.MET)
            fields[_EXTRA] = rlp.encode_bytes(self._record.encode())
        else:
            base_fee = base_fee_after_empty(self._base_fee, first.header.gas_limit, first.rules)
        fields[_TIMESTAMP], fields[_SEED] = (
            rlp.encode_scalar(timestamp),
            b"\xa0" + seed_after(parent_hash),
        )
        fields[_BASE_FEE] = rlp.encode_scalar(base_fee)
        header = rlp.wrap_list(b"".join(fields))
        is_right = timestamp >= self._timestamp and body == rlp.wrap_list(header + self._rest)
        self._hash, self._timestamp, self._base_fee = keccak(header), timestamp, base_fee
        return is_right
