"""Several shards with real states. A transaction runs in one of them and borrows from the others, as in lane 2.

One shard never borrows anything. It is the node that all shards together must be like.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from quarkparsec.primitives.store import MemoryStore
from quarkparsec.state.account import Account
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState, create_state
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Address,
    Epoch,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)
from quarkparsec.wire.borrowing import EntryCopy, Need, code_key_of, is_slot
from tests.state.opening import working_on
from tests.state.words import GENESIS_HASH

ATTEMPTS_MAX: Final = 30

Accounts = Mapping[Recipient, GenesisEntry]


class Shards:
    """The shards of a small cluster."""

    def __init__(self, count: int, accounts: Accounts) -> None:
        self.count: Final = count
        self._stores: Final = [MemoryStore() for _ in range(count)]
        self.states: Final = [self._create(ShardId(each), accounts) for each in range(count)]
        self.working = [working_on(state) for state in self.states]

    def _create(self, shard_id: ShardId, accounts: Accounts) -> ShardState:
        store = self._stores[shard_id]
        own = {who: each for who, each in accounts.items() if self.of(each.shard_key) == shard_id}
        create_state(store, GENESIS_HASH, Place(shard_id, self.count), own)
        return ShardState(store, shard_id, GENESIS_HASH, history=1, archive=False)

    def of(self, key: ShardKey) -> ShardId:
        return shard_of(key, self.count)

    # --- transactions

    def run[T](self, frame_key: ShardKey, program: Callable[[Journal], T]) -> T:
        """Run a program as one transaction, again and again until it has everything that it needs."""
        working, needs = self.working[self.of(frame_key)], dict[bytes, Need]()
        journal = working.journal
        for _ in range(ATTEMPTS_MAX):
            borrowed = self.lend(needs.values())
            journal.begin_transaction(frame_key)
            working.borrowed.begin_loan(borrowed)
            try:
                result = program(journal)
                journal.end_transaction()
            except KeysNeeded as missing:
                journal.rollback(0)
                needs.update({need.key: need for need in missing.needs})
                continue
            self._check_locks(journal, borrowed, needs)
            returned = working.borrowed.returned()
            working.end_leg(borrowed)
            for copy in returned:
                self.working[self.of(needs[copy.recipient].shard_key)].take_back(copy)
            return result
        raise AssertionError(f"nothing is ever enough: {needs}")

    def lend(self, needs: Iterable[Need]) -> list[EntryCopy]:
        """One copy from each shard for each account that is needed from it. Of two copies, the last one counts."""
        wanted: dict[tuple[ShardId, Recipient], list[Need]] = {}
        for need in needs:
            wanted.setdefault((self.of(need.shard_key), need.recipient), []).append(need)
        copies: dict[Recipient, EntryCopy] = {}
        for (shard_id, recipient), group in sorted(wanted.items()):
            slots = [Slot(need.key[RECIPIENT_BYTES:]) for need in group if is_slot(need.key)]
            with_code = any(need.key == code_key_of(recipient) for need in group)
            address = Address(recipient, group[0].shard_key)
            copies[recipient] = self.working[shard_id].shard.lend(
                address, slots, with_code=with_code
            )
        return list(copies.values())

    def _check_locks(
        self, journal: Journal, borrowed: Iterable[EntryCopy], needs: Mapping[bytes, Need]
    ) -> None:
        """The transaction has used nothing of another shard's account that wasn't locked there.

        Where there was no code, there was no storage either: only a new contract can have used that.
        """
        lent = {copy.recipient: copy for copy in borrowed if not copy.is_reference}
        for key in journal.touches(()):
            copy = lent.get(Recipient(key[:RECIPIENT_BYTES]))
            is_old = copy and copy.account and Account.decode(copy.account).has_code
            assert copy is None or key in needs or (is_slot(key) and not is_old), key.hex()

    # --- epochs

    def end_epoch(self) -> None:
        """Commit what all transactions have done."""
        for state, store, working in zip(self.states, self._stores, self.working, strict=True):
            sealed = state.seal(working, Epoch(state.head + 1))
            store.write(sealed.batch, sync=False)
            state.commit(sealed)
        self.working = [working_on(state) for state in self.states]

    def account(self, recipient: Recipient) -> Account | None:
        """The committed account, where it lives. Its home knows where that is."""
        at_home = self.states[self.of(home_key(recipient))].account(recipient)
        if at_home is None:
            return None
        return self.states[self.of(at_home.shard_key)].account(recipient)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """A committed word."""
        account = self.account(recipient)
        return self.states[self.of(account.shard_key)].storage(recipient, slot) if account else 0

    @property
    def supply(self) -> int:
        """All committed balances."""
        return sum(state.own_supply() for state in self.states)
