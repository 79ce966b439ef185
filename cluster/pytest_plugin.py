"""The fixtures of `quarkparsec_pytest`, for projects that load them with `-p cluster.pytest_plugin`."""

from quarkparsec_pytest import quarkparsec_chain, quarkparsec_node

__all__ = ["quarkparsec_chain", "quarkparsec_node"]
