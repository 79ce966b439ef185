"""Members sign round numbers, too, and a liar can't push out others' attestations."""

from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.root.members.pool import KEPT_PER_MEMBER_MAX, AttestationPool, roundings


def test_the_roundings_of_a_block_clear_its_lowest_bits():
    assert (roundings(13, 0), roundings(13, 8), roundings(16, 0)) == ([13, 12, 8], [13, 12], [16])


def test_a_flood_of_one_member_evicts_only_its_own_attestations():
    pool = AttestationPool()
    pool.add(b"honest", Attestation(Statement(0, 1, b""), b""), is_for_sources=True)
    for number in range(1, 1_000):
        pool.add(b"liar", Attestation(Statement(0, number, b""), b""), is_for_sources=True)
    assert (len(pool.of(b"honest")), len(pool.of(b"liar"))) == (1, KEPT_PER_MEMBER_MAX)
    assert set(roundings(999, 0)) <= {each.number for each in pool.of(b"liar")}


def test_attestations_of_later_blocks_do_not_evict_the_last_one_that_can_be_checked():
    pool = AttestationPool()
    for number in range(1, 100):
        pool.add(b"m", Attestation(Statement(0, number, b""), b""), is_for_sources=True, head=7)
    assert min(pool.of(b"m")).number == 7
