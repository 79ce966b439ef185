"""What a transaction can read about its block."""

from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

from quarkparsec.chain.contract_keys import ContractKeys
from quarkparsec.chain.fork import Fork
from quarkparsec.chain.rules import (
    CHECKED_PLACEMENT,
    LATEST_REVISION,
    RUNS_ANYWHERE,
    USUAL_PERMISSIONS,
    Permissions,
)
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.state.history_contract import HistoryContract
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.place import Place
from quarkparsec.state.readers.shard import StateSource
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Gas, Hash32, Recipient, Wei

STUB: Final = bytes.fromhex("600080fd")
"""The code that contracts see in place of code that they can't call (runners/evm/contract_rule.py): PUSH1 0, DUP1,
REVERT."""
STUB_HASH: Final = keccak(STUB)

BLOB_BASE_FEE_MIN: Final = Wei(1)
"""The blob base fee of EIP-4844 on a chain without blobs, such as this one."""


class BlockContext(NamedTuple):
    """What a transaction can know of its block. It is the same for all transactions of one shard in one epoch."""

    chain_id: int
    """The cluster's chain id, even if the transaction was signed for the chain id of a shard key."""
    number: int
    timestamp: int
    """Seconds since 1970."""
    gas_limit: Gas
    """The gas limit of one shard's block."""
    base_fee: Wei
    """The lowest price of a unit of gas, in wei."""
    coinbase: Recipient
    prevrandao: Hash32
    """The epoch's seed."""
    block_hash: Callable[[int], Hash32 | None]
    """The hash of an earlier root block, or None, for which BLOCKHASH returns 0."""
    fork: Fork
    any_key: bool
    """Whether contracts can call those with other shard keys (runners/evm/contract_rule.py)."""
    everywhere: frozenset[Recipient]
    """Contracts without state, which run under any key."""
    blob_base_fee: Wei = BLOB_BASE_FEE_MIN
    precompiles: Mapping[Recipient, Recipient] | None = None
    """For each precompiled contract, its address in this call → its usual address. None unless overrides have moved
    any."""

    cluster_gas_limit: Gas = Gas(0)
    """The gas limit of all shards together; 0 before data format 6, when contracts saw only that of one
    shard."""

    history_since: int = 0
    """The first block that has the history contract (EIP-2935); 0 if none has it yet."""

    permissions: Permissions = USUAL_PERMISSIONS

    spread_contracts: bool = False
    """Whether transactions can create spread contracts (state/spreading.py)."""

    revision: int = LATEST_REVISION
    """The revision of the chain's rules (chain/rules.py)."""

    console: Callable[[bytes], None] | None = None
    """Gets the input of each call of console.log, on a development chain."""

    contract_keys: ContractKeys = ContractKeys()

    is_development: bool = False

    direct_mints: bool = True
    """Whether the minter's payments run no code (runners/permits.py)."""

    reserve_refills: int = 0
    """The number of the last refill of the minter's reserve that the rules allow."""

    children_at_home: bool = False
    """Whether a factory's children get their home keys (chain/contract_keys.py)."""

    collect_base_fee: bool = False
    """Whether the coinbase gets the base fee with the tips (chain/fees.py)."""

    evm: Mapping[Fork, Any] | None = None
    """The EVM's `Rules` in each fork, if they aren't this process's usual ones (shard/calls/light_calls.py)."""

    @property
    def burned_per_gas(self) -> Wei:
        """The part of a transaction's gas price that is burned. The coinbase gets the rest."""
        return Wei(0) if self.collect_base_fee else self.base_fee

    def creates_at_home(self, transaction: Transaction) -> bool:
        """Return whether the contracts that `transaction` creates get their own home keys, and not the shard key
        under which the transaction runs."""
        return (
            self.children_at_home
            and self.any_key
            and self.contract_keys.creates_children(transaction)
        )

    @property
    def checks_places(self) -> bool:
        """Whether the rules are of revision 4 or later, in which followers verify the shard keys and accounts that
        the producer has chosen (shard/lanes/frame_keys.py)."""
        return self.revision >= CHECKED_PLACEMENT

    @property
    def asks_homes(self) -> bool:
        """Whether a target that is named under an explicit shard key must be looked up in its home shard, to rule out
        that it is a contract (runners/named_targets.py)."""
        return self.any_key and self.checks_places

    @property
    def credits_by_sender(self) -> bool:
        """Whether the timing of a row credit depends on the home shard of the transaction's sender, and not on the
        shard that runs the transaction."""
        return self.checks_places and not self.is_development

    @property
    def runs_anywhere(self) -> bool:
        """Whether a call may run under another key than its contract's (shard/lanes/sums/)."""
        return self.any_key and self.revision >= RUNS_ANYWHERE

    @property
    def header_gas_limit(self) -> Gas:
        """The gas limit that the GASLIMIT instruction returns."""
        return self.cluster_gas_limit or self.gas_limit

    @property
    def pays_coinbase_at_home(self) -> bool:
        """Whether tips are always credited in the coinbase's home shard, as they were before data format 6."""
        return not self.cluster_gas_limit

    @property
    def history_contract(self) -> HistoryContract | None:
        """The history contract as this block sees it; None if the block doesn't have it."""
        since = self.history_since
        return HistoryContract(since, self.number, self.block_hash) if since else None

    def working_state(
        self, source: StateSource, place: Place, stale: StaleCopies | None = None
    ) -> WorkingState:
        """Return a new working state over `source`, with this block's history contract."""
        return WorkingState(source, place, self.history_contract, stale)
