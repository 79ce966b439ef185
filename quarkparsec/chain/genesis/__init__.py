"""A chain's genesis, and the files that describe it. docs/reference/genesis.md explains their fields.

definition        `Genesis`: what all nodes of a chain agree on
accounts          the accounts of block 0, and their summary
values            lenient parsers for numbers, addresses and bytes
fields            what each field of our own format means
file              reads and edits our own format
format_2          upgrades a file of data format 2
importing         detects the formats of other nodes: `ethereum`, `subnet` and `quarkchain` translate them into ours
translation       the draft of a translated file, and the report for the user
subnet_roles      the allow-lists and the minter of subnet-evm
subnet_rewards    who gets the fees in subnet-evm
system_contracts  Ethereum's system contracts, which other nodes' files have
"""

from typing import Final

from quarkparsec.chain.genesis.accounts import Alloc, AllocSummary, Entries, digest_of, sum_up
from quarkparsec.chain.genesis.definition import (
    ContractCalls,
    ContractKey,
    Genesis,
    Migration,
    Shuffle,
    edited_since,
)
from quarkparsec.chain.genesis.file import (
    for_new_chain,
    parse_accounts,
    parse_genesis,
    with_first_block,
)

CHAIN_IDS_OF_TOOLS: Final = frozenset({1337, 31337})
"""The chain ids by which tools recognise their own development chains."""

__all__ = [
    "CHAIN_IDS_OF_TOOLS",
    "Alloc",
    "AllocSummary",
    "ContractCalls",
    "ContractKey",
    "Entries",
    "Genesis",
    "Migration",
    "Shuffle",
    "digest_of",
    "edited_since",
    "for_new_chain",
    "parse_accounts",
    "parse_genesis",
    "sum_up",
    "with_first_block",
]
