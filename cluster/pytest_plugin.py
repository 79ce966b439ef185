"""The fixtures of `entry_points`, for projects that load them with `-p cluster.pytest_plugin`."""

from cluster.entry_points.pytest_plugin import quarkparsec_chain, quarkparsec_node

__all__ = ["quarkparsec_chain", "quarkparsec_node"]
