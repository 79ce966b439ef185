"""Tests run kernels in machine code, as a node does. These let them choose."""

from contextlib import contextmanager, nullcontext

import pytest

from quarkparsec.kernels import running


@contextmanager
def as_python(*kernels):
    """New instances of the kernels run as plain Python."""
    with pytest.MonkeyPatch.context() as patch:
        for kernel in kernels:
            patch.delitem(running._linked, kernel, raising=False)
            patch.setitem(running._idle, kernel, [])
        yield


def in_machine_code(*kernels):
    if not running._linked.keys() >= {*kernels}:
        pytest.skip("kernels don't run in machine code here")
    return nullcontext()


in_both_modes = pytest.mark.parametrize("mode", [in_machine_code, as_python])
