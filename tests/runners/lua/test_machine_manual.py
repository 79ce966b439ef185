"""What the pages on Lua show works, and costs what they say."""

import re
import subprocess
from pathlib import Path

import pytest

from cluster import ROOT
from quarkparsec.limits import CODE_BYTES_MAX, PROGRAM_DEPTH_MAX
from quarkparsec.runners.evm.frame_host import PAIR_HASH_GAS
from quarkparsec.runners.lua import PREFIX, deployable, prices
from quarkparsec.runners.lua.abi import encode
from quarkparsec.runners.lua.interface import types_of
from quarkparsec.runners.lua.library import FACTS, SERVICES
from quarkparsec.runners.lua.machine import Runtime
from quarkparsec.runners.lua.prices import PRICES
from quarkparsec.runners.lua.script import Translator
from tests.runners.lua.small_world import ALICE, BOB, CAROL, SmallWorld, number

GUIDE = (ROOT / "docs/how-to/lua.md").read_text().split("## Examples")[0]
PAGE = GUIDE + (ROOT / "docs/reference/lua-language.md").read_text()
BLOCKS = dict(re.findall(r"```(\w+)\n(.*?)```", PAGE, re.DOTALL))
ETHER = 10**18


@pytest.fixture
def token() -> SmallWorld:
    world = SmallWorld()
    created = world.deploy(BLOCKS["lua"], encode(types_of("uint256"), [1000 * ETHER]))
    assert created.error is None, created.reason
    return world


def balances(world: SmallWorld) -> list[int]:
    return [
        world.request("balanceOf(address) returns (uint256)", number(who)) // ETHER
        for who in (ALICE, BOB, CAROL)
    ]


def test_the_token_works(token: SmallWorld) -> None:
    assert token.request("name() returns (string)") == b"Gold"
    assert token.request("decimals() returns (uint8)") == 18
    assert (
        token.request("transfer(address,uint256) returns (bool)", number(BOB), 5 * ETHER) is True
    )
    people, values = [number(BOB), number(CAROL)], [ETHER, 2 * ETHER]
    assert token.call("payAll(address[],uint256[])", people, values).error is None
    assert balances(token) == [992, 6, 2]
    assert (
        token.call("payAll(address[],uint256[])", people, [1]).reason
        == "lists of different lengths"
    )
    assert token.call("transfer(address,uint256)", 1, 1, caller=BOB).error is None
    assert token.call("transfer(address,uint256)", 1, 9 * ETHER, caller=BOB).error == "Revert"


def test_the_shell_makes_init_code(tmp_path: Path) -> None:
    (tmp_path / "token.lua").write_text(BLOCKS["lua"])
    command = BLOCKS["sh"].splitlines()[0] + "\necho $code"
    made = subprocess.run(
        ["sh", "-c", command], cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert made.stdout.strip() == "0x" + deployable(BLOCKS["lua"].encode()).hex()


def test_the_prices_are_right() -> None:
    for row in (
        f"a line of the interface counts as 30 | {prices.TOKEN} |",
        f"once in a transaction | {PRICES.new_token} more |",
        f"the first {prices.INCLUDED_TOKENS:,} words",
        f"each key of `get`, `put`, `read`, `write`, `credit` | {PAIR_HASH_GAS + PRICES.key} |",
        f"`table.concat` joins | {PRICES.language['joined_item']} more |",
        f"`pairs` begins | {PRICES.language['sorted_item']}, and {PRICES.language['sorting']} once",
        f"list that leaves the program | {PRICES.list_item} |",
        f"that the program gives | {PRICES.line_byte} |",
        f"a call of the contract | {PRICES.frame} |",
        f"with numbers beyond 64 bits | {PRICES.language['big_number'] + PRICES.language['uneven_loop']} more |",
        f"arguments or results | {PRICES.data_word} |",
        f"name or literal | {PRICES.language['step']} |",
        f"`<`, … | {PRICES.language['operator']} |",
        f"or `<` on strings | {PRICES.language['big_number']} more |",
        f"`{{1, 2}}` | {PRICES.language['field']} |",
        f"a `for` loop | {PRICES.language['call']} |",
        f"use of the library costs {PRICES.language['library']}.",
        f"`get`, `put`, `read`, `write`, `credit`, `emit` | {PRICES.library['get']} |",
        f"`call`, `try` | {PRICES.library['call']} |",
        *(
            f"`{name}` | {PRICES.library[name]} |"
            for name in ("pay", "ecrecover", "abi.encode", "abi.decode", "muldiv", "int256")
        ),
        f"`keccak256` | {PRICES.library['keccak256']}, and {prices.HASH_WORD} for 32 bytes |",
        f"up to {CODE_BYTES_MAX - len(PREFIX):,} bytes",
        f"up to {PROGRAM_DEPTH_MAX} deep",
    ):
        assert row in PAGE, row


def test_a_line_of_the_interface_counts_as_30_words() -> None:
    translator = Translator()
    lines = re.findall(r'^  (".*"),$', BLOCKS["lua"], re.MULTILINE)
    tokens = [
        translator.translate(f"contract {{ {text} }}".encode(), 10**6) for text in ("", *lines)
    ]
    empty, *others = [translation.tokens for translation in tokens if translation]
    assert 25 < sum(others) / len(others) - empty < 35


def test_the_manual_names_everything_in_the_library_and_nothing_else() -> None:
    section = PAGE.split("## Storage")[1].split("## The language")[0]
    for name in {*SERVICES, *FACTS}:
        assert re.search(rf"\b{re.escape(name.removeprefix('block.'))}\b", section), name
    from_lua = re.findall(r"`([\w.]+)`", section.split("From Lua there are")[1].split("These")[0])
    functions = Runtime()._lua.parts[b"library"][b"functions"]
    assert {name.decode() for name in functions} == {*SERVICES, *from_lua}
