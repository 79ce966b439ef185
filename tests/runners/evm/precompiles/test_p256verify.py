"""P256VERIFY accepts valid signatures, and answers everything else with nothing."""

import pytest

from quarkparsec.runners.evm.precompiles import p256verify
from tests.runners.evm.precompiles.p256_inputs import (
    INVALID,
    VALID,
    words,
)


@pytest.mark.parametrize("name", VALID)
def test_a_valid_signature_gives_one(name: str) -> None:
    assert p256verify.run(VALID[name]) == words(1)


@pytest.mark.parametrize("name", INVALID)
def test_any_other_input_gives_nothing(name: str) -> None:
    assert p256verify.run(INVALID[name]) == b""
