"""The limits of what a master believes. tests/simulation/clocks has whole stories."""

import pytest
from msgspec.structs import replace

from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.root.store import CLOCK_ROW, portable_rows, state_rows
from tests.simulation.clocks.world import DAY_MS, HOUR_MS, YEAR_MS, ClockWorld


@pytest.fixture
def world():
    world = ClockWorld(0)
    world.producer.start()
    world.follower.start()
    go_on(world)
    return world


def go_on(world, seconds=10):
    """Returns by how many seconds the producer's head is ahead of the true time."""
    for _ in range(seconds // 10):
        world.true_ms += 10_000
        world.producer.look()
        world.follower.look()
        world.pass_blocks_on()
    return world.producer.chain.head().header.timestamp - world.true_ms // 1_000


def lag_of(world):
    return world.producer.chain.head_number() - world.follower.chain.head_number()


def mislead(world, error_ms):
    world.producer.host.error_ms = error_ms
    world.producer.look()
    world.producer.confirm()
    assert go_on(world) == error_ms // 1_000


@pytest.mark.parametrize(
    ("error_s", "ahead_s", "words"),
    [(30, 30, ""), (-30, -30, ""), (31, 0, "31 seconds ahead of"), (-7_200, 0, "2 hours behind")],
)
def test_a_step_is_followed_and_a_jump_is_not(world, error_s, ahead_s, words):
    world.producer.host.error_ms = 1_000 * error_s
    assert go_on(world, 400) == ahead_s
    assert words in world.producer.warning
    assert bool(words) == bool(world.producer.warning)


@pytest.mark.parametrize(("days", "is_believed"), [(179, True), (180, True), (181, False)])
def test_a_start_believes_a_pause_of_half_a_year_and_an_operator_any(world, days, is_believed):
    world.true_ms += days * DAY_MS
    world.producer.start()
    assert (go_on(world) == 0) == is_believed
    assert ("181 days after the last block" in world.producer.warning) != is_believed
    world.producer.confirm()
    assert (go_on(world), world.producer.warning) == (0, "")


@pytest.mark.parametrize("is_set_back", [False, True])
def test_a_restart_keeps_a_jump_in_doubt_unless_the_clock_was_set_back(world, is_set_back):
    for error_ms in (20_000, 0, HOUR_MS):  # the head stays a little ahead
        world.producer.host.error_ms = error_ms
        go_on(world)
    world.producer.host.error_ms = 0 if is_set_back else HOUR_MS
    world.producer.start()
    assert go_on(world, 300) == 0
    assert bool(world.producer.warning) != is_set_back


def test_a_confirmation_of_another_time_than_the_clocks_changes_nothing(world):
    producer = world.producer
    producer.host.error_ms = YEAR_MS
    producer.look()
    with pytest.raises(Rejected, match="365 days later than the time that was to be confirmed"):
        producer.ask(producer.machine.clock.confirm, producer.host.now_ms, world.true_ms)
    assert go_on(world) == 0


def test_a_chain_that_is_ahead_runs_slowly_until_the_clock_has_caught_up(world):
    mislead(world, 200_000)
    world.producer.host.error_ms = 0
    world.producer.start()
    assert "3 minutes ahead of the master's clock" in world.producer.warning
    assert go_on(world, 1_000) == 100
    assert (go_on(world, 1_000), world.producer.warning, lag_of(world)) == (0, "", 0)


def test_a_confirmed_lead_gives_no_warning_after_a_restart(world):
    mislead(world, YEAR_MS)
    world.producer.host.error_ms = 0
    world.producer.look()
    world.producer.confirm()
    world.producer.start()
    assert (go_on(world, 100), world.producer.warning) == (YEAR_MS // 1_000 - 10, "")


@pytest.mark.parametrize(("ahead_s", "lag"), [(60, 0), (61, 1), (95, 4)])
def test_a_follower_imports_a_block_once_it_is_at_most_a_minute_ahead(world, ahead_s, lag):
    mislead(world, 1_000 * ahead_s)
    go_on(world, 100)
    assert lag_of(world) == lag
    assert ("from the future" in world.follower.warning) == bool(lag)


def test_a_follower_whose_head_is_far_ahead_already_goes_on_but_takes_no_further_jump(world):
    world.follower.host.error_ms = YEAR_MS
    mislead(world, YEAR_MS)
    world.follower.host.error_ms = 0
    world.follower.start()
    go_on(world, 200)
    assert lag_of(world) == 0
    assert "365 days ahead" in world.follower.warning
    mislead(world, YEAR_MS + HOUR_MS)
    assert lag_of(world) == 1


def test_a_follower_that_began_with_a_late_clock_allows_no_lead_once_that_is_set(world):
    world.follower.host.error_ms = -YEAR_MS
    world.follower.start()
    world.follower.host.error_ms = 0
    world.follower.look()
    mislead(world, HOUR_MS)
    assert lag_of(world) == 1


def test_the_time_of_a_genesis_file_may_be_ahead_without_a_warning():
    world = ClockWorld(0)
    world.found(replace(world.genesis, timestamp=world.true_ms // 1_000 + 300))
    world.producer.start()
    world.follower.start()
    assert (go_on(world, 100), world.producer.warning, lag_of(world)) == (200, "", 0)
    assert go_on(world, 300) == 0


def test_a_doubt_reaches_a_standbys_copy_but_no_backup(world):
    world.producer.host.error_ms = HOUR_MS
    world.producer.look()
    assert CLOCK_ROW in state_rows(world.producer.store)
    assert CLOCK_ROW not in dict(portable_rows(world.producer.store))


def test_a_damaged_row_is_named(world):
    world.producer.store.write({CLOCK_ROW: b"{"}, sync=False)
    with pytest.raises(Corrupt, match="the chain's clock"):
        world.producer.start()
