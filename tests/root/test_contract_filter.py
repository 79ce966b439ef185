"""The filter of the directory passes every contract, and few other recipients."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.root.contract_filter import FILTER_BYTES_MAX, FILTER_BYTES_MIN, ContractFilter
from quarkparsec.types import Epoch
from quarkparsec.wire.root_queries import FilterOfContracts

ROOM = FILTER_BYTES_MIN // 2


@pytest.mark.slow
@pytest.mark.parametrize("are_random", [True, False])
def test_a_full_filter_passes_all_contracts_and_few_others(are_random: bool) -> None:
    numbered = [each.to_bytes(20) for each in range(ROOM + 10_000)]
    recipients = [keccak(each)[:20] for each in numbered] if are_random else numbered
    made = ContractFilter(Epoch(7))
    made.add(recipients[:ROOM])
    sent = ContractFilter.of(made.message())
    assert (sent.epoch, sent.is_outgrown) == (7, False)
    assert all(map(sent.may_have, recipients[:ROOM]))
    assert sum(map(sent.may_have, recipients[ROOM:])) < 100
    sent.add(recipients[ROOM:])
    assert sent.is_outgrown


def test_the_largest_filter_is_never_outgrown() -> None:
    largest = ContractFilter(Epoch(0)).larger().larger().larger().message()
    assert len(largest.bits) == FILTER_BYTES_MAX
    assert not ContractFilter.of(FilterOfContracts(0, largest.bits, 10**9)).is_outgrown


def test_a_filter_without_bits_is_refused() -> None:
    with pytest.raises(InvalidInput):
        ContractFilter.of(FilterOfContracts(0, b"", 0))
