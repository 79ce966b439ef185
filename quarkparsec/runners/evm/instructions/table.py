"""The instruction tables of the forks, like geth's jump tables.

Nothing here comes from py-evm, whose tables other packages in the same process change. Tests compare the two.
"""

from collections.abc import Callable, Mapping
from typing import Final

from quarkparsec.chain.fork import Features
from quarkparsec.chain.log import TOPICS_MAX
from quarkparsec.limits import STACK_WORDS_MAX
from quarkparsec.runners.evm.faults import InvalidInstruction
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.instructions import (
    calls,
    codes,
    copies,
    creations,
    frequent,
    rare,
    storage,
)
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.rules import Instruction

_Definition = tuple[Callable[[Frame], None], int, int, int]
"""An instruction's function, its constant price, and how many words it pops and pushes. The function charges the
rest of the price."""

_FIRST: Final[dict[int, _Definition]] = {
    op.STOP: (frequent.stop, 0, 0, 0),
    op.ADD: (frequent.add, 3, 2, 1),
    op.MUL: (frequent.mul, 5, 2, 1),
    op.SUB: (frequent.sub, 3, 2, 1),
    op.DIV: (frequent.div, 5, 2, 1),
    op.SDIV: (rare.signed_div, 5, 2, 1),
    op.MOD: (rare.mod, 5, 2, 1),
    op.SMOD: (rare.signed_mod, 5, 2, 1),
    op.ADDMOD: (rare.add_mod, 8, 3, 1),
    op.MULMOD: (rare.mul_mod, 8, 3, 1),
    op.EXP: (frequent.power, 10, 2, 1),
    op.SIGNEXTEND: (rare.sign_extend, 5, 2, 1),
    op.LT: (frequent.less_than, 3, 2, 1),
    op.GT: (frequent.greater_than, 3, 2, 1),
    op.SLT: (rare.signed_less_than, 3, 2, 1),
    op.SGT: (rare.signed_greater_than, 3, 2, 1),
    op.EQ: (frequent.equal, 3, 2, 1),
    op.ISZERO: (frequent.is_zero, 3, 1, 1),
    op.AND: (frequent.bitwise_and, 3, 2, 1),
    op.OR: (frequent.bitwise_or, 3, 2, 1),
    op.XOR: (rare.bitwise_xor, 3, 2, 1),
    op.NOT: (frequent.bitwise_not, 3, 1, 1),
    op.BYTE: (rare.byte, 3, 2, 1),
    op.SHL: (frequent.shift_left, 3, 2, 1),
    op.SHR: (frequent.shift_right, 3, 2, 1),
    op.SAR: (rare.signed_shift_right, 3, 2, 1),
    op.SHA3: (frequent.keccak256, 30, 2, 1),
    op.ADDRESS: (frequent.address, 2, 0, 1),
    op.BALANCE: (rare.balance, 0, 1, 1),
    op.ORIGIN: (rare.origin, 2, 0, 1),
    op.CALLER: (frequent.caller, 2, 0, 1),
    op.CALLVALUE: (frequent.call_value, 2, 0, 1),
    op.CALLDATALOAD: (frequent.call_data_load, 3, 1, 1),
    op.CALLDATASIZE: (frequent.call_data_size, 2, 0, 1),
    op.CALLDATACOPY: (copies.calldatacopy, 3, 3, 0),
    op.CODESIZE: (rare.code_size, 2, 0, 1),
    op.CODECOPY: (copies.codecopy, 3, 3, 0),
    op.GASPRICE: (rare.gas_price, 2, 0, 1),
    op.EXTCODESIZE: (codes.extcodesize, 0, 1, 1),
    op.EXTCODECOPY: (copies.extcodecopy, 0, 4, 0),
    op.RETURNDATASIZE: (rare.return_data_size, 2, 0, 1),
    op.RETURNDATACOPY: (copies.returndatacopy, 3, 3, 0),
    op.EXTCODEHASH: (codes.extcodehash, 0, 1, 1),
    op.BLOCKHASH: (rare.block_hash, 20, 1, 1),
    op.COINBASE: (rare.coinbase, 2, 0, 1),
    op.TIMESTAMP: (rare.timestamp, 2, 0, 1),
    op.NUMBER: (rare.block_number, 2, 0, 1),
    op.PREVRANDAO: (rare.prevrandao, 2, 0, 1),
    op.GASLIMIT: (rare.gas_limit, 2, 0, 1),
    op.CHAINID: (rare.chain_id, 2, 0, 1),
    op.SELFBALANCE: (rare.own_balance, 5, 0, 1),
    op.BASEFEE: (rare.base_fee, 2, 0, 1),
    op.BLOBHASH: (frequent.blob_hash, 3, 1, 1),
    op.BLOBBASEFEE: (rare.blob_base_fee, 2, 0, 1),
    op.POP: (frequent.pop, 2, 1, 0),
    op.MLOAD: (frequent.mload, 3, 1, 1),
    op.MSTORE: (frequent.mstore, 3, 2, 0),
    op.MSTORE8: (rare.mstore8, 3, 2, 0),
    op.SLOAD: (storage.sload, 0, 1, 1),
    op.SSTORE: (storage.sstore, 0, 2, 0),
    op.JUMP: (frequent.jump, 8, 1, 0),
    op.JUMPI: (frequent.jump_if, 10, 2, 0),
    op.PC: (frequent.program_counter, 2, 0, 1),
    op.MSIZE: (frequent.memory_size, 2, 0, 1),
    op.GAS: (frequent.gas, 2, 0, 1),
    op.JUMPDEST: (frequent.jump_destination, 1, 0, 0),
    op.TLOAD: (storage.tload, 100, 1, 1),
    op.TSTORE: (storage.tstore, 100, 2, 0),
    op.MCOPY: (copies.mcopy, 3, 3, 0),
    op.PUSH0: (frequent.push_zero, 2, 0, 1),
    op.PUSH1: (frequent.push_one_byte, 3, 0, 1),
    **{op.PUSH0 + size: (frequent.push(size), 3, 0, 1) for size in range(2, 33)},
    **{op.DUP1 + n - 1: (frequent.duplicate(n), 3, n, n + 1) for n in range(1, 17)},
    **{op.SWAP1 + n - 1: (frequent.swap(n), 3, n + 1, n + 1) for n in range(1, 17)},
    **{op.LOG0 + n: (frequent.log(n), 375, n + 2, 0) for n in range(TOPICS_MAX + 1)},
    op.CREATE: (creations.create, 32_000, 3, 1),
    op.CALL: (calls.call, 0, 7, 1),
    op.CALLCODE: (calls.callcode, 0, 7, 1),
    op.RETURN: (frequent.return_output, 0, 2, 0),
    op.DELEGATECALL: (calls.delegatecall, 0, 6, 1),
    op.CREATE2: (creations.create2, 32_000, 4, 1),
    op.STATICCALL: (calls.staticcall, 0, 6, 1),
    op.REVERT: (frequent.revert, 0, 2, 0),
    op.SELFDESTRUCT: (creations.selfdestruct, 5000, 1, 0),
}


def _undefined(opcode: int) -> _Definition:
    name = "INVALID" if opcode == op.INVALID else f"opcode {opcode:#x} not defined"

    def execute(_: Frame) -> None:
        raise InvalidInstruction(f"invalid opcode: {name}")

    return execute, 0, 0, 0


def _table(defined: Mapping[int, _Definition]) -> tuple[Instruction, ...]:
    definitions = (defined.get(opcode) or _undefined(opcode) for opcode in range(256))
    return tuple(
        (execute, gas, pops, STACK_WORDS_MAX + pops - pushes)
        for execute, gas, pops, pushes in definitions
    )


def instructions_with(features: Features) -> tuple[Instruction, ...]:
    """Return the 256 instructions of a fork."""
    return ALL if features.has_clz else _WITHOUT_CLZ


_WITHOUT_CLZ: Final = _table(_FIRST)
ALL: Final = _table(_FIRST | {op.CLZ: (frequent.count_leading_zeros, 5, 1, 1)})
"""The instructions of all forks together."""
