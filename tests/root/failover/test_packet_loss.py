"""A link is lossy if it keeps losing packets, and not after one burst or for a few in a thousand."""

import pytest

from quarkparsec.root.failover.packet_loss import LOSS_WINDOW_MS, PacketLoss, Packets

CLEAN, FIFTH = Packets(100, 0), Packets(100, 20)
WINDOW = LOSS_WINDOW_MS // 1_000


def verdicts(looks):
    loss, found = PacketLoss(), []
    for second, packets in enumerate(looks):
        loss.add_sample(1_000 * second, "ann", packets)
        found.append("ann" in loss.lossy)
    return found


def test_a_link_is_lossy_from_the_third_bad_second_until_a_whole_window_is_clean():
    assert verdicts([FIFTH] * 3 + [CLEAN] * WINDOW) == [False] * 2 + [True] * WINDOW + [False]


def test_an_idle_link_is_found_by_its_beats():
    assert verdicts([Packets(3, 1), Packets(2, 0), Packets(2, 0)] * 3)[-1]


@pytest.mark.parametrize(
    "looks",
    [
        [Packets(100, 90), *[CLEAN] * 8] * 4,
        [Packets(1_000, 10)] * 30,
        [Packets(3, 1), Packets(2, -1)] * 15,
    ],
    ids=["bursts", "one in a hundred", "repeated without need"],
)
def test_other_losses_do_not_count(looks):
    assert not any(verdicts(looks))


def test_a_peer_that_is_gone_does_not_stay_lossy():
    loss = PacketLoss()
    for second in range(3):
        loss.add_sample(1_000 * second, "ann", FIFTH)
    loss.age(LOSS_WINDOW_MS)
    assert loss.lossy == {"ann"}
    loss.age(2_000 + LOSS_WINDOW_MS)
    assert not loss.lossy
