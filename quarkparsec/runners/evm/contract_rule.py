"""QuarkChain's contract rule: with `contract_calls: same_key`, contracts can only call those with the same shard key.

Code with another key is a stub that reverts. A call to it behaves exactly like a call to the code `600080fd`
(PUSH1 0, DUP1, REVERT): the same flag, return data and gas, and the value stays with the caller. EXTCODESIZE,
EXTCODEHASH and EXTCODECOPY see these four bytes. Nothing else depends on keys: balances are true, and money can go
anywhere.

Contracts with the same key always share a shard, and contracts with different keys may or may not. The rule compares
keys and not shards, so a program runs the same before and after a split. A delegation (EIP-7702) is a pointer and not
code, so it can be followed from anywhere; the rule applies to the code that it leads to.

Contracts without state can be listed in the genesis file; they run under any key. So do the history contract,
and the lists of roles.

By default (`any_key`), there is no such rule: any contract may call any other.
"""

from quarkparsec.runners.block_context import STUB, STUB_HASH
from quarkparsec.runners.evm.world import World
from quarkparsec.state.account import delegate_of
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import Hash32, Recipient


def visible_code(world: World, recipient: Recipient) -> bytes:
    """Return the code that this transaction sees at an account. Raises KeysNeeded."""
    if world.block.any_key or not _is_barred(world, recipient):
        return world.journal.code(recipient)
    return STUB


def visible_code_hash(world: World, recipient: Recipient) -> Hash32:
    """Return the hash of `visible_code`."""
    if world.block.any_key or not _is_barred(world, recipient):
        return world.journal.code_hash(recipient)
    return STUB_HASH


def _is_barred(world: World, recipient: Recipient) -> bool:
    """Return whether the `same_key` rule hides the code of `recipient`, because it is a contract with another shard
    key than the transaction. If so, record it in `world.stubs`."""
    journal, block = world.journal, world.block
    if recipient in block.everywhere or (recipient == HISTORY_ADDRESS and block.history_since):
        return False
    if recipient in block.permissions.role_lists:
        return False
    if not journal.has_code(recipient) or journal.key_of_code(recipient) == journal.frame_key:
        return False
    if delegate_of(journal.code(recipient)) is not None:
        return False
    world.stubs.append(recipient)
    return True
