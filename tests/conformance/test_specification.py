"""Random blocks have the same results as in Ethereum's executable specification, including every root.

A few hundred run by default, several thousand with QUARKPARSEC_CONFORMANCE=all. A failing seed can be replayed.
"""

import json
import random
import subprocess
from collections.abc import Iterator
from dataclasses import astuple

import pytest

from quarkparsec.chain.fork import FORKS, Fork
from quarkparsec.chain.transaction import DYNAMIC_FEE
from tests.chain.blocks import header
from tests.conformance.block_case import AccountContents, BlockCase, Ended, run
from tests.conformance.oracles import PYTHON, oracles_needed
from tests.conformance.precompile_inputs import INPUTS, draw_input
from tests.conformance.random_blocks import SYSTEM_CONTRACTS, RandomBlock, Wallet
from tests.conformance.specification import Specification
from tests.conformance.spread import rounds
from tests.runners.assembler import assemble
from tests.runners.evm.precompiles.modexp_inputs import encode
from tests.runners.evm.precompiles.p256_inputs import INVALID, VALID
from tests.runners.scene import CHAIN_ID, ETHER

pytestmark = oracles_needed

BATCH = 50
CALL_GAS = 650_000
"""A block has room for one call of each precompiled contract, even if a failing call uses all its gas."""


@pytest.fixture(scope="module")
def specification(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Specification]:
    with Specification(tmp_path_factory.mktemp("specification")) as running:
        yield running


def assert_alike(specification: Specification, case: BlockCase, seed: object) -> Ended:
    mine, other = run(case), specification.run(case)
    if mine.rejected:  # the specification's tool leaves a gap in its lists for each
        mine, other = (
            end._replace(receipts_root=b"", transactions_root=b"") for end in (mine, other)
        )
    for field, ours, theirs in zip(Ended._fields, mine, other, strict=True):
        assert ours == theirs, f"{field} of seed {seed}, {case.fork}"
    return mine


@pytest.mark.parametrize("fork", FORKS)
@pytest.mark.parametrize("first", range(0, rounds(100, thorough=5000), BATCH))
def test_random_blocks_have_the_specified_results(
    specification: Specification, fork: Fork, first: int
) -> None:
    for seed in range(first, first + BATCH):
        assert_alike(specification, RandomBlock(seed, fork).draw(), seed)


def caller_of(precompile: int) -> bytes:
    """A program that forwards its input, and logs the output and whether the call succeeded."""
    return assemble(
        "CALLDATASIZE 0 0 CALLDATACOPY "
        f"0 0 CALLDATASIZE 0 0 {precompile} GAS CALL "
        "RETURNDATASIZE 0 0 RETURNDATACOPY RETURNDATASIZE 0 LOG1 STOP"
    )


def calls_of_all_precompiles(seed: int, fork: Fork) -> BlockCase:
    dice = random.Random(f"precompiles {seed}")
    return calls_of([(number, draw_input(number, dice)) for number in INPUTS], fork)


def calls_of(inputs: list[tuple[int, bytes]], fork: Fork) -> BlockCase:
    wallet = Wallet("caller")
    callers = {number: b"\xca" * 18 + number.to_bytes(2, "big") for number, _ in inputs}
    holdings = {at: AccountContents(1, code=caller_of(number)) for number, at in callers.items()}
    transactions = [
        wallet.sign(
            DYNAMIC_FEE,
            [CHAIN_ID, nonce, 1, 100, CALL_GAS, callers[number], 0, data, []],
        )
        for nonce, (number, data) in enumerate(inputs)
    ]
    accounts = holdings | SYSTEM_CONTRACTS | {wallet.recipient: AccountContents(balance=ETHER)}
    return BlockCase(fork, accounts, tuple(transactions))


@pytest.mark.parametrize("seed", range(rounds(2, thorough=200)))
def test_precompiled_contracts_return_the_specified_outputs(
    specification: Specification, seed: int
) -> None:
    for fork in FORKS:
        ended = assert_alike(specification, calls_of_all_precompiles(seed, fork), seed)
        assert len(ended.executed) == len(INPUTS)


def test_the_edges_of_osakas_contracts_are_as_specified(specification: Specification) -> None:
    sizes = [(0, 0, 0), (1, 32, 32), (33, 32, 1), (1, 33, 1), (1, 1024, 1), (1024, 1, 1024)]
    sizes += [(1025, 1, 1), (0, 1025, 0), (1, 1, 1025)]
    inputs = [(0x05, encode(*(b"\x07" * size for size in each))) for each in sizes]
    inputs += [(0x100, data) for data in (VALID | INVALID).values()]
    ended = assert_alike(specification, calls_of(inputs, "osaka"), "edges")
    assert len(ended.executed) == len(inputs)


READ_HEADER = """
import json, sys
from dataclasses import astuple
from ethereum.forks.prague.blocks import Header
from ethereum_rlp import rlp
header = rlp.decode_to(Header, bytes.fromhex(sys.argv[1]))
print(json.dumps([each.hex() if isinstance(each, bytes) else int(each) for each in astuple(header)]))
"""


def test_a_header_has_the_specified_fields_in_order() -> None:
    ours = header(
        logs_bloom=bytes(range(256)), number=7, gas_used=8, timestamp=9, extra_data=b"10"
    )
    command = [str(PYTHON), "-c", READ_HEADER, ours.encode().hex()]
    said = subprocess.run(command, capture_output=True, check=True, text=True).stdout
    fields = [each.hex() if isinstance(each, bytes) else each for each in astuple(ours)]
    assert json.loads(said) == fields
