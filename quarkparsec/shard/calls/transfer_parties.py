"""Reconstructs the sender and the recipient of a lane 3 transfer, as a serial execution of the block finds them.

The shards debit all their transfers first, and credit them in lane 4. A block in execution order lists the transfers
shard after shard, so each transfer must see the money of all those before it.

- An account of the re-executed shard gets its earlier credits before a transfer is traced. The shard's own block
  lists them by source.
- A recipient in another shard is read after the block. Then everything is subtracted that its shard's block did to it
  from this transfer on: credits, its own transfers, and the fees of a coinbase.

So a trace reads at most one more block for each shard that receives money, and executes nothing there.
"""

from collections import Counter, defaultdict
from typing import Final

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.fees import effective_gas_price, floor_gas, intrinsic_gas
from quarkparsec.chain.fork import Fork
from quarkparsec.chain.legs import Credit
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.shard.calls.past_shard import PastShards
from quarkparsec.shard.calls.state_reader import AskAny
from quarkparsec.shard.queries.accounts import Lend
from quarkparsec.shard.queries.blocks import ReadBlock
from quarkparsec.state.account import Account
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Nonce, Recipient, ShardId, ShardKey, Wei, shard_of
from quarkparsec.wire.borrowing import EntryCopy


class TransferParties:
    """Tracks the transfers of one shard block that is in execution order."""

    def __init__(self, block: ShardBlock, fork: Fork, after: PastShards, ask: AskAny) -> None:
        """`after`: the states of all shards after the block's epoch."""
        self._epoch: Final = block.number
        self._fork: Final = fork
        self._after: Final = after
        self._ask: Final = ask
        self._place: Final = after.own.place
        self._owed: Final[Counter[Address]] = Counter()
        """By account of this shard, the wei from earlier transfers that the journal hasn't been credited yet."""
        for source, credit in _credits(block):
            if source < self._place.shard_id:
                self._owed[Address(credit.recipient, credit.shard_key)] += credit.amount
        self._keys: Final = {address.recipient: address.shard_key for address in self._owed}
        """The shard key of each recipient in `_owed`."""
        self._sent: Final[Counter[tuple[ShardId, Recipient]]] = Counter()
        """By remote shard and recipient, the wei that this shard's earlier transfers have sent."""
        self._later: Final[dict[ShardId, _LaterChanges]] = {}

    def record_transfer(self, transfer: Transaction, frame_key: ShardKey) -> None:
        """Record the value of `transfer`, which has just run, as sent to its recipient under `frame_key`."""
        if transfer.to is None:
            return
        if self._place.owns(frame_key):
            self._owed[Address(transfer.to, frame_key)] += transfer.value
            self._keys[transfer.to] = frame_key
        else:
            self._sent[shard_of(frame_key, self._place.shard_count), transfer.to] += transfer.value

    def catch_up(self, state: WorkingState, transfer: Transaction) -> None:
        """Credit the sender and the recipient of `transfer` in `state` with the wei that they are still owed."""
        for party in (transfer.sender, transfer.to):
            if party in self._keys:
                address = Address(party, self._keys.pop(party))
                state.credit(address, self._owed.pop(address))

    def owed(self, address: Address) -> int:
        """Return the wei from earlier transfers to the local `address` that the journal hasn't been credited yet."""
        return self._owed[address]

    def recipient(self, address: Address) -> EntryCopy:
        """Return the remote account at `address` as a serial execution would find it just before the next transfer.

        That is its state after the epoch, minus all changes from this transfer on.
        """
        recipient, shard_key = address
        copy = self._after.lend(Lend(recipient, shard_key, self._epoch))
        if copy.is_reference or not copy.account:
            return EntryCopy(recipient, b"")
        shard_id = shard_of(shard_key, self._place.shard_count)
        if shard_id not in self._later:
            block = self._ask(ReadBlock(shard_id, self._epoch))
            self._later[shard_id] = _LaterChanges(
                block, shard_id, self._place.shard_id, self._fork
            )
        account, (gain, sent) = Account.decode(copy.account), self._later[shard_id].of(recipient)
        account = account._replace(
            nonce=Nonce(account.nonce - sent),
            balance=Wei(account.balance - gain + self._sent[shard_id, recipient]),
        )
        return EntryCopy(recipient, b"" if account.is_blank else account.encode())


class _LaterChanges:
    """The changes that one shard's block makes to its accounts, from the first transfer of the shard `source` on."""

    def __init__(self, block: ShardBlock, shard_id: ShardId, source: ShardId, fork: Fork) -> None:
        self._base_fee: Final = block.header.base_fee
        self._fork: Final = fork
        self._gains: Final = Counter({block.header.coinbase: block.fees})
        for sender, credit in _credits(block):
            if sender >= source:
                self._gains[credit.recipient] += credit.amount
        self._transfers: Final[dict[Recipient, list[BodyEntry]]] = defaultdict(list)
        # The block lists transfers shard after shard, so only those of a higher shard come later.
        for entry in block.transfers if shard_id > source else ():
            self._transfers[entry.sender].append(entry)
        self._counts: Final[Counter[Recipient]] = Counter()

    def of(self, account: Recipient) -> tuple[int, int]:
        """Return by how much these changes raise the balance and the nonce of `account`."""
        for entry in self._transfers.pop(account, ()):
            transfer = decode_transaction(entry.raw, entry.sender)
            gas = max(intrinsic_gas(transfer, self._fork), floor_gas(transfer, self._fork))
            self._gains[account] -= (
                gas * effective_gas_price(transfer, self._base_fee) + transfer.value
            )
            self._counts[account] += 1
        return self._gains[account], self._counts[account]


def _credits(block: ShardBlock) -> list[tuple[ShardId, Credit]]:
    """Return the credits that `block` received, each with the shard that sent it."""
    return [
        (source, credit)
        for source, credits_of_source in block.legs.credits
        for credit in credits_of_source
        if isinstance(credit, Credit)
    ]
