"""The loan of a lock `escalation`. All shards are locked, so it can fetch whatever a run asks for, when it
asks."""

from collections.abc import Callable, Iterable, Mapping, Set
from typing import Final

from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.loan import Lent, Loan, lent_of
from quarkparsec.state.resolving import resolve
from quarkparsec.types import Recipient, ShardId, ShardKey, Slot, home_key
from quarkparsec.wire.borrowing import EntryCopy, Need, code_key_of
from quarkparsec.wire.lanes import Needs

BORROWED_CODE_BYTES_MAX: Final = 12 * 2**20
"""Code that one transaction brings to a shard for the first time: 500 contracts of the largest size. Its block has
to carry that, and must fit in a frame."""

Copies = Mapping[ShardId, Iterable[EntryCopy]]

Fetcher = Callable[[Mapping[ShardId, Needs]], Copies | None]
"""Gets copies from other shards, and returns when they have arrived. None if the run must use placeholders."""


class FetchingLoan(Loan):
    """A loan that fetches copies while its transactions run. Once a run was refused a fetch, it gets only what the
    loan already has.

    Each of its legs has one transaction. A replay has all of a leg's copies from the start, so an earlier transaction
    would see a row there that only a later one has fetched.
    """

    def __init__(self, lane_router: LaneRouter, fetcher: Fetcher) -> None:
        super().__init__(dict.fromkeys(lane_router.present, ()), {})
        self._lane_router: Final = lane_router
        self._fetcher: Final = fetcher
        self._changed: Final[set[Recipient]] = set()
        """Accounts whose lenders have outdated values until the commit."""
        self._code_bytes = 0
        """The bytes of code that the running transaction has borrowed before it got any placeholder."""
        self._is_refused = False
        """Whether the running transaction has got a placeholder."""

    @property
    def taken(self) -> Set[bytes]:
        """The keys that the running transaction has used, in that order."""
        return self._taken.keys()

    @property
    def has_too_much_code(self) -> bool:
        """Whether the running transaction has borrowed more code than a block can carry."""
        return self._code_bytes > BORROWED_CODE_BYTES_MAX

    def begin(self, places: Mapping[Recipient, ShardKey]) -> None:
        super().begin(places)
        self._code_bytes, self._is_refused = 0, False

    def extend(self, needs: Mapping[ShardId, Needs], copies: Copies) -> None:
        """Add the `copies` that were fetched for `needs`. Call this between two runs."""
        self._taken.clear()
        self._add_all(needs, copies)

    def add_page(self, lender: ShardId, copies: Iterable[EntryCopy]) -> None:
        """Add the `copies` that `lender` has read ahead, except of accounts that the loan has under other keys."""
        for copy in copies:
            paged = lent_of(lender, home_key(copy.recipient), copy)
            if self._lent.get(copy.recipient, paged).shard_key == paged.shard_key:
                self._add(paged)

    # --- what a run asks for

    def account(
        self, recipient: Recipient, shard_key: ShardKey | None, slot: Slot | None = None
    ) -> EntryCopy | None:
        """Return the copy of the account of `recipient`, fetching it, together with `slot`, if necessary; None if it
        is unavailable.

        A transaction gets only one copy of an account, so a forwarding pointer is followed here, and not by the run.
        """
        if self._is_in_use(recipient):
            return super().account(recipient, shard_key)
        key = self._places.get(recipient, home_key(recipient)) if shard_key is None else shard_key
        if shard_key is None and self._lane_router.shard_of_key(key) == self._lane_router.shard_id:
            key = home_key(recipient)  # a run on placeholders has guessed wrong
        keys: list[bytes] = [recipient] if slot is None else [recipient, recipient + slot]

        def ask(at: ShardKey) -> EntryCopy | None:
            is_there = self._has(recipient, at) or self._fetch_at(at, keys)
            return self._lent[recipient].copy if is_there else None

        found = resolve(recipient, key, ask)
        return super().account(recipient, found.shard_key if found else shard_key)

    def has_word(self, recipient: Recipient, slot: Slot) -> bool:
        """Return True: any word can be fetched. So before revision 4, an escalation sends no row credits.

        The transaction might read the row later. It would miss its own credit then, and a replay would not.
        """
        return True

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        lent = self._lent[recipient]
        if slot not in lent.words:
            if lent.copy.account:
                self._fetch_at(lent.shard_key, [recipient + slot])
            else:  # it has no storage, even if an earlier transaction has only just deleted it
                lent.words[slot] = 0
        return super().word(recipient, slot)

    def code(self, recipient: Recipient) -> bytes:
        if self.has_too_much_code:
            return b""
        if recipient in self._taken and not (lent := self._lent[recipient]).code:
            self._fetch_at(lent.shard_key, [code_key_of(recipient)])
        code = super().code(recipient)
        if not self._is_refused:
            self._code_bytes += len(code)
        return code

    # --- after a run

    def unlocked(self, returned: Iterable[EntryCopy]) -> Needs:
        """Return no needs: an escalated ticket may write everywhere."""
        return ()

    def settle(self, position: int, ticket: int, returned: Iterable[EntryCopy]) -> None:
        returned = tuple(returned)
        self._changed.update([copy.recipient for copy in returned])
        super().settle(position, ticket, returned)

    # --- fetching

    def _has(self, recipient: Recipient, shard_key: ShardKey) -> bool:
        """Return whether the loan has the account of `recipient` that is meant under `shard_key`. A contract is the
        same under every key.
        """
        lent = self._lent.get(recipient)
        return lent is not None and (lent.is_contract or lent.shard_key == shard_key)

    def _is_in_use(self, recipient: Recipient) -> bool:
        """Return whether the run has taken the account of `recipient`, or an earlier run has changed it. Its copy
        then mustn't be replaced by one under another shard key.
        """
        return recipient in self._taken or recipient in self._changed

    def _fetch_at(self, shard_key: ShardKey, keys: Iterable[bytes]) -> bool:
        """Fetch `keys` from the shard of `shard_key` into the loan, and return whether that has succeeded. After one
        refused fetch, the run gets no more.
        """
        router = self._lane_router
        if self._is_refused:
            return False
        needs = router.elsewhere([Need(key, shard_key) for key in keys])
        asked = {router.shard_of_key(shard_key): needs}
        copies = self._fetcher(asked) if needs else None
        if copies is None:
            self._is_refused = bool(needs)
            return False
        self._add_all(asked, copies)
        return True

    def _add_all(self, needs: Mapping[ShardId, Needs], copies: Copies) -> None:
        asked = {need.recipient: need.shard_key for some in needs.values() for need in some}
        for lender, some in copies.items():
            for copy in some:
                self._add(lent_of(lender, asked[copy.recipient], copy))

    def _add(self, fetched: Lent) -> None:
        """Add the `fetched` account to the loan. If the loan has that account already, add only the missing code and
        words: its own are at least as new.
        """
        recipient = fetched.copy.recipient
        if not (self._has(recipient, fetched.shard_key) or self._is_in_use(recipient)):
            self._lent[recipient] = fetched
            return
        lent = self._lent[recipient]
        lent.code = lent.code or fetched.code
        for slot, word in fetched.words.items():
            lent.words.setdefault(slot, word)
