"""Where the slots of a spread contract are. Stored chains and proofs depend on that."""

from eth_utils import keccak

from quarkparsec.limits import SHARDS_MAX
from quarkparsec.state.spreading import by_part, gather, part_of
from quarkparsec.types import home_key, shard_of

CONTRACT = b"\xc1" * 20
WORDS = {number.to_bytes(32): number for number in range(2_500)}


def test_a_part_is_nineteen_bytes_of_one_hash_and_a_byte_of_another():
    for slot in list(WORDS)[:20]:
        assert (
            part_of(CONTRACT, slot)
            == keccak(b"spread" + CONTRACT)[:19] + keccak(CONTRACT + slot)[-1:]
        )


def test_every_shard_of_the_largest_cluster_has_a_part_and_gives_its_words_back():
    held = {
        (shard_of(home_key(part), SHARDS_MAX), part): some
        for part, some in by_part(CONTRACT, WORDS).items()
    }
    assert sorted(shard_id for shard_id, _ in held) == list(range(SHARDS_MAX))
    assert gather(CONTRACT, SHARDS_MAX, lambda *where: held[where]) == WORDS
