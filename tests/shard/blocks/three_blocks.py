"""A shard with three blocks, which have a transfer and logs."""

from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.candidate import Candidate
from quarkparsec.types import ShardKey
from tests.shard.cluster_of_one import ALICE, BOB, DrivenShard, summary_of
from tests.simulation.wallet import BLOCK_HASH_PROBE


def driven_over_three_blocks() -> DrivenShard:
    """Block 1 has a transfer and a log, block 2 is empty, and block 3 has two logs."""
    driven = DrivenShard()
    driven.welcome()
    driven.admit(BOB, 0)
    _probe(driven, 0)
    _make_block(driven, 1)
    _make_block(driven, 2)
    _probe(driven, 1)
    _probe(driven, 2)
    _make_block(driven, 3)
    return driven


def _probe_transaction(nonce: int) -> Transaction:
    return ALICE.sign(nonce, None, data=BLOCK_HASH_PROBE, gas_limit=150_000)


def _probe(driven: DrivenShard, nonce: int) -> None:
    transaction = _probe_transaction(nonce)
    driven.take(Candidate(transaction, ShardKey(0)))


def _make_block(driven: DrivenShard, epoch: int) -> None:
    driven.open(epoch)
    (sealed,) = driven.seal(epoch)
    driven.commit(summary_of(sealed).block_hash, epoch)
