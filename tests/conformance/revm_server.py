"""Runs calls in revm, under Prague. It runs in the oracles' environment, so it imports nothing of the project.

It reads pickled arguments of `run` from its standard input, and writes each result to its standard output.
"""

import pickle
import sys
from contextlib import suppress

import pyrevm

LOOKER = "0x" + "77" * 20
LOOKS = b"".join(bytes((0x60, number, 0x31)) for number in range(0x0B, 0x12))
"""PUSH1 and BALANCE, for the address of each BLS precompile."""


def run(chain_id, block, balances, contracts, call, slots):
    """Run one call in a new EVM, because pyrevm keeps accessed keys warm. Returns the fields of an `Ending`."""
    environment = pyrevm.Env(block=pyrevm.BlockEnv(**block), cfg=pyrevm.CfgEnv(chain_id=chain_id))
    evm = pyrevm.EVM(spec_id="PRAGUE", env=environment, gas_limit=block["gas_limit"])
    for address, balance in balances.items():
        evm.set_balance(address, balance)
    for address, code in contracts.items():
        evm.insert_account_info(address, pyrevm.AccountInfo(code=code, nonce=1))
    # This build has no BLS precompiles, so their addresses would be cold. A first call keeps them warm.
    evm.insert_account_info(LOOKER, pyrevm.AccountInfo(code=LOOKS))
    evm.message_call(call["caller"], LOOKER)
    try:
        output = bytes(evm.message_call(**call))
    except RuntimeError:  # the call failed; pyrevm doesn't return the revert data
        output = b""
    result = evm.result
    return (
        result.is_success,
        result.gas_used,
        output,
        tuple(map(plain_log, result.logs)) if result.is_success else (),
        {octets(at): tuple(evm.storage(at, slot) for slot in slots) for at in contracts},
        {octets(at): evm.get_balance(at) for at in contracts},
    )


def plain_log(log):
    topics, data = log.data
    return octets(log.address), tuple(map(octets, topics)), bytes(data)


def octets(value):
    return bytes.fromhex(value[2:]) if isinstance(value, str) else bytes(value)


if __name__ == "__main__":
    with suppress(EOFError):
        while True:
            pickle.dump(run(*pickle.load(sys.stdin.buffer)), sys.stdout.buffer)  # noqa: S301 - from the test
            sys.stdout.flush()
