"""Labels: contradictions are refused, and a join covers both labels."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.ordering.program import NO_KEYS, WHOLE_SHARD, Label

A, B, C = b"a", b"b", b"c"


def test_r6_a_key_is_either_eager_or_lazy_and_either_will_or_may_write() -> None:
    with pytest.raises(InvalidInput):
        Label(eager={A, B}, lazy={B})
    with pytest.raises(InvalidInput):
        Label(will={A}, may={A})
    assert Label(eager={A}, will={A}).writes


def test_the_join_of_two_labels_covers_both() -> None:
    joined = Label({A}, {B}, NO_KEYS, {A}).join(Label({B}, {C}, {A}, NO_KEYS))
    assert joined == Label({A, B}, {C}, {A}, NO_KEYS)


def test_the_whole_shards_label_covers_every_label() -> None:
    assert Label({A}).join(WHOLE_SHARD) == WHOLE_SHARD == WHOLE_SHARD.join(Label())
    assert WHOLE_SHARD.may_read(A)
    assert WHOLE_SHARD.may_write(A)
    assert not Label(lazy={A}).may_write(A)
    assert not Label(may={A}).may_read(A)
