"""Whether this Python was compiled with profile-guided optimisation (PGO), which makes the node faster.

scripts/environment.py also runs this file in other interpreters, so it imports only the standard library.
"""

import sysconfig


def is_optimised() -> bool:
    """What the record of the interpreter's build says."""
    if sysconfig.get_config_var("Py_DEBUG"):
        return False
    # Debian and Ubuntu optimise their executable, but install the record of another build, the shared library's.
    is_debians = "deb_system" in sysconfig.get_scheme_names()
    return is_debians or "--enable-optimizations" in str(sysconfig.get_config_var("CONFIG_ARGS"))
