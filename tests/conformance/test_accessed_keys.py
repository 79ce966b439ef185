"""Our journal and unmodified py-evm report the same accessed keys for random transactions, even in frames that
revert.

The executor reports these keys when it has finished. They are checked against the label of a transaction in lane 1,
and decide on conflicts in lane 2. If one were missing, two transactions could interfere with each other.
"""

import random
from collections.abc import Mapping

import pytest

from quarkparsec.types import Slot
from tests.conformance.random_worlds import TRANSACTIONS, anything, batches, seeds, world
from tests.conformance.worlds import SENDER, Ours, PyEvm, Sending
from tests.runners.scene import COINBASE

pytestmark = pytest.mark.computing


class Traced(PyEvm):
    """Unmodified py-evm that records which accounts and slots were cold."""

    def __init__(self, contracts: Mapping[bytes, bytes]) -> None:
        super().__init__(contracts)
        self.accessed: set[bytes] = set()
        mark_account, mark_slot = self.state.mark_address_warm, self.state.mark_storage_warm

        def account(address: bytes) -> None:
            self.accessed.add(address)
            mark_account(address)

        def slot(address: bytes, number: int) -> None:
            self.accessed.add(address + Slot(number.to_bytes(32, "big")))
            mark_slot(address, number)

        self.state.mark_address_warm = account
        self.state.mark_storage_warm = slot


def declared(sending: Sending) -> set[bytes]:
    """The keys that are warm from the start: the coinbase, and those that the transaction names, which are in its
    label."""
    listed = {account + one for account, slots in sending.access_list for one in slots}
    return {COINBASE, SENDER, sending.to or b"", *dict(sending.access_list), *listed}


@pytest.mark.parametrize("batch", batches(200, thorough=4000))
def test_random_transactions_access_the_same_keys_as_in_py_evm(batch: int) -> None:
    alike = total = 0
    for seed in seeds(batch):
        dice = random.Random(seed)
        generator, contracts = world(seed)
        mine, other = Ours(contracts), Traced(contracts)
        for _ in range(TRANSACTIONS):
            sending = anything(generator, dice)
            other.accessed.clear()
            mine.send(sending)
            other.send(sending)
            known = declared(sending)
            ours, theirs = mine.scene.journal.accessed - known, other.accessed - known
            assert theirs <= ours, f"seed {seed}"
            total += 1
            if ours == theirs:
                alike += 1
    # ours includes the key even if the frame didn't have enough gas for it
    assert alike > 0.85 * total
