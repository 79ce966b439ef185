"""The round-trip time is that of the slowest shard, and single slow answers don't count."""

from quarkparsec.broker.round_trips import SAMPLE_LIFETIME_MS, SAMPLES, RoundTrips


def test_a_shard_counts_as_slow_once_all_its_last_answers_were():
    measured, found = RoundTrips(), []
    measured.note(0, 1, 2)
    for _ in range(SAMPLES):
        measured.note(0, 1, 900)
        found.append(measured.longest_ms(0))
    assert found == [2] * (SAMPLES - 1) + [900]


def test_the_slowest_shard_decides_until_it_has_not_answered_for_long():
    measured = RoundTrips()
    measured.note(0, 1, 100)
    measured.note(1, 2, 3)
    assert measured.longest_ms(SAMPLE_LIFETIME_MS - 1) == 100
    assert measured.longest_ms(SAMPLE_LIFETIME_MS) == 3
