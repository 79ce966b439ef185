"""The master's answers to queries about the root chain and the directory. They change nothing."""

from cluster.limits import COPIED_BLOCKS_BYTES_MAX
from quarkparsec.errors import InvalidInput, PrunedHistory
from quarkparsec.limits import BLOCK_HASH_WINDOW, HISTORY_WINDOW
from quarkparsec.primitives.store import Store
from quarkparsec.root.directory import Directory
from quarkparsec.root.live_spreading import read_exempt
from quarkparsec.root.log_replayer import chain_after
from quarkparsec.root.signers.role import StoredRole
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, Hash32, Recipient
from quarkparsec.wire.copies import ReadRootHashes, RootHashes
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import Encoded, Nothing
from quarkparsec.wire.root_queries import (
    ChainEnds,
    Locate,
    Located,
    ReadChainEnds,
    ReadRootBlock,
    ReadRootChain,
)


def read_root(store: Store, chain: RootStore, directory: Directory, query: Message) -> Message:
    """Answer a query. Raises InvalidInput for any other message."""
    match query:
        case ReadRootChain():
            return chain_after(store.snapshot(), query.epoch, COPIED_BLOCKS_BYTES_MAX)
        case ReadChainEnds():
            follows, topology = bool(StoredRole.read(store).follows), chain.topology().encode()
            return ChainEnds(
                chain.oldest(), chain.head_number(), follows, topology, read_exempt(store)
            )
        case ReadRootBlock():
            return _read_block(chain, query)
        case ReadRootHashes():
            return _read_hashes(chain, query)
        case Locate():
            return Located(
                [directory.locate(Recipient(recipient)) for recipient in query.recipients]
            )
    raise InvalidInput(f"the master doesn't answer {type(query).__name__}")


def _read_block(chain: RootStore, query: ReadRootBlock) -> Message:
    number, block_hash = query.number, Hash32(query.hash)
    block = chain.block_by_hash(block_hash) if number is None else chain.block(Epoch(number))
    if block is None and number is not None and number < chain.first_kept():
        if not query.or_earlier:
            raise PrunedHistory(f"block {number} is no longer kept")
        block = chain.last_kept(number)
    return Nothing() if block is None else Encoded(block.encode())


def _read_hashes(chain: RootStore, query: ReadRootHashes) -> RootHashes:
    last = min(query.last, query.first + BLOCK_HASH_WINDOW, chain.head_number())
    if max(0, query.first) < chain.oldest() - HISTORY_WINDOW:
        return RootHashes([])
    return RootHashes(list(chain.hashes(max(0, query.first), last)))
