"""The start-up banner: the cluster's URLs and settings, and the keys of the funded test accounts."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import ClusterConfig, GatewayConfig
from cluster.gateway.page.faucet_key import load_faucet_key
from cluster.gateway.page.playground import page_link
from cluster.local.directory.layout import DataDirectory
from cluster.local.sizing.python_build import is_optimised
from cluster.network.keys import DEVNET_KEY
from quarkparsec.crypto.mnemonic import TEST_ACCOUNTS, TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.jsonrpc.answers.cluster import ClusterState, Network
from quarkparsec.types import home_key, shard_of

WEI_PER_ETHER: Final = 10**18


def banner(
    config: ClusterConfig,
    directory: DataDirectory,
    cluster: ClusterState,
    balances: Mapping[bytes, int | None],
    *,
    in_memory: bool = False,
    own: GatewayConfig | None = None,
) -> Iterator[str]:
    """Yield the lines of the banner. Keys are never shortened or wrapped, so that they can be copied.

    `cluster` is the answer of `admin_status`. `balances` maps private keys to the wei of their accounts.
    `own` is this host's gateway, if there are several hosts.
    """
    shard_count, own = cluster.shard_count, own or config.gateways[0]
    for gateway in config.gateways:
        yield f"JSON-RPC   {config.url_of(gateway)}"
        if gateway.shares_port:
            yield f"gateways   {gateway.processes} processes behind that port"
    if config.authentication:
        yield f"users      each needs a TOKEN: quarkparsec new-token NAME --data-dir {directory.path}"
    if own.has_page:
        identity = load_identity(directory.config)
        yield f"live page  {page_link(identity, own)}"
        if (key := load_faucet_key(identity, own)) is not None:
            yield f"faucet     on the live page; it pays from 0x{recipient_of(key).hex()}"
    yield f"admin RPC  {config.url_of(own.admin)} (token in {directory.token})"
    if len(config.masters) > 1:
        yield f"masters    {len(config.masters)}: {cluster.master} leads"
    yield f"chain id   {cluster.chain_id}"
    yield from _network(cluster.network)
    yield f"block      {cluster.epoch}"
    yield f"shards     {shard_count}: {_shards_by_slave(cluster)}"
    yield from _history(config)
    where = f"in memory; until the end, the log is in {directory.logs}"
    yield f"data       {where if in_memory else directory.path}"
    if not is_optimised():
        yield "python     not an optimised (PGO) build, so the node is slower: see docs/reference/platforms.md"
    accounts = list(_accounts(balances, shard_count))
    if accounts:
        yield f"\n{'account':42}  {'private key':66}  shard   ether"
        yield from accounts
        yield f"mnemonic: {TEST_MNEMONIC}"
        yield "These keys are public. Never send real money to these accounts."


def known_keys() -> Sequence[bytes]:
    """Return the well-known private keys of the test mnemonic, whose accounts are funded on development chains."""
    return derive_keys(TEST_MNEMONIC, TEST_ACCOUNTS)


def _network(network: Network) -> Iterator[str]:
    if network.role == "follower":
        yield f"follows    {', '.join(source.url for source in network.sources) or 'nobody'}"
        if network.candidate:
            yield f"address    {network.candidate}, if it is to take over"
    elif network.trouble:
        yield f"producer   Warning: nobody can follow the new blocks: {network.trouble}"
    elif network.producer:
        is_public = network.producer == f"0x{recipient_of(DEVNET_KEY).hex()}"
        yield f"producer   {network.producer}{', whose key is public' if is_public else ''}"


def _history(config: ClusterConfig) -> Iterator[str]:
    if config.retention is not None:
        yield f"history    {config.retention}; earlier blocks are pruned (--keep-blocks {config.keep_blocks})"
    if config.backup:
        count = len(set(config.backup.public_keys))
        keys = f"encrypted to {count} key{'s' * (count > 1)}" if count else "not encrypted"
        yield f"backup     {config.backup.to}, {keys}"


def _shards_by_slave(cluster: ClusterState) -> str:
    """Return a list of the slaves, each followed by the shards that it leads."""
    held: dict[str, list[int]] = {slave.name: [] for slave in cluster.slaves}
    for shard in cluster.shards:
        held[shard.slave].append(shard.shard_id)
    return ", ".join(f"{name} {shards}" for name, shards in held.items())


def _accounts(balances: Mapping[bytes, int | None], shard_count: int) -> Iterator[str]:
    """Yield one line for each funded account."""
    for key, balance in balances.items():
        if balance:
            recipient = recipient_of(key)
            shard = shard_of(home_key(recipient), shard_count)
            ether = f"{balance // WEI_PER_ETHER:,}"
            yield f"0x{recipient.hex()}  0x{key.hex()}  {shard:5}  {ether:>6}"
