"""How a shard handles other shards' tickets: its answers, and the effect of a commit on its state."""

from quarkparsec.chain.legs import WriteSet
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.tickets.participant import Participant
from quarkparsec.state.account import Account
from quarkparsec.types import LockType, Recipient, ShardId, ShardKey, Slot, Wei
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need, code_key_of
from quarkparsec.wire.lanes import Outgoing
from tests.broker.lock_keys import read, write
from tests.runners.assembler import assemble
from tests.runners.scene import Scene, recipient
from tests.shard.four_shards import no_slots

ONE, TWO = ShardId(1), ShardId(2)
"""The shards of the agents whose tickets lock keys here."""
RICH, NOBODY, CONTRACT = recipient(1), recipient(2), recipient(3)
"""Accounts whose home is the participant's shard."""
MOVED, STRANGER = recipient(4), recipient(5, home=1)
"""The first is a contract that lives in shard 1."""
KEY = ShardKey(0x11)
"""A key of shard 1."""
CODE = assemble("0 SLOAD STOP")
SLOTS = [Slot(number.to_bytes(32, "big")) for number in range(3)]


class Home:
    """Shard 0 of 4 in lane 2."""

    def __init__(self) -> None:
        self.scene = Scene(shard_count=4)
        self.scene.state.put(RICH, 70)
        self.scene.contract(CONTRACT, CODE, balance=5, storage={0: 6, 1: 7})
        self.scene.contract(MOVED, CODE, shard_key=KEY)
        self.draft = BlockDraft(self.scene.working, self.scene.block)
        self.participant = Participant(self.draft, no_slots)

    def lock(self, ticket: int, *keys: bytes, source: ShardId = ONE) -> list[Outgoing]:
        return self.participant.receive(source, lanes.TryLock(ticket, 1, write(*keys)))

    def copies(self, *keys: bytes) -> tuple[EntryCopy, ...]:
        """What a ticket that only reads these keys gets."""
        ((_, locked),) = self.participant.receive(ONE, lanes.TryLock(99, 1, read(*keys)))
        assert isinstance(locked, lanes.Locked)
        return locked.copies

    def prepare(self, ticket: int) -> list[Outgoing]:
        return self.participant.receive(ONE, lanes.Prepare(ticket, 1))

    def rollback(self, ticket: int) -> list[Outgoing]:
        return self.participant.receive(ONE, lanes.Rollback(ticket, 1))

    def commit(self, ticket: int, *returned: EntryCopy, position: int = 5) -> list[Outgoing]:
        writes = lanes.CallWrites(position, ticket, returned)
        return self.participant.receive(
            ONE, lanes.CommitTicket(ticket, 1, position, (), (writes,))
        )

    def prepared(self, ticket: int, *keys: bytes) -> Home:
        self.lock(ticket, *keys)
        self.prepare(ticket)
        return self

    def account(self, who: Recipient) -> Account:
        return self.scene.entry(who).to_account()

    def richer(self, who: Recipient, by: int) -> EntryCopy:
        """An account's copy after a payment."""
        account = self.account(who)
        return EntryCopy(who, account._replace(balance=Wei(account.balance + by)).encode())


# --- copies


def test_a_granted_lock_comes_with_a_copy_of_the_account() -> None:
    home = Home()
    rich = EntryCopy(RICH, home.account(RICH).encode())
    assert home.lock(1, RICH, NOBODY) == [
        (ONE, lanes.Locked(1, 1, (rich, EntryCopy(NOBODY, b""))))
    ]


def test_only_the_slots_and_the_code_that_are_asked_for_are_lent() -> None:
    home = Home()
    account = home.account(CONTRACT).encode()
    (bare,) = home.copies(CONTRACT)
    assert bare == EntryCopy(CONTRACT, account)
    (full,) = home.copies(
        CONTRACT, CONTRACT + SLOTS[1], CONTRACT + SLOTS[2], code_key_of(CONTRACT)
    )
    words = ((SLOTS[1], b"\7"), (SLOTS[2], b""))
    assert full == EntryCopy(CONTRACT, account, slots=words, code=CODE)


def test_the_home_of_a_contract_that_lives_elsewhere_lends_a_reference() -> None:
    (copy,) = Home().copies(MOVED)
    assert copy.is_reference
    assert Account.decode(copy.account).shard_key == KEY


def test_a_shard_that_does_not_have_an_account_refers_to_its_home() -> None:
    assert Home().copies(STRANGER) == (EntryCopy(STRANGER, b"", is_reference=True),)


def test_a_reference_is_lent_as_such_while_the_contract_is_a_guest() -> None:
    home = Home()
    account = home.scene.state.accounts[MOVED]._replace(balance=Wei(9))
    home.scene.journal.begin_transaction(ShardKey(0))
    home.scene.working.borrowed.begin_loan((EntryCopy(MOVED, account.encode()),))
    assert home.scene.entry(MOVED).balance == 9
    (copy,) = home.copies(MOVED)
    assert copy.is_reference
    assert Account.decode(copy.account).balance == 0


def test_a_waiting_ticket_gets_the_current_balance_with_the_lock() -> None:
    home = Home().prepared(1, RICH)
    assert home.lock(2, RICH, source=TWO) == []
    done, granted = home.commit(1, home.richer(RICH, 30))
    assert done == (ONE, lanes.TicketCommitted(1, 1))
    assert granted == (TWO, lanes.Locked(2, 1, (home.richer(RICH, 0),)))
    assert home.scene.entry(RICH).balance == 100


# --- locks


def test_readers_share_an_account_and_a_writer_waits_for_them() -> None:
    home = Home()
    for ticket in (1, 2):
        ((_, locked),) = home.participant.receive(ONE, lanes.TryLock(ticket, 1, read(CONTRACT)))
        assert isinstance(locked, lanes.Locked)
    assert home.lock(3, CONTRACT, source=TWO) == []
    home.rollback(1)
    assert [type(said) for _, said in home.rollback(2)] == [lanes.RolledBack, lanes.Locked]


def test_slots_of_one_contract_are_locked_separately() -> None:
    home = Home()
    for ticket, slot in enumerate(SLOTS):
        needs = (*read(CONTRACT), *write(CONTRACT + slot))
        ((_, locked),) = home.participant.receive(ONE, lanes.TryLock(ticket, 1, needs))
        assert isinstance(locked, lanes.Locked)


def test_an_older_ticket_wounds_a_younger_one_unless_that_is_prepared() -> None:
    home = Home()
    home.lock(5, RICH, source=TWO)
    wounded, locked = home.lock(3, RICH)
    assert wounded == (TWO, lanes.Wounded(5, 1, 3, RICH))
    assert isinstance(locked[1], lanes.Locked)
    home.prepare(3)
    assert home.lock(1, RICH) == []


def test_the_vote_is_the_highest_committed_position() -> None:
    home = Home()
    assert home.prepared(1, NOBODY).prepare(1) == [(ONE, lanes.Prepared(1, 1, 0))]
    home.commit(1, position=7)
    home.prepared(2, NOBODY).commit(2, position=4)
    assert home.participant.locks.position == 7
    home.lock(3, NOBODY)
    assert home.prepare(3) == [(ONE, lanes.Prepared(3, 1, 7))]


# --- commits


def test_a_commit_adopts_what_the_transaction_has_changed() -> None:
    home = Home().prepared(1, CONTRACT, CONTRACT + SLOTS[0], RICH)
    changed = EntryCopy(CONTRACT, home.richer(CONTRACT, 3).account, slots=((SLOTS[0], b"\x08"),))
    home.commit(1, changed, position=5)
    assert (home.scene.slot(CONTRACT, 0), home.scene.slot(CONTRACT, 1)) == (8, 7)
    assert home.scene.entry(CONTRACT).balance == 8
    assert home.draft.ticket_legs == [WriteSet(5, 1, (changed,))]


def test_a_transaction_that_has_changed_nothing_here_leaves_no_leg() -> None:
    home = Home().prepared(1, CONTRACT)
    home.commit(1)
    assert home.draft.ticket_legs == []


def test_an_account_that_was_emptied_is_deleted() -> None:
    home = Home().prepared(1, RICH)
    home.commit(1, EntryCopy(RICH, b""))
    assert home.scene.working.changes()[RICH].account is None


def test_a_repeated_commit_is_applied_once_and_answered_again() -> None:
    home = Home().prepared(1, RICH)
    back = home.richer(RICH, 1)
    assert home.commit(1, back) == home.commit(1, back) == [(ONE, lanes.TicketCommitted(1, 1))]
    assert len(home.draft.ticket_legs) == 1


def test_an_unprepared_ticket_is_not_committed() -> None:
    home = Home()
    home.lock(1, RICH)
    back = home.richer(RICH, 1)
    assert home.commit(1, back) == []
    assert home.commit(2, back) == []
    assert home.draft.ticket_legs == []
    assert home.scene.working.changes() == {}


def test_a_rollback_changes_nothing_and_admits_the_next_ticket() -> None:
    home = Home().prepared(1, RICH)
    home.lock(2, RICH, source=TWO)
    done, granted = home.rollback(1)
    assert done == (ONE, lanes.RolledBack(1, 1))
    assert granted == (TWO, lanes.Locked(2, 1, (home.richer(RICH, 0),)))
    assert home.rollback(1) == [(ONE, lanes.RolledBack(1, 1))]


def test_outdated_commands_are_not_answered() -> None:
    home = Home()
    home.rollback(1)
    assert home.lock(1, RICH) == []
    assert home.prepare(9) == []


def test_an_account_under_an_explicit_key_is_lent_to_who_names_that_key() -> None:
    home, key = Home(), ShardKey(0x14)
    home.scene.state.put(STRANGER, 9, shard_key=key)
    named = (Need(STRANGER, key, LockType.WRITE),)
    ((_, locked),) = home.participant.receive(ONE, lanes.TryLock(1, 1, named))
    assert isinstance(locked, lanes.Locked)
    assert locked.copies == (EntryCopy(STRANGER, home.scene.state.accounts[STRANGER].encode()),)
