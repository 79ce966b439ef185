"""A process raises its limit of open files as far as it may, and says what a lower one costs."""

import resource

import pytest

from cluster.disk.open_files import allow_connections, allow_open_files, few_connections_warning
from cluster.limits import HTTP_CONNECTIONS_MAX, OPEN_FILES


@pytest.fixture
def limit(monkeypatch):
    """Imitate the system's limit, because a test that lowers the real one may not raise it again."""

    def begin(soft, hard, *, is_privileged=False):
        limits = [soft, hard]

        def set_limits(_, wanted):
            if wanted[1] != limits[1] and not is_privileged:
                raise ValueError("not allowed to raise maximum limit")
            limits[:] = wanted

        monkeypatch.setattr(resource, "getrlimit", lambda _: tuple(limits))
        monkeypatch.setattr(resource, "setrlimit", set_limits)
        return limits

    return begin


@pytest.mark.parametrize(
    ("soft", "hard", "is_privileged", "after"),
    [
        (1_024, 524_288, False, [OPEN_FILES, 524_288]),
        (1_024, resource.RLIM_INFINITY, False, [OPEN_FILES, resource.RLIM_INFINITY]),
        (1_024, 4_096, False, [4_096, 4_096]),
        (1_024, 1_024, True, [OPEN_FILES, OPEN_FILES]),
        (65_536, 65_536, True, [65_536, 65_536]),
    ],
)
def test_the_limit_is_raised_as_far_as_allowed_and_never_lowered(
    limit, soft, hard, is_privileged, after
):
    limits = limit(soft, hard, is_privileged=is_privileged)
    assert allow_open_files() == after[0]
    assert limits == after
    assert (allow_connections(), few_connections_warning()) == (HTTP_CONNECTIONS_MAX, None)


@pytest.mark.parametrize(("hard", "connections"), [(1_024, 512), (4_095, 2_047)])
def test_a_low_hard_limit_is_named_with_its_cost_and_its_remedy(limit, hard, connections):
    limit(1_024, hard)
    assert allow_connections() == connections
    warning = few_connections_warning()
    for words in f"only {connections:,} connections", f"only {hard:,} files", "ulimit -Hn":
        assert words in warning
