"""Lines of an interface, as ethers writes them."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.lua.interface import interface_of, signature_of


@pytest.mark.parametrize(
    ("line", "selector", "is_payable", "is_view"),
    [
        ("function transfer(address to, uint256 value) returns (bool)", "a9059cbb", False, False),
        ("function transfer(address,uint)", "a9059cbb", False, False),
        ("transfer(address,uint256)", "a9059cbb", False, False),
        (
            "function balanceOf(address owner) external view returns (uint256)",
            "70a08231",
            False,
            True,
        ),
        ("function deposit() public payable", "d0e30db0", True, False),
        (
            "function onERC721Received(address,address,uint256,bytes calldata data) returns (bytes4 x);",
            "150b7a02",
            False,
            False,
        ),
        ("error Panic(uint256 code)", "4e487b71", False, False),
        ("receive() external payable", None, True, False),
        ("fallback()", None, False, False),
        ("constructor(uint256 supply) payable", None, True, False),
    ],
)
def test_signatures_are_read(
    line: str, selector: str | None, is_payable: bool, is_view: bool
) -> None:
    signature = signature_of(line)
    assert (signature.is_payable, signature.is_view) == (is_payable, is_view)
    if selector is not None:
        assert signature.selector.hex() == selector


@pytest.mark.parametrize(
    "line",
    [
        "",
        "function",
        "function ()",
        "event(uint8)",
        "constructor x()",
        "function f(uint8",
        "function f(uint8 a b)",
        "function f(indexed uint8)",
        "function f(uint8 indexed a)",
        "function f() secret",
        "function f(,)",
        "event E(uint8[] indexed a)",
        "event E(uint8 indexed a, uint8 indexed b, uint8 indexed c, uint8 indexed d)",
        "struct S(uint8 a)",
        "function f(" + "uint8," * 200 + "uint8)",
    ],
)
def test_lines_that_are_no_signatures_are_refused(line: str) -> None:
    with pytest.raises(InvalidInput):
        signature_of(line)


def test_functions_of_the_same_name_differ_in_the_number_of_their_arguments() -> None:
    lines = ["function f()", "function f(uint8)", "event E()", "error E()"]
    assert len(interface_of(lines).functions) == 2
    for line in ("function f()", "function f(address)", "event E(uint8)", "error E(uint8)"):
        with pytest.raises(InvalidInput, match="there are two lines"):
            interface_of([*lines, line])
