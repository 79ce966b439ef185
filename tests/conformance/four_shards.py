"""A case of GeneralStateTests on four shards: every account lives in its home shard.

The transaction runs through the lanes, and its blocks are replayed. Afterwards, the accounts of all shards together
must give Ethereum's state root.
"""

from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.shard.candidate import Candidate
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import Address, Hash32, Recipient, Slot, home_key
from tests.conformance.state_case import Result, StateCase, hash_logs, plain_root
from tests.reshard.shards import Shards
from tests.runners.dict_state import DictState

SHARD_COUNT = 4


def run_on_four_shards(case: StateCase) -> Result:
    """Run the case's transaction as a cluster does."""
    block = case.block()
    shards = Shards(
        SHARD_COUNT, _entries(case), block._replace(timestamp=block.timestamp - block.number)
    )
    try:
        transaction = case.transaction()
    except (Rejected, InvalidInput) as error:
        return Result(joined_root(shards, block.coinbase), hash_logs(()), error)
    candidate: Candidate | None = shards.candidate(transaction)
    while candidate is not None:
        attempt = shards.copy()
        attempt.epoch = block.number - 1
        ending = attempt.round(candidate)
        if ending is not None:
            return Result(joined_root(attempt, block.coinbase), hash_logs(ending.logs), None)
        candidate = attempt.learned()
    refusal = Rejected("no block can include it")
    return Result(joined_root(shards, block.coinbase), hash_logs(()), refusal)


def joined_root(shards: Shards, coinbase: Recipient) -> Hash32:
    """Ethereum's state root over the accounts of all shards. Without a tip, an empty coinbase is deleted, too."""
    joined = DictState()
    for shard_id, state in shards.states.items():
        for recipient, account in shards.entries(shard_id).items():
            is_empty = not (account.nonce or account.balance or account.has_code)
            if state.is_own(account) and not (is_empty and recipient == coinbase):
                joined.accounts[recipient] = account
    joined.slots = {at.recipient: entry.storage for at, entry in shards.own().items()}
    return plain_root(joined)


def _entries(case: StateCase) -> dict[Address, GenesisEntry]:
    state = case.state()
    entries = {}
    for recipient, account in state.accounts.items():
        key, code = home_key(recipient), state.codes[account.code_hash]
        slots = {Slot(slot): word for slot, word in state.slots[recipient].items() if word}
        entries[Address(recipient, key)] = GenesisEntry(
            key, account.nonce, account.balance, code, slots, account.spread
        )
    return entries
