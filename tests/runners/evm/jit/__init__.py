"""Tests of quarkparsec/runners/evm/jit."""
