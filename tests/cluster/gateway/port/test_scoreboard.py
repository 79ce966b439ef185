"""What the processes behind one port read of each other."""

from cluster.gateway.port.scoreboard import Scoreboard, scoreboard_bytes


def boards(count=3):
    memory = bytearray(scoreboard_bytes(count))
    return [Scoreboard(memory, count, column, bytes(32)) for column in range(count)]


def test_the_head_is_the_highest_that_any_process_has_heard_of_and_never_falls():
    first, second, third = boards()
    first.publish_head(7)
    second.publish_head(9)
    second.publish_head(3)  # as after a restart, from a master that was replaced
    assert (first.head, third.head) == (9, 9)


def test_a_follower_counts_once_and_only_while_some_process_names_it():
    first, second, third = boards()
    first.publish_followers([b"a", b"b", b"c"])
    second.publish_followers([b"c", b"d"])
    assert third.follower_count == 4
    first.publish_followers([b"b"])
    assert third.follower_count == 3


def test_a_client_has_the_same_ledger_in_all_processes_and_others_have_their_own():
    first, _, third = boards()
    first.ledger("10.0.0.1")[3] = 2.5
    assert list(third.ledger("10.0.0.1")) == [0, 0, 0, 2.5]
    assert list(third.ledger("10.0.0.2")) == [0, 0, 0, 0]
