"""The etcd that `quarkparsec new-cluster` sets up on several hosts. Any other one there is the operator's own."""

from collections.abc import Sequence

from cluster.configuration.cluster_file import Endpoint, EtcdConfig


def etcd_of_hosts(members: Sequence[Endpoint]) -> EtcdConfig:
    """Return the etcd configuration of a new cluster with these `members`."""
    return EtcdConfig(
        endpoints=tuple(members),
        ca="etcd/cert.pem",
        cert="etcd/cert.pem",
        key="etcd/key.pem",
        user="root",
        password="etcd/password",  # noqa: S106 - a file's name
    )


def is_of_new_cluster(config: EtcdConfig) -> bool:
    """Return whether `quarkparsec new-cluster` has set up this etcd. Otherwise it is the launcher's, or the
    operator's own."""
    return config == etcd_of_hosts(config.endpoints)
