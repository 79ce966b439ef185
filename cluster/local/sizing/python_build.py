"""Detects an optimised build of the Python interpreter.

scripts/environment.py also runs this file in other interpreters, so it must import only the standard library.
"""

import sysconfig


def is_optimised() -> bool:
    """Return whether this Python was built with profile-guided optimisation (PGO), which makes the node faster."""
    if sysconfig.get_config_var("Py_DEBUG"):
        return False
    # Debian and Ubuntu optimise their executable, but install the record of another build, the shared library's.
    is_debians = "deb_system" in sysconfig.get_scheme_names()
    return is_debians or "--enable-optimizations" in str(sysconfig.get_config_var("CONFIG_ARGS"))
