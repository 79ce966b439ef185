"""What a block builds on: the blocks before it, and the values of the epoch that its transactions can read.

The proposer gets these from the master's `Open`, and a replay from the block.
"""

from collections.abc import Callable
from typing import NamedTuple

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.contract_keys import ContractKeys
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import ZERO_HASH
from quarkparsec.chain.live_spreading import Spreading
from quarkparsec.chain.rules import ChainRules, decode_rules, rules_in_force
from quarkparsec.codec import rlp
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.types import Gas, Hash32, Wei
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import from_amount

BlockHash = Callable[[int], Hash32 | None]
"""Looks up the hash of an earlier root block, for BLOCKHASH."""


class Opening(NamedTuple):
    """A block's parents in the shard's chain and in the root chain, and its context."""

    parent_hash: Hash32
    """The hash of this shard's last block."""
    parent_root_hash: Hash32
    """The hash of the last epoch's root block."""
    context: BlockContext
    order_seed: Hash32 | None = None
    """The seed that shuffles lane 1; None keeps the pool's order. A replay needs none: the body is ordered."""

    rules: ChainRules | None = None
    """The rules that the block names; None before data format 6."""

    spreading: Spreading | None = None
    """The block's step in spreading an existing contract."""

    @property
    def is_true(self) -> bool:
        """Whether the block is a part of a block in execution order (data format 6 and later)."""
        return self.rules is not None


def open_block(
    genesis: Genesis, parent_hash: Hash32, message: wire.Open, block_hash: BlockHash
) -> Opening:
    """Return the parents and the execution context of the new block that the master's `message` opens."""
    rules, seed = decode_rules(message.rules), Hash32(message.seed)
    context = _context(genesis, rules, message.shard_count, block_hash)._replace(
        number=message.round.epoch,
        timestamp=message.timestamp,
        base_fee=from_amount(message.base_fee),
        prevrandao=seed,
    )
    order_seed = seed if genesis.shuffle == "seeded" else None
    step = Spreading.from_item(rlp.decode(message.spreading)) if message.spreading else None
    return Opening(parent_hash, Hash32(message.parent_hash), context, order_seed, rules, step)


def open_block_again(
    genesis: Genesis,
    parent_hash: Hash32,
    block: ShardBlock,
    shard_count: int,
    block_hash: BlockHash,
) -> Opening:
    """Reconstruct the parents and the execution context of the existing `block`, whose epoch had `shard_count`
    shards.
    """
    header = block.header
    context = _context(genesis, block.rules, shard_count, block_hash)._replace(
        number=header.number,
        timestamp=header.timestamp,
        base_fee=header.base_fee,
        prevrandao=header.prevrandao,
    )
    return Opening(
        parent_hash,
        header.parent_beacon_block_root,
        context,
        None,
        block.rules,
        block.legs.spreading,
    )


def _context(
    genesis: Genesis, named: ChainRules | None, shard_count: int, block_hash: BlockHash
) -> BlockContext:
    """Return a block context for the rules `named`. The caller fills in number, timestamp, base fee and
    prevrandao.
    """
    rules = rules_in_force(named, genesis.rules)
    return BlockContext(
        chain_id=genesis.chain_id,
        number=0,
        timestamp=0,
        gas_limit=rules.gas_limit,
        base_fee=Wei(0),
        coinbase=rules.coinbase,
        prevrandao=ZERO_HASH,
        block_hash=block_hash,
        fork=rules.fork,
        any_key=genesis.contract_calls == "any_key",
        everywhere=genesis.everywhere,
        cluster_gas_limit=Gas(0) if named is None else rules.block_gas_limit(shard_count),
        history_since=rules.history_since,
        permissions=rules.permissions,
        spread_contracts=rules.spread_contracts,
        revision=rules.revision,
        reserve_refills=rules.reserve_refills,
        direct_mints=rules.direct_mints,
        children_at_home=rules.children_at_home,
        collect_base_fee=rules.collect_base_fee,
        contract_keys=ContractKeys.of(genesis),
        is_development=genesis.development,
    )
