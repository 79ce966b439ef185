"""Contracts with mappings, counters and stored parties, and shards that call them."""

from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.candidate import Candidate
from tests.runners.assembler import assemble
from tests.shard.four_shards import PEOPLE, FourShards, contract_at, sign
from tests.simulation.contracts import labelled, words

_ADD_TO_ENTRY = "0 MSTORE 1 32 MSTORE 64 0 SHA3 DUP1 SLOAD 1 ADD SWAP1 SSTORE"
_COUNT = "0 SLOAD 1 ADD DUP1 0 SSTORE"

COIN, COLLECTION, LIST, DESK = (contract_at(0, number) for number in range(1, 5))
CONTRACTS = {
    COIN: assemble(f"CALLER {_ADD_TO_ENTRY} 4 CALLDATALOAD {_ADD_TO_ENTRY}"),
    COLLECTION: assemble(f"{_COUNT} {_ADD_TO_ENTRY}"),
    LIST: assemble(f"CALLER {_COUNT} 2 MUL 0 0 MSTORE 32 0 SHA3 ADD 1 SWAP1 SUB SSTORE"),
    DESK: labelled(
        f"""
        4 CALLDATALOAD 0 MSTORE 2 32 MSTORE 64 0 SHA3 36 CALLDATALOAD @book JUMPI
        SLOAD 8 SHR {_ADD_TO_ENTRY} STOP
        :book 36 CALLDATALOAD 8 SHL SWAP1 SSTORE
        """
    ),
}
"""COIN(payee) changes two balances. COLLECTION gives the next id an owner, and LIST appends two words to an array.
DESK(id, party) books a trade, with the party packed into a word, and DESK(id) pays that party."""


def entry(contract, key):
    """The contract ‖ slot of a balance, or of an id's owner."""
    return contract + keccak(words(key, 1))


class LedgerShards(FourShards):
    """Four shards, of which shard 0 has the `CONTRACTS`."""

    def __init__(self):
        super().__init__(CONTRACTS)

    def call(self, sender, to, *arguments, later=0):
        nonce = self.nonce(sender.recipient) + later
        return sign(sender, nonce, to, data=b"call" + words(*arguments), gas_limit=200_000)

    def shards_of(self, *calls, place=None, **terms):
        """Run one round, and return the shards that have executed the calls.

        Their tickets are for the shard `place`, or else for their senders', as those of a spread contract are.
        """
        keys = [each.origin_key if place is None else place for each in calls]
        self.last = self.run(
            *map(Candidate.pinned, map(self.candidate, calls), keys, strict=False), **terms
        )
        assert all(self.last.done(each).receipt.status for each in calls)
        return [self.last.done(each).shard_id for each in calls]

    def teach(self, to, *arguments):
        """Give all shards the pattern and the code."""
        for _ in range(2):
            for first, *_ in PEOPLE[1:]:
                self.shards_of(self.call(first, to, *arguments))
        return self
