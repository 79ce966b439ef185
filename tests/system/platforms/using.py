"""What a user does first with a running chain."""

import hashlib
import json
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

from tests.patience import PATIENCE_S, wait_for
from tests.runners.assembler import assemble, returning
from tests.runners.evm.precompiles.alt_bn128_points import g1, word
from tests.runners.evm.precompiles.blake2f_inputs import encode

PAYEE: Final = "0x" + "51" * 20

_POST: Final = """
import sys, urllib.request as r
asked = r.Request(sys.argv[1], sys.argv[2].encode(), {"Content-Type": "application/json"})
print(r.build_opener(r.ProxyHandler({})).open(asked).read().decode())
"""

Run = Callable[[Sequence[str]], str]
"""Runs Python with these arguments where the chain is, and returns what it prints."""


def output_of(command: Sequence[str | Path], **options: Any) -> str:
    """What a command prints. It must succeed."""
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def wait_for_url(launcher: subprocess.Popen[bytes], console: Path, url: str) -> None:
    """Wait until the launcher prints its URL, which it does when the chain is ready."""

    def is_ready() -> bool:
        assert launcher.poll() is None, console.read_text()
        return url in console.read_text()

    wait_for(is_ready, "the chain didn't start")


def ask(python: Run, url: str, method: str, *params: Any) -> Any:
    """The result of a JSON-RPC request."""
    request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
    answer = json.loads(python(["-c", _POST, url, request]))
    assert "result" in answer, answer
    return answer["result"]


def pay_and_call(python: Run, send: Sequence[str], url: str) -> None:
    """Make a payment, and use the precompiles with native libraries: in a slave, and in a sandbox."""
    sending = [*send, "--url", url, "--devnet-account", "0", "--timeout-s", str(PATIENCE_S)]
    python([*sending, "--to", PAYEE, "--value", "7"])
    assert ask(python, url, "eth_getBalance", PAYEE, "latest") == "0x7"
    doubling = assemble(
        f"1 0 MSTORE 2 32 MSTORE 2 64 MSTORE 64 0 96 0 7 GAS STATICCALL {returning(1)}"
    )
    python([*sending, "--data", "0x" + doubling.hex(), "--gas", "200000"])
    for address, data, expected in (
        (7, g1(1) + word(9), g1(9)),
        (9, encode(12, b"abc", 1), hashlib.blake2b(b"abc").digest()),
    ):
        call = {"to": f"0x{address:040x}", "data": "0x" + data.hex()}
        assert ask(python, url, "eth_call", call, "latest") == "0x" + expected.hex()
