"""An optimised Python is known by the record of its build."""

import sysconfig

import pytest

from cluster.local.sizing.python_build import is_optimised


@pytest.mark.parametrize(
    ("variables", "scheme", "expected"),
    [
        ({"CONFIG_ARGS": "'--enable-shared'"}, "venv", False),
        ({}, "venv", False),
        ({"CONFIG_ARGS": "'--with-lto' '--enable-optimizations'"}, "venv", True),
        ({"CONFIG_ARGS": "'--enable-shared'"}, "deb_system", True),
        ({"Py_DEBUG": 1}, "deb_system", False),
    ],
)
def test_the_flag_or_debians_packaging_says_so(monkeypatch, variables, scheme, expected):
    monkeypatch.setattr(sysconfig, "get_config_var", variables.get)
    monkeypatch.setattr(sysconfig, "get_scheme_names", lambda: (scheme,))
    assert is_optimised() is expected
