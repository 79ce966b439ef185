"""Checks the body of a shard block against its header and its root block.

Roots, bloom, gas and counts are recomputed from the stored transactions and receipts. Each sender is recovered from
its signature, and the block's rules must admit the transaction. Tips and burned base fees are computed from the
receipts. Only execution can verify the rest (the content of receipts, balances that self-destruction burned), so
`replaying` checks that.
"""

from collections.abc import Iterable, Mapping, Set
from typing import Final

from quarkparsec.chain.block import RootBlock, ShardBlock, ShardSummary, extra_data_of
from quarkparsec.chain.block_order import outline_of
from quarkparsec.chain.fees import burned_per_gas
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.impersonation import impersonated_in
from quarkparsec.chain.live_spreading import step_for
from quarkparsec.chain.log import EMPTY_BLOOM, union
from quarkparsec.chain.receipt import Receipt, in_one_block
from quarkparsec.chain.rules import ChainRules
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import Corrupt, Rejected, ReportFinding
from quarkparsec.maintenance.migration.blocks import current_legs
from quarkparsec.root.live_spreading import step_of
from quarkparsec.runners.trial import find_abandoned_gas_error
from quarkparsec.shard.blocks.inclusion import inclusion_row
from quarkparsec.shard.blocks.rows import StoredTransaction, TransactionPlace
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.txpool.rules import check_admissible, rules_of
from quarkparsec.trie.lists import ordered_root
from quarkparsec.types import Epoch, ShardId, Wei


def read_block(blocks: BlockStore, epoch: Epoch) -> ShardBlock:
    """Read block `epoch`. Raises Corrupt if it is missing, or counts more cross-shard transactions than it has."""
    block = blocks.block(epoch)
    if block is None:
        raise Corrupt(f"the shard has no block {epoch}")
    if block.in_shard_count < 0:
        raise Corrupt("the block has more calls and transfers than transactions")
    return block


def check_fees(due: Wei, blocks: Iterable[ShardBlock], report: ReportFinding) -> None:
    """Report unless the `blocks` of one epoch together credit the coinbase exactly `due`."""
    credited = sum(block.fees for block in blocks)
    if credited != due:
        report(f"all shards together credited the coinbase {credited}, but {due} was due")


def check_spreading(
    root: RootBlock, parent: RootBlock, blocks: Mapping[ShardId, ShardBlock], report: ReportFinding
) -> None:
    """Report each of `blocks` that records another step of a contract's storage migration than the root chain
    implies.

    `root` is the root block of `blocks`, and `parent` the root block before it.
    """
    step = step_of(root, parent)
    for shard_id, block in blocks.items():
        if block.legs.spreading != step_for(step, shard_id, parent.shard_count):
            report(f"shard {shard_id} has a step of spreading that differs from the root chain's")


def check_list_roots(
    root: RootBlock, stores: Mapping[ShardId, BlockStore], report: ReportFinding
) -> None:
    """Recompute the transaction and receipt roots of `root`, which is in execution order, and report a mismatch.

    Raises Corrupt.
    """
    stored = {
        shard_id: list(stores[shard_id].transactions(root.number))
        for shard_id in root.order.shards
    }
    if any(
        len(stored[shard_id]) != root.order.runs_of(shard_id)[-1].positions.stop
        for shard_id in stored
    ):
        return  # the check of that shard's block reports it
    transactions = root.order.merge(stored)
    receipts = in_one_block([transaction.receipt() for transaction in transactions])
    if (
        ordered_root([transaction.entry.raw for transaction in transactions])
        != root.header.transactions_root
    ):
        report("transactions_root doesn't match the shards' transactions")
    if ordered_root(receipts) != root.header.receipts_root:
        report("receipts_root doesn't match the shards' receipts")


def check_inclusions(
    root: RootBlock, shard_id: ShardId, blocks: BlockStore, report: ReportFinding
) -> None:
    """Report if a shard's `blocks` have another place for its transactions than `root` does."""
    if (stored := blocks.inclusions(root.number)) is None:
        return
    if stored != inclusion_row(root.header.hash, root.header, root.order.runs_of(shard_id)):
        report("a transaction has a wrong stored place in the root block")


class BodyAudit:
    """The audit of one block of one shard. `summary` is the block's summary in its root block."""

    def __init__(
        self, genesis: Genesis, blocks: BlockStore, summary: ShardSummary, report: ReportFinding
    ) -> None:
        self._genesis: Final = genesis
        self._blocks: Final = blocks
        self._summary: Final = summary
        self._header: Final = summary.shard_header()
        self._report: Final = report

    def check(self, fees: Set[Wei], rules: ChainRules | None) -> None:
        """Report every inconsistency of the block.

        `fees` are the amounts that this shard may have credited to the coinbase. `rules` are those of the root block.
        """
        epoch = self._header.number
        block = self._blocks.block(epoch)
        if block is None:
            self._report(f"the shard has no block {epoch}")
            return
        if block.hash != self._summary.block_hash:
            self._report("the shard's header doesn't match the root block")
        if block.rules != rules:
            self._report("the block's rules differ from its root block's")
        if block.fees not in fees:
            self._report(f"the coinbase was credited {block.fees}, but {max(fees)} was due")
        due = extra_data_of(block.entries, block.legs, block.fees, block.sweep, block.rules)
        if self._header.extra_data != due:
            self._report("the legs, the sweep or the rules in the body don't match the header")
        if block.legs.original and block.legs != current_legs(block.legs.original):
            self._report("the legs differ from those that the block had before the migration")
        if self._summary.sweep != block.sweep:
            self._report("the block's sweep cursor doesn't match the root block")
        transactions = tuple(self._blocks.transactions(epoch))
        receipts = [transaction.receipt() for transaction in transactions]
        self._check_commitments(transactions, receipts)
        if rules is not None and self._summary.outline != outline_of(block.serial_order, receipts):
            self._report("the order metadata in the root block doesn't match the body")
        self._check_gas(transactions, receipts, burned_per_gas(self._header.base_fee, rules))
        for position, transaction in enumerate(transactions):
            self._check_transaction(transaction, TransactionPlace(epoch, position), rules)

    def _check_commitments(
        self, transactions: tuple[StoredTransaction, ...], receipts: list[Receipt]
    ) -> None:
        """Compare the roots, the bloom and the counts of the body with the header and the summary."""
        logs = sum(len(receipt.logs) for receipt in receipts)
        header, summary = self._header, self._summary
        blooms = [receipt.bloom for receipt in receipts if receipt.logs]
        raws = [transaction.entry.raw for transaction in transactions]
        for name, have, want in (
            ("transactions root", ordered_root(raws), header.transactions_root),
            (
                "receipts root",
                ordered_root([receipt.encode() for receipt in receipts]),
                header.receipts_root,
            ),
            ("bloom", union(blooms) if blooms else EMPTY_BLOOM, header.logs_bloom),
            ("number of transactions", len(transactions), summary.transaction_count),
            ("number of logs", logs, summary.log_count),
        ):
            if have != want:
                self._report(f"the {name} of the body doesn't match the block")

    def _check_gas(
        self, transactions: tuple[StoredTransaction, ...], receipts: list[Receipt], burned: Wei
    ) -> None:
        """Check the receipts' running totals, and the block's gas used, tips and burned base fees. `burned` is what
        the block's rules burn per gas."""
        gas_used = tips = logs = 0
        for position, (stored, receipt) in enumerate(zip(transactions, receipts, strict=True)):
            gas_used += receipt.gas_used
            tips += receipt.gas_used * (receipt.effective_gas_price - burned)
            if receipt.cumulative_gas_used != gas_used or stored.logs_before != logs:
                self._report(f"transaction {position} has a wrong cumulative gas or log index")
            logs += len(receipt.logs)
        if gas_used != self._header.gas_used:
            self._report(
                f"the receipts used {gas_used} gas, but the header says {self._header.gas_used}"
            )
        if tips != self._summary.tips:
            self._report(
                f"the receipts pay {tips} in tips, but the summary says {self._summary.tips}"
            )
        if self._summary.burned < gas_used * burned:
            self._report("less was burned than the base fees")

    def _check_transaction(
        self, stored: StoredTransaction, place: TransactionPlace, rules: ChainRules | None
    ) -> None:
        """Check that a stored transaction is valid under `rules`, signed by its sender, and indexed by hash."""
        if reason := find_abandoned_gas_error(stored.entry.abandoned_gas, rules):
            self._report(f"transaction {place.position} {reason}")
        raw = stored.entry.raw
        try:
            transaction = decode_transaction(
                raw,
                impersonated_in(raw) if self._genesis.development else None,
                cluster=self._genesis.chain_id,
            )
            if rules is not None:
                check_admissible(transaction, rules_of(self._genesis, rules))
        except Rejected as refusal:
            self._report(f"transaction {place.position} is invalid: {refusal}")
            return
        if transaction.sender != stored.entry.sender:
            self._report(f"transaction {place.position} was signed by another sender")
        if self._blocks.place(transaction.hash) != place:
            self._report(f"the hash index doesn't point to transaction {place.position}")
