"""Snap sync takes the producer's word for landmarks only as a last resort, and only from release 0.9.0."""

import pytest

from cluster.local.joining import snap_sync
from cluster.local.joining.snap_sync import UNPROVED, RootFetcher
from cluster.network.proving import Prover
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.network import root_download
from quarkparsec.network.root_download import Landmarks, RootDownload, pack_certified
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.store import RootStore
from tests.cluster.network.stored_source import StoredSource
from tests.cluster.steady_loop import run_steadily
from tests.simulation.theft.joining import LAST, require_all, require_members, truth

OLD = ("qp_getCertifiedLandmarks",)


def fetching(young, lacks):
    """One attempt as a function, its store, and its warnings."""
    true, store, warnings = truth(young), MemoryStore(), []
    source = StoredSource("source", true, lacks)
    prover = Prover(true.genesis, None, [source], warnings.append)
    fetcher = RootFetcher(prover, RootDownload(true.genesis, store), lambda *_: None)
    return lambda: run_steadily(fetcher.fetch(source)), store, warnings


@pytest.mark.parametrize(("young", "lacks"), [(False, ()), (True, ()), (True, OLD)])
def test_all_is_proved_page_by_page_even_by_an_old_source_that_has_not_pruned(
    young, lacks, monkeypatch
):
    monkeypatch.setattr(root_download, "LANDMARK_PAGE_BYTES", 3_000)
    monkeypatch.setattr(snap_sync, "SUMMARIES_AT_ONCE", 5)
    fetch, store, warnings = fetching(young, lacks)
    fetch()
    require_all(store, truth(young), "snap sync")
    assert (warnings, RootStore(store).first_kept()) == ([], LAST)


def test_a_source_cannot_pass_for_an_old_one_with_a_block_of_the_present_revision():
    fetch, _, _ = fetching(False, OLD)
    for _ in range(3):
        with pytest.raises(Unavailable, match="haven't certified its landmarks"):
            fetch()


def test_an_old_pruned_chain_is_joined_with_a_warning_once_other_sources_have_been_tried(
    monkeypatch,
):
    monkeypatch.setattr(snap_sync, "CERTIFIED_LANDMARKS", 100)
    fetch, store, warnings = fetching(False, OLD)
    with pytest.raises(Unavailable, match="haven't certified its landmarks"):
        fetch()
    fetch()
    require_members(store, truth(False), "snap sync")
    assert warnings == [UNPROVED]


def test_the_certified_block_is_the_pivot_if_the_source_cannot_send_it_for_an_import():
    fetch, store, _ = fetching(False, ["qp_getSignedBlocks"])
    fetch()
    assert RootStore(store).head_number() == LAST


def test_no_signed_page_goes_on_from_a_page_that_nobody_has_signed(monkeypatch):
    monkeypatch.setattr(snap_sync, "CERTIFIED_LANDMARKS", 100)
    true, (fetch, store, _) = truth(False), fetching(False, OLD)
    false = true.forge.child(true.blocks[0], after_s=1)
    page = pack_certified(
        Landmarks(LAST, 0, 2, [true.blocks[0].encode(), false.encode()], []), b""
    )
    RootDownload(true.genesis, store).take_certified(
        page, true.proof(), true.proof().check(true.genesis, None)
    )
    for error in (Unavailable, InvalidInput):
        with pytest.raises(error):
            fetch()
    fetch()
    assert RootStore(store).require(1) == true.blocks[1]
