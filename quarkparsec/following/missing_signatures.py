"""A follower fetches the signatures that it lacks, so that others can follow it.

The last block before an owner's appointment needs its own producer's signature, and no other vouches for it. But a
follower gets a signature only with the last block of a range. After a rewind or an interrupted import, its blocks may
end inside a range whose rest is lost. It can go on with the appointment, since it has checked those blocks already.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import rules_in_force
from quarkparsec.chain.signed import BlockSignature, is_appointed
from quarkparsec.errors import InvalidInput
from quarkparsec.following.block_range import BlockRange, vouch
from quarkparsec.following.sources import Pauses
from quarkparsec.interfaces.store import Reader
from quarkparsec.root.directory import Directory
from quarkparsec.root.following.authority import Appointment
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch


class MissingSignatures:
    """The blocks of one root chain that come before an appointment and have no signature."""

    def __init__(self, genesis: Genesis, reader: Reader) -> None:
        self._genesis: Final = genesis
        self._chain: Final = RootStore(reader)
        self._directory: Final = Directory(reader, genesis)
        self._searched = Appointment()
        """The chain's last appointment when `_numbers` was found."""
        self._numbers: list[Epoch] = []
        self._pauses: Final = Pauses()

    def to_ask(self, now_ms: int, url: str, last: Appointment) -> list[Epoch]:
        """The blocks whose signatures a source is asked for now. `last` is the chain's last appointment."""
        if last != self._searched and last.block <= self._chain.head_number():
            successions = {*self._directory.successions(Epoch(0)), last.block}
            self._searched = last
            self._numbers = [Epoch(each - 1) for each in sorted(successions)]
        self._numbers = list(filter(self._is_missing, self._numbers))
        return self._numbers if self._numbers and self._pauses.take(now_ms, url) else []

    def read(self, number: Epoch, packed: bytes) -> BlockSignature:
        """The signature in a source's signed root block. Raises InvalidInput, Corrupt."""
        _, signature, signer = vouch(self._genesis, BlockRange.unpack(packed))
        block = self._chain.require(number)
        producer = rules_in_force(block.rules, self._genesis.rules).producer
        if not signature.is_of(block) or signer != producer:
            raise InvalidInput(f"that is not the producer's signature of block {number}")
        return signature

    def _is_missing(self, number: int) -> bool:
        chain = self._chain
        is_passed_on = number >= max(chain.first_kept(), self._genesis.first_block + 1)
        return (
            is_passed_on
            and chain.signature(number) is None
            and is_appointed(chain.require(number + 1))
        )
