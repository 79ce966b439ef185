"""The package through which this Python reaches libsecp256k1."""

import sys

BINDING = "coincurve" if sys.version_info < (3, 14) else "btclib_secp256k1"
