"""A restore waits for its place as long as it says, and no longer."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from cluster.backups import patience
from cluster.backups.patience import FIRST_ANSWER_S, OUTAGE_S, PAUSE_S_MAX, PatientPlace
from quarkparsec.errors import Corrupt, Rejected, Unavailable
from tests.maintenance.backups.worlds import MemoryFiles


@pytest.fixture
def scene(monkeypatch):
    """A patient place on a clock that only pauses move. `fail` lets it raise an error for so many seconds."""
    files, clock, said = MemoryFiles(), SimpleNamespace(now_s=0), []

    def sleep(pause_s):
        clock.now_s += pause_s

    def fail(error, duration_s):
        end_s = clock.now_s + duration_s

        def before():
            if clock.now_s < end_s:
                raise error

        files.before = before

    monkeypatch.setattr(
        patience, "time", SimpleNamespace(monotonic=lambda: clock.now_s, sleep=sleep)
    )
    return SimpleNamespace(
        place=PatientPlace(files, said.append), fail=fail, clock=clock, said=said
    )


@pytest.mark.parametrize("beyond_s", [0, PAUSE_S_MAX + 1])
@pytest.mark.parametrize(
    ("has_answered", "kind", "limit_s"),
    [
        (False, Unavailable, FIRST_ANSWER_S),
        (True, Unavailable, OUTAGE_S),
        (True, Rejected, OUTAGE_S),
    ],
)
def test_a_trouble_is_outwaited_up_to_a_limit(scene, has_answered, kind, limit_s, beyond_s):
    if has_answered:
        scene.place.list("folder")
    scene.fail(kind("it is away"), limit_s + beyond_s)
    with pytest.raises(kind) if beyond_s else nullcontext():
        scene.place.read("file", 9)
    assert scene.said[0].endswith("because it is away")
    assert scene.said[1:] == ([] if beyond_s else ["memory answers again"])


def test_each_trouble_gets_the_whole_time(scene):
    scene.place.list("folder")
    for _ in range(2):
        scene.fail(Unavailable("it is away"), OUTAGE_S)
        assert scene.place.list("folder") == {}


@pytest.mark.parametrize("mistake", ["wrong credentials", "damage", "no permission"])
def test_what_waiting_does_not_mend_is_raised_at_once(scene, mistake):
    error = {"wrong credentials": Rejected(), "damage": Corrupt()}.get(mistake, Unavailable())
    error.__cause__ = PermissionError() if mistake == "no permission" else None
    if mistake != "wrong credentials":
        scene.place.list("folder")
    scene.fail(error, 1)
    with pytest.raises(type(error)):
        scene.place.read("file", 9)
    assert scene.clock.now_s == 0
