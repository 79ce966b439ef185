"""Ethereum's GeneralStateTests under Cancun: the same state root and the same logs, on one shard and on four,
and also if every contract is spread.

A sample runs by default, every case with QUARKPARSEC_CONFORMANCE=all.
"""

from collections.abc import Callable
from dataclasses import replace

import pytest

from quarkparsec.chain.transaction import UnsupportedType
from tests.checkouts import ETHEREUM_TESTS
from tests.conformance.four_shards import run_on_four_shards
from tests.conformance.spread import RUN_ALL, spread
from tests.conformance.state_case import Result, StateCase, run
from tests.conformance.vectors import json_files
from tests.runners.evm.engines import plain
from tests.settings import by_tier

pytestmark = [ETHEREUM_TESTS.needed, pytest.mark.computing]


def all_cases() -> list[StateCase]:
    return [
        StateCase(f"{path}:{name.rsplit('::')[-1]}:{index}", test, post)
        for path, tests in json_files("GeneralStateTests")
        for name, test in tests.items()
        for index, post in enumerate(test["post"].get("Cancun", ()))
    ]


CASES = all_cases()
SLOW = [case for case in CASES if "loopMul.json" in case.name]
"""Loops with millions of multiplications. Each takes minutes in the plain interpreter."""
LONG_POWERS = [case for case in CASES if "randomStatetest650.json" in case.name]
"""Cases that call MODEXP with a number of more than 1,024 bytes. EIP-7823 forbids that; Cancun doesn't."""
USUAL = [case for case in CASES if case not in SLOW + LONG_POWERS]
CHOSEN = [
    *spread(USUAL, one_in=by_tier(7, gate=29)),
    *(
        replace(case, name=f"{case.name}:spread", is_spread=True)
        for case in spread(USUAL, one_in=by_tier(97, gate=389))
    ),
]


def run_in_both(case: StateCase) -> Result:
    """The plain interpreter must agree with the native one, also on the error."""
    result = run(case)
    if case not in SLOW:
        with plain():
            assert repr(run(case)) == repr(result)
    return result


def test_the_suite_is_not_empty() -> None:
    assert len(CASES) > 10_000


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    "run", [run_in_both, run_on_four_shards], ids=["one shard", "four shards"]
)
@pytest.mark.parametrize("case", [*CHOSEN, *(SLOW if RUN_ALL else [])], ids=lambda case: case.name)
def test_a_state_test_ends_in_the_expected_state(
    case: StateCase, run: Callable[[StateCase], Result]
) -> None:
    if case.is_blob:
        with pytest.raises(UnsupportedType, match="this chain has no blobs"):
            case.transaction()
        return
    result = run(case)
    assert (result.error is not None) == (case.expected_exception is not None), result.error
    assert result.root.hex() == case.post["hash"][2:]
    assert result.logs_hash.hex() == case.post["logs"][2:]
