"""Only memory that is in use is merged, and only if the system allows huge pages."""

import ctypes
import mmap
from contextlib import suppress

import pytest

from cluster.local.sizing import huge_pages
from cluster.local.sizing.huge_pages import HUGE_BYTES, HUGE_PAGES_MAX, filled_blocks, merge_pages


def test_a_full_block_is_found_but_not_a_half_full_or_an_untouched_one():
    with mmap.mmap(-1, 4 * HUGE_BYTES, flags=mmap.MAP_PRIVATE) as memory:
        memory.madvise(mmap.MADV_DONTFORK)  # keeps it apart from its neighbours
        with suppress(OSError):  # or the system may fill whole blocks by itself
            memory.madvise(mmap.MADV_NOHUGEPAGE)
        address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
        memory.seek(first := -address % HUGE_BYTES)
        memory.write(b"x" * (3 * HUGE_BYTES // 2))
        found = [each - address for each in filled_blocks() if 0 <= each - address < len(memory)]
    assert found == [first]


@pytest.mark.parametrize(
    ("setting", "count"),
    [("always [madvise] never", HUGE_PAGES_MAX), ("always madvise [never]", 0), (None, 0)],
)
def test_a_pass_is_bounded_and_follows_the_systems_setting(tmp_path, monkeypatch, setting, count):
    merged = []
    monkeypatch.setattr(huge_pages, "SETTING", tmp_path / "enabled")
    monkeypatch.setattr(huge_pages, "filled_blocks", lambda: range(1_000))
    monkeypatch.setattr(huge_pages, "_collapse", merged.append)
    if setting:
        huge_pages.SETTING.write_text(setting)
    merge_pages()
    assert len(merged) == count
