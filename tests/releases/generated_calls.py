"""Seeded contracts for a genesis file, and the transactions and requests that use them.

A generated contract has a few steps, and the bits of the data's first word choose which of them run. Each mixes what
it has seen into a sum, which the contract returns. So any wrong value changes the output.
"""

import random
from itertools import count, islice

from cluster.commands.loadtest import token
from cluster.commands.loadtest.signing import DynamicFeeTransaction, wallets
from quarkparsec.chain.creation import create_address
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.evm.instructions import opcodes as op
from tests.conformance.random_programs import Generator
from tests.simulation.contracts import labelled, words

CHAIN_ID = 20803
ETHER, GWEI = 10**18, 10**9
CONTRACTS, SLOTS = 30, 6
FILLER_SLOTS = 1_200
"""With so many, spreading a contract takes several blocks. They are hashes, from which the progress is estimated."""
FILLER_READ = f"{FILLER_SLOTS} 0 CALLDATALOAD MOD 0 MSTORE 32 0 SHA3 SLOAD"
PRECOMPILES = [number.to_bytes(20) for number in (1, 2, 3, 4, 5, 6, 9, 0x100)]
HISTORY = bytes.fromhex("0000f90827f1c53a10cb7a02335b175320002935")
"""The contract of EIP-2935."""
FACTS = "NUMBER COINBASE BASEFEE GASLIMIT PREVRANDAO CHAINID GASPRICE ORIGIN CALLER CALLVALUE SELFBALANCE"
CHILD = "0x600160005560016000f3"
"""Ten bytes of creation code, which store a word."""


class World:
    """The accounts of a chain. The data's second word is zero unless a call's outcome may depend on its time."""

    def __init__(self, seed):
        self._dice = dice = random.Random(f"calls {seed}")
        self._wallets = list(islice(wallets(b"callers"), 8))
        self._nonces = {wallet: count() for wallet in self._wallets}
        self._rich = [wallet.recipient for wallet in self._wallets]
        self._poor, self._nobody, *self._delegated = (dice.randbytes(20) for _ in range(4))
        self._lua = create_address(self._rich[0], 0)
        self._others = [*self._rich[:3], self._poor, self._nobody, HISTORY, *PRECOMPILES]
        self.alloc = {data(each): {"balance": hex(10**6 * ETHER)} for each in self._rich}
        self.alloc[data(self._poor)] = {"balance": hex(10**15)}
        self._wild, self._contracts, self.large = [], [], []
        generator = Generator(seed, self._others, "osaka")
        for _ in range(6):
            while op.TIMESTAMP in (code := generator.program()):
                pass
            self._wild.append(self._add(code))
        for number in range(CONTRACTS):
            is_large = number in (4, 7)
            address = self._add(
                self._program(is_large=is_large), is_spread=number % 3 == 0, is_large=is_large
            )
            self._contracts.append(address)
            self.large += [address] * is_large
        for wallet in self._delegated:
            code = b"\xef\x01\x00" + dice.choice(self._contracts)
            self.alloc[data(wallet)] = {"balance": hex(10**6 * ETHER), "code": data(code)}

    # --- contracts

    def _add(self, code, *, is_spread=False, is_large=False):
        dice = self._dice
        slots = dice.sample(range(SLOTS), SLOTS - 2)
        slots += [keccak(words(number)) for number in range(FILLER_SLOTS * is_large)]
        storage = {data(words(slot)): data(words(dice.randrange(1, SLOTS))) for slot in slots}
        address = dice.randbytes(20)
        self.alloc[data(address)] = {
            "code": data(code),
            "nonce": 1,
            "storage": storage,
            "balance": hex(dice.choice((0, 3, ETHER))),
            "spread": is_spread,
            "shard_key": dice.getrandbits(32),
        }
        return address

    def _program(self, *, is_large):
        bodies = [self._step(number) for number in range(self._dice.randint(3, 7))]
        steps = [
            f"0 CALLDATALOAD {1 << number} AND ISZERO @after{number} JUMPI "
            f"31 MUL {body} ADD :after{number}"
            for number, body in enumerate(bodies + [FILLER_READ] * is_large)
        ]
        return labelled(f"1 {' '.join(steps)} 0 MSTORE 32 0 RETURN")

    def _step(self, number):
        """Code that leaves one word on the stack."""
        dice, pick = self._dice, self._dice.choice
        slot, anybody = dice.randrange(SLOTS), data(self._anybody())
        clock = "TIMESTAMP 32 CALLDATALOAD MUL"
        creation = f"{CHILD} 0 MSTORE"
        weighted = {
            self._call(number): 30,
            f"{pick((0, 0, 1, 2, 5))} {slot} SSTORE 1": 10,
            f"{slot} SLOAD 1 ADD {SLOTS} SWAP1 MOD DUP1 {slot} SSTORE": 10,
            f"{slot} SLOAD" + " SLOAD" * dice.randrange(4): 14,  # each word names the next slot
            "CALLER 0 MSTORE 32 0 SHA3 DUP1 SLOAD 1 ADD DUP1 SWAP2 SSTORE": 6,
            f"{slot} TLOAD CALLER {slot} TSTORE": 2,
            f"DUP1 {dice.randrange(2_000)} 0 LOG1 1": 3,
            f"{anybody} {pick(('BALANCE', 'EXTCODEHASH', 'EXTCODESIZE'))}": 6,
            pick(FACTS.split()): 8,
            f"{pick((0, 1, 2, 300))} NUMBER SUB BLOCKHASH": 4,
            f"{clock} DUP1 1 AND {SLOTS + number} SSTORE": 3,  # dear in every other second
            "TIMESTAMP ISZERO": 2,
            pick(("GAS", f"GAS {slot} SSTORE 1")): 3,
            f"GAS 90000 GT @skip{number} JUMPI 1 {50 + number} SSTORE :skip{number} 1": 2,
            f"{creation} 10 22 {pick((0, 1))} CREATE": 2,
            f"{creation} 0 CALLDATALOAD 10 22 0 CREATE2": 2,
            f"{slot} SLOAD @go{number} JUMPI 0 MSTORE 32 0 REVERT :go{number} 1": 3,
            "DUP1 0 MSTORE 32 0 REVERT 1": 2,
            "0x70a08231 0 MSTORE CALLER 32 MSTORE "  # balanceOf
            f"32 0 36 28 {data(self._lua)} GAS STATICCALL 0 MLOAD ADD": 2,
        }
        return dice.choices(list(weighted), list(weighted.values()))[0]

    def _call(self, number):
        """A step that calls an earlier contract, so that calls end. It may catch a failure."""
        pick = self._dice.choice
        kind = pick(("CALL", "CALL", "CALL", "DELEGATECALL", "STATICCALL", "CALLCODE"))
        value = pick((0, 0, 0, 1, 7)) if kind.startswith("CALL") else ""
        is_usual = self._contracts and self._dice.random() < 0.75
        to = pick([*self._contracts, *self.large] if is_usual else [*self._others, *self._wild])
        gas = pick(("GAS", "GAS", "GAS", 3_000, 30_000) if is_usual else (3_000, 60_000))
        check = pick(("", f"DUP1 @went{number} JUMPI 32 0 REVERT :went{number}"))
        return (
            "0 CALLDATALOAD 8 SHR 0 MSTORE 32 CALLDATALOAD 32 MSTORE "
            f"32 0 64 0 {value} {data(to)} {gas} {kind} {check} 0 MLOAD ADD"
        )

    def _anybody(self):
        return self._dice.choice([*self._others, *self._contracts, *self._delegated, self._lua])

    # --- transactions

    def lua_creation(self, code):
        """The chain's first transaction, which creates the token in Lua from its `code`."""
        return self._sign(self._wallets[0], b"", 0, code + words(10**9), 5_000_000)

    def transactions(self):
        """One of each wallet. Some of them fail."""
        uses = [self._use(has_clock=True) for _ in self._wallets[1:]]
        transfer = self._lua, 0, token.transfer_call(self._dice.choice(self._rich), 100)
        return [
            self._sign(wallet, *use, 600_000)
            for wallet, use in zip(self._wallets, [transfer, *uses], strict=True)
        ]

    def _sign(self, wallet, to, value, call, gas):
        nonce = next(self._nonces[wallet])
        return wallet.sign(
            DynamicFeeTransaction(CHAIN_ID, nonce, GWEI, 100 * GWEI, gas, to, value, call)
        )

    def _use(self, *, has_clock):
        """A recipient, a value and data."""
        dice, roll = self._dice, self._dice.random()
        value, call = dice.choice((0, 0, 0, 0, 5)), words(dice.getrandbits(256), int(has_clock))
        if roll < 0.06:
            holder = dice.choice(self._rich)
            return (
                self._lua,
                0,
                dice.choice((token.balance_call(holder), token.transfer_call(holder, 150))),
            )
        if roll < 0.12:
            return dice.choice(self._others), value, dice.choice((b"", call))
        if roll < 0.15:
            return b"", value, self._creation()
        groups = self._contracts, self.large, self._delegated, self._wild
        return dice.choice(dice.choices(groups, (70, 15, 10, 5))[0]), value, call

    def _creation(self):
        """Creation code has no data, so it calls a contract with words of its own."""
        to, bits = data(self._dice.choice(self._contracts)), self._dice.getrandbits(64)
        return labelled(f"{bits} 0 MSTORE 32 1 64 0 0 {to} GAS CALL 33 0 RETURN")

    # --- requests

    def request(self, block, *, is_head):
        """A method and its arguments, about the state after `block`. After the head, the next time is unknown."""
        dice, roll = self._dice, self._dice.random()
        if roll < 0.42:
            return self.call(block)
        if roll < 0.82:
            method = "eth_estimateGas" if roll < 0.72 else "eth_createAccessList"
            return method, [self._fields(has_clock=not is_head), block, *self._overrides()]
        if roll < 0.86:
            return "eth_getStorageAt", [
                data(dice.choice(self._contracts)),
                hex(dice.randrange(SLOTS)),
                block,
            ]
        method = dice.choice(("eth_getBalance", "eth_getTransactionCount", "eth_getCode"))
        return method, [data(dice.choice((self._anybody(), dice.choice(self._rich)))), block]

    def call(self, block):
        return "eth_call", [self._fields(has_clock=block != "pending"), block, *self._overrides()]

    def fill(self):
        """The request names its tip, because the suggested one depends on the clock."""
        fields = self._fields(has_clock=False)
        tip = {} if "gasPrice" in fields else {"maxPriorityFeePerGas": hex(GWEI)}
        return "eth_fillTransaction", [fields | tip]

    def _fields(self, *, has_clock):
        dice = self._dice
        to, value, call = self._use(has_clock=has_clock)
        sender = dice.choices((dice.choice(self._rich), self._poor, self._nobody), (8, 1, 1))[0]
        sender = to if to in self._delegated and dice.random() < 0.6 else sender
        fields = {"from": data(sender), "to": data(to) if to else None, "data": data(call)}
        fees = {"maxFeePerGas": hex(20 * GWEI), "maxPriorityFeePerGas": hex(GWEI)}
        listed = [{"address": data(dice.choice(self._contracts)), "storageKeys": [data(words(1))]}]
        for chance, more in (
            (value > 0, {"value": hex(value)}),
            (0.05, {"from": None}),
            (
                0.25,
                dice.choice(
                    (fees, fees, fees, {"gasPrice": hex(dice.choice((1, 5 * GWEI, 9 * GWEI)))})
                ),
            ),
            (0.05, {"accessList": listed}),
            # A random program may never end.
            (to in self._wild or 0.2, {"gas": hex(dice.randrange(20_000, 200_000))}),
        ):
            fields |= more if dice.random() < chance else {}
        return {name: field for name, field in fields.items() if field is not None}

    def _overrides(self):
        """Mostly none."""
        dice = self._dice
        if dice.random() < 0.85:
            return []
        slots = {data(words(dice.randrange(SLOTS))): data(words(dice.randrange(SLOTS)))}
        changes = {"state": slots}, {"stateDiff": slots}, {"balance": "0x2"}, {"nonce": "0x9"}
        accounts = {data(each): dice.choice(changes) for each in dice.sample(self._contracts, 12)}
        # The code of the first contract calls no other one, so that calls still end.
        accounts[data(self.large[0])] = {"code": self.alloc[data(self._contracts[0])]["code"]}
        accounts[data(self._nobody)] = {"balance": hex(ETHER)}
        of_block = (
            {"time": hex(2**32 + dice.randrange(2))},
            {"number": "0x3"},
            {"baseFeePerGas": "0x7"},
        )
        return dice.choice(
            ([accounts], [accounts, dice.choice(of_block)], [{}, dice.choice(of_block)])
        )
