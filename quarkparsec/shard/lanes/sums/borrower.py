"""The executing side of the sums protocol: a leg promises each key's owner what it will add, and gets the words to
run on.

A *leg* is the calls that one shard executes, and its *sums* are what they add to each key. An *owner* is the shard
that stores a key.
"""

from bisect import insort
from collections import defaultdict
from collections.abc import Iterable, Mapping
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from quarkparsec.chain.legs import ExecutionLeg
from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.participant import FETCHED_CODE_BYTES_MAX
from quarkparsec.state.account import Account, Spread, is_portable
from quarkparsec.state.entry import Entry
from quarkparsec.state.spreading import part_of
from quarkparsec.state.word_table import SLOT_KEY_BYTES, WordTable
from quarkparsec.types import RECIPIENT_BYTES, Nonce, Recipient, ShardId, Wei
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.sums import ContractFacts, Promise, Standing, Words


class Borrower:
    """Tracks the amounts that one leg has promised to each owner, and puts the owners' answers into its
    word table.
    """

    def __init__(self, draft: BlockDraft, table: WordTable, lane_router: LaneRouter) -> None:
        self._draft: Final = draft
        self._table: Final = table
        self._lane_router: Final = lane_router
        self._promised: Final[dict[bytes, int]] = {}
        """The amount last promised for each key. Invariant: `_owners` has the same keys."""
        self._owners: Final[dict[bytes, ShardId]] = {}
        self._spread: Final[set[Recipient]] = set()
        """The contracts whose slots the leg seeks in their storage partitions."""
        self._code_bytes = 0
        """The size of the codes that the leg's block will have to carry."""

    def promise(
        self, exchange: int, sums: Mapping[bytes, int], standing: Standing, owners: set[ShardId]
    ) -> dict[ShardId, Promise]:
        """Build the messages of one `exchange`: for each of `owners`, how the leg's `sums` for its keys differ from
        the last promise.

        Each message carries `standing`, completed with whether any amount has changed, and with the further shards
        that the leg needs. Keys of absent shards are barred.
        """
        table, promised, has_changed = self._table, self._promised, False
        amounts = defaultdict[ShardId, dict[bytes, bytes]](dict)
        withdrawn, new_owners = defaultdict[ShardId, list[bytes]](list), set()
        whole = dict[bytes, ShardId]()
        # The order of a set differs between processes, and a seed must give the simulator the same messages.
        for key in sorted(promised.keys() - sums.keys()):
            has_changed |= promised.pop(key) != 0
            withdrawn[self._owners.pop(key)].append(key)
            if key not in table.barred:
                table.guessed.add(key)  # its owner sends no more updates
        mask = self._lane_router.shard_count - 1
        for key in sorted([key for key, amount in sums.items() if promised.get(key) != amount]):
            has_changed, contract = True, Recipient(key[:RECIPIENT_BYTES])
            if key in promised:
                owner = self._owners[key]
            elif contract in self._spread and len(key) == SLOT_KEY_BYTES:
                # `_find` gives the same, but takes longer.
                owner = ShardId(part_of(contract, key[RECIPIENT_BYTES:])[-1] & mask)
            else:
                owner = whole[contract] if contract in whole else self._find(key, whole)
            if owner in owners:
                promised[key], self._owners[key] = (amount := sums[key]), owner
                amounts[owner][key] = scalar_bytes(amount) if amount else b""
            elif owner in self._lane_router.present:
                new_owners.add(owner)
            else:
                self._bar(key)
        codes = defaultdict[ShardId | None, list[Recipient]](list)
        for recipient in sorted(table.wanted_codes):
            codes[self._owners.get(recipient)].append(recipient)
        table.wanted_codes.clear()
        standing = replace(standing, has_changed=has_changed, new_owners=(*sorted(new_owners),))
        spread = sorted(self._spread)
        return {
            owner: Promise(
                exchange, standing, amounts[owner], withdrawn[owner], spread, codes[owner]
            )
            for owner in sorted(owners)
        }

    def receive(self, answers: Iterable[Words]) -> set[bytes]:
        """Put the words, codes and refusals in the owners' `answers` into the table. Return the accounts that have
        turned out to have code.
        """
        table, revised = self._table, set[bytes]()
        # The contracts that the table only knows from earlier rounds, and that their owners have yet to confirm.
        remembered = {*filter(table.contracts.get, table.guessed & table.contracts.keys())}
        for answer in answers:
            table.codes.update({keccak(code): code for code in answer.codes})
            answered = answer.words.keys() & remembered | remembered.intersection(answer.refused)
            for account in sorted({*answered, *answer.contracts}):
                recipient = Recipient(account)
                if self._revise(recipient, answer.contracts.get(recipient)):
                    revised.add(recipient)
            table.first.update(
                zip(answer.words, map(int.from_bytes, answer.words.values()), strict=True)
            )
            table.guessed.difference_update(answer.words)
            for key in answer.refused:
                self._bar(key)
        # These keys live elsewhere, so the next promise goes to their true owners.
        for key in table.guessed & self._promised.keys():
            del self._promised[key], self._owners[key]
        return revised

    def record(self, position: int, standing: Standing, copies: Iterable[EntryCopy]) -> None:
        """Add the finished leg to the block at `position`, with the `copies` that the owners have lent it.

        Attach the codes that a replay would lack, and store the same codes and forwarding pointers here that a replay
        will.
        """
        state, table, borrowed = self._draft.state, self._table, []
        for copy in sorted(copies, key=attrgetter("recipient")):
            contract = table.contracts.get(copy.recipient)
            code = table.known_code(contract) if contract and self._brings_code(contract) else None
            borrowed.append(replace(copy, code=code) if code else copy)
            if code:
                state.shard.codes[keccak(code)] = code
        with_codes = [copy for copy in borrowed if copy.code]
        state.journal.begin_transaction(state.journal.frame_key)
        state.borrowed.begin_loan(with_codes)
        state.end_leg(with_codes, refers_to_all=True)
        state.borrowed.release()
        leg = ExecutionLeg(position, standing.ticket, tuple(borrowed), standing.size)
        insort(self._draft.ticket_legs, leg, key=attrgetter("position"))

    def _find(self, key: bytes, whole: dict[bytes, ShardId]) -> ShardId:
        """Return the shard that probably stores `key`. If the key is a slot of a contract that isn't spread, cache
        that shard for the contract in `whole`.
        """
        holder, shard_key = self._table.place(key)
        owner = self._lane_router.shard_of_key(shard_key)
        if not key.startswith(holder):
            self._spread.add(Recipient(key[:RECIPIENT_BYTES]))
        elif len(key) == SLOT_KEY_BYTES:
            whole[holder] = owner
        return owner

    def _bar(self, key: bytes) -> None:
        """Mark `key` as unusable in sums. Calls that use it leave the leg, and take tickets."""
        self._table.barred.add(key)
        self._table.guessed.discard(key)

    def _revise(self, recipient: Recipient, facts: ContractFacts | None) -> bool:
        """Check the table's assumption about the code of `recipient` against its owner's `facts` (None if it has no
        code).

        Bar the account if a remembered contract was wrong, or if the leg would borrow too much code. Return whether
        the table had taken the contract for a user's account.
        """
        table, guess = self._table, self._table.contracts.get(recipient)
        if facts is None or (guess and facts != (guess.code_hash, guess.shard_key, guess.spread)):
            # The guess comes from a round that was aborted. Its slots may have been sought in wrong places.
            table.stale.remember_contract(recipient, None)
            self._bar(recipient)
            return False
        if (contract := guess) is None:
            account = Account(Nonce(1), Wei(0), EMPTY_TRIE_ROOT, *facts[:2], Spread(facts[2]))
            contract = table.contracts[recipient] = Entry(recipient, account, account.shard_key)
            table.stale.remember_contract(recipient, account, table.known_code(contract) or b"")
        if self._brings_code(contract):
            code, limits = table.known_code(contract), self._draft.context.permissions
            self._code_bytes += len(code) if code else limits.code_size_limit
            if self._code_bytes > FETCHED_CODE_BYTES_MAX:
                self._bar(recipient)
        return guess is None

    def _brings_code(self, contract: Entry) -> bool:
        """Return whether the leg must carry the code of the borrowed `contract` in the block.

        It must if this shard lacks the code, or if the contract is spread or portable and has no forwarding pointer
        here yet. With the code, a replay is sure to store that pointer, too.
        """
        shard = self._table.shard
        code = shard.code(contract)
        is_referable = contract.spread is Spread.STORAGE or is_portable(code)
        return not code or (is_referable and not shard.row(contract.recipient).exists)
