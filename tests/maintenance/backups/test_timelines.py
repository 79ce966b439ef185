"""No history writes over another, and each can be restored."""

import re
from random import Random

import pytest

from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.retention import expire
from quarkparsec.maintenance.backups.timelines import warnings_of_further
from tests.maintenance.backups.worlds import add_full, backed_up, empty_chain, restore, store_all
from tests.settings import amount


@pytest.mark.parametrize("seed", range(amount("BACKUP_SEEDS", 60, quick=4)))
def test_restored_and_rewound_chains_get_timelines_of_their_own(seed):
    chance, first = Random(seed), empty_chain()
    files, _ = backed_up(first, 3, 3)
    histories = {1: first}
    for timeline in range(2, 5):
        source = histories[chance.choice(list(histories))]
        is_rewound = chance.random() < 0.3 and source is histories[timeline - 1]
        mark = source.mark if is_rewound else f"cluster {timeline}"
        chain = histories[timeline] = source.copy(chance.randrange(source.head), mark)
        chain.grow(chance.randrange(3), after_s=timeline)
        others = dict(files.contents)
        writer = chain.writer(files, takes_over=timeline - 1)
        for _ in range(chance.randint(2, 3)):
            assert store_all(writer, now_s=timeline).timeline == timeline
            chain.grow(chance.randint(1, 4), after_s=timeline)
        store_all(writer, now_s=timeline)
        assert restore(files, chain).head == chain.block(chain.head)
        if chance.random() < 0.5:
            add_full(files, timeline, chain)
            expire(Repository(files), timeline, 1)
        assert others.items() <= files.contents.items()
        for number, history in histories.items():
            assert restore(files, history, timeline=number).head == history.block(history.head)


def test_a_branch_needs_no_full_backup_of_its_own_and_can_end_before_it_branches():
    old = empty_chain()
    files, _ = backed_up(old, 3, 3, 3)
    new = old.rewound(5, "restored")
    new.grow(2, after_s=2)
    store_all(new.writer(files))
    record = Repository(files).record(2)
    assert (record.parent, record.start.number) == (1, 3)
    for block in range(8):
        assert restore(files, new, block=block).head == new.block(block)


def test_a_copy_of_the_data_directory_that_goes_its_own_way_spoils_neither_history():
    original = empty_chain()
    files, writer = backed_up(original, 3)
    twin = original.copy(3, original.mark)
    twins_writer = twin.writer(files)
    original.grow(2)
    twin.grow(3, after_s=2)

    def at_the_same_moment():
        files.after = lambda: None
        assert twins_writer.store_next(0).timeline == 1

    files.after = at_the_same_moment
    assert writer.store_next(0).timeline == 1
    original.grow(4)
    twin.grow(2, after_s=2)
    assert [store_all(its_writer).timeline for its_writer in (writer, twins_writer)] == [1, 2]
    for timeline, chain in enumerate((original, twin), 1):
        assert restore(files, chain, timeline=timeline).head == chain.block(chain.head)


def test_two_clusters_that_begin_at_once_get_different_timelines():
    first, second = empty_chain(), empty_chain()
    files, _ = backed_up(empty_chain())
    first.mark, second.mark = "one", "other"
    create = files.create

    def after_the_other(path, contents):
        files.create = create
        assert second.writer(files).store_next(0).timeline == 2
        create(path, contents)

    files.create = after_the_other
    assert first.writer(files).store_next(0).timeline == 3


def test_a_cluster_keeps_its_timeline_when_its_secret_is_replaced():
    chain = empty_chain()
    files, _ = backed_up(chain, 2)
    chain.writer(files, marks=lambda: ["new", chain.mark]).store_next(0)
    chain.mark = "new"
    assert chain.writer(files).store_next(0).timeline == 1


def test_a_rehearsal_beside_the_real_chain_is_not_restored_by_default():
    real = empty_chain()
    files, writer = backed_up(real, 3)
    rehearsal = real.copy(3, "rehearsal")
    store_all(rehearsal.writer(files), now_s=10)
    real.grow()
    store_all(writer, now_s=11)
    with pytest.raises(
        Rejected, match=r"--timeline: timeline 1 reaches block 4, timeline 2 .* block 3"
    ):
        restore(files, real)
    assert restore(files, real, timeline=1).head.number == 4
    with pytest.raises(InvalidInput, match="no timeline 3"):
        restore(files, real, timeline=3)


def test_a_restore_names_each_timeline_that_reaches_further():
    first = empty_chain()
    files, _ = backed_up(first, 3, 3)
    for timeline, head in ((2, 4), (3, 3), (4, 3)):
        chain = first.copy(head, f"cluster {timeline}")
        store_all(chain.writer(files, takes_over=timeline - 1), now_s=timeline)

    def named(chosen):
        warnings = " ".join(warnings_of_further(Repository(files), chosen))
        return re.findall(r"timeline (\d) reaches block (\d)", warnings)

    assert named(4) == [("1", "6"), ("2", "4")]
    assert (named(2), named(1)) == ([("1", "6")], [])
