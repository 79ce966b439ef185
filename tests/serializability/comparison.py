"""Compares the cluster with one plain chain that executes the same transactions in fingerprint order.

The comparison covers each transaction's status, gas, logs and output. After each epoch, it also covers the balance,
nonce, code and storage of every account that was accessed. The balance is that of the home account or of the
contract's own shard. The coinbase's balance includes what the cluster still owes it. The storage of a
spread contract is that of its parts.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.limits import BLOCK_HASH_WINDOW
from quarkparsec.state.spreading import outbox_of, prefix_of
from quarkparsec.types import RECIPIENT_BYTES, Hash32, Recipient, ShardId
from tests.serializability.plain_chain import Ending, PlainChain
from tests.serializability.reexecution import Reexecution
from tests.serializability.replicas import Replicas
from tests.serializability.step import Step
from tests.serializability.violation import require


class Comparison:
    """Compares one run, epoch by epoch."""

    def __init__(self, replicas: Replicas) -> None:
        self._replicas: Final = replicas
        self._plain: Final = PlainChain(replicas.genesis)
        self._owed = replicas.genesis.coinbase, 0
        """The last coinbase, and the fees that were pending after its block."""

    def follow(
        self,
        root: RootBlock,
        hashes: Iterable[Hash32],
        reexecutions: Mapping[ShardId, Reexecution],
    ) -> None:
        """Compare an epoch that the replicas have executed. `hashes` are as in PlainChain.begin_epoch."""
        self._plain.begin_epoch(root.header, tuple(hashes)[:BLOCK_HASH_WINDOW])
        self._plain.move(*self._owed, root.header.coinbase)  # pending fees go to a new coinbase
        self._owed = root.header.coinbase, root.fees_pending
        steps = [step for each in reexecutions.values() for step in each.steps]
        touched: set[Recipient] = set()
        for step in sorted(steps, key=lambda step: step.place):
            touched |= {Recipient(key[:RECIPIENT_BYTES]) for key in step.access.writes}
            if step.transaction is not None:
                self._compare_ending(step)
        for recipient in touched:
            self._compare_account(recipient, root)

    def _compare_ending(self, step: Step) -> None:
        transaction, done = step.transaction, step.done
        assert transaction is not None
        assert done is not None
        logs = tuple((log.recipient, log.topics, log.data) for log in done.logs)
        ours = Ending(done.status == 1, done.gas_used, logs, done.output)
        theirs = self._plain.send(transaction)
        require(
            ours == theirs,
            f"{step.place}: a plain chain says {theirs}, the cluster {ours}",
        )

    def _compare_account(self, recipient: Recipient, root: RootBlock) -> None:
        name, plain = f"0x{recipient.hex()}", self._plain
        pending = root.fees_pending if recipient == root.header.coinbase else 0
        found = [
            (replica, account)
            for replica in self._replicas.shards.values()
            if (account := replica.own_entry(recipient)) is not None
        ]
        require(len(found) <= 1, f"{name} is in several shards")
        balance = sum(account.balance for _, account in found) + pending
        require(plain.balance(recipient) == balance, f"the balance of {name} is another")
        if not found:
            require(
                not plain.nonce(recipient) and not plain.code(recipient),
                f"{name} is lost",
            )
            return
        replica, account = found[0]
        require(plain.nonce(recipient) == account.nonce, f"the nonce of {name} is another")
        code = replica.state.code(account.code_hash) if account.has_code else b""
        require(plain.code(recipient) == code, f"the code of {name} is another")
        words = {} if _is_unread(recipient, root) else replica.storage(recipient)
        require(not (words and account.spread), f"{name} is spread, but has words of its own")
        owner = self._replicas.contract_of(recipient) if words and not code else recipient
        for slot, word in words.items():
            require(plain.word(owner, slot) == word, f"the storage of {name} is another")


def _is_unread(recipient: Recipient, root: RootBlock) -> bool:
    """Whether an account has the words of a contract that is being spread, but not those that count."""
    if (progress := root.spreading_under_way) is None:
        return False
    copies = prefix_of(progress.contract), outbox_of(progress.contract, progress.shard_key)
    return recipient.startswith(copies) if progress.is_plain else recipient == progress.contract
