"""What a call of console.log prints."""

import pytest
from eth_abi import encode

from quarkparsec.crypto.keccak import keccak
from quarkparsec.development.console import PRINTED_MAX, line_of

ADDRESS = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266"


def call(spelled, *values):
    types = [{"uint": "uint256"}.get(each, each) for each in spelled.split(",") if each]
    return keccak(f"log({spelled})".encode())[:4] + encode(types, values)


@pytest.mark.parametrize(
    ("sent", "line"),
    [
        (call(""), ""),
        (call("uint", 7), "7"),
        (call("int256", -7), "-7"),
        (call("bytes2", b"\x01\x02"), "0x0102"),
        (call("bytes", b"\xff"), "0xff"),
        (call("address,bool,uint256", ADDRESS, True, 2**255), f"{ADDRESS} true {2**255}"),
        (
            call("string,uint256,string,bool", "%x of %s, 100%%", 255, "é", False),
            "0xff of é, 100% false",
        ),
        (call("string,uint256", "%d and %d", 1), "1 and %d"),
        (call("string", "\x1b[2Jgone\r"), "\\x1b[2Jgone\\r"),
        (call("string", "x" * 2 * PRINTED_MAX), "x" * PRINTED_MAX),
        (call("uint256", 7)[:-1], None),
        (b"\x00\x00\x00\x00", None),
    ],
    ids=lambda value: repr(value)[:20],
)
def test_a_call_becomes_a_line(sent, line):
    assert line_of(sent) == line


def test_a_string_beyond_the_call_is_empty():
    assert line_of(call("string", "")[:4] + b"\xff" * 32) == ""
