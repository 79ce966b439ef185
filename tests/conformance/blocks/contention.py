"""Seeded contracts that call each other across shards, and transactions that contend for them.

No program asks for anything that differs between two nodes, such as the block's hash or the coinbase's balance. So
any EVM that runs the same list gets the same traces. Some accounts keep changing their delegations (EIP-7702).
"""

from random import Random

from quarkparsec.state.account import DELEGATION_PREFIX, Spread
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import home_key
from tests.runners.assembler import assemble
from tests.simulation.contracts import labelled, words
from tests.simulation.wallet import GWEI, wallets

SHARDS = 4
CONTRACTS = [bytes([0xA0 + number]) * 19 + bytes([number]) for number in range(8)]
SPREAD = CONTRACTS[:3]
"""Spread from the start."""
SPREAD_LATER = CONTRACTS[3]
SENDERS = [wallet for group in wallets(SHARDS, 5).values() for wallet in group[:4]]
AUTHORITIES = [group[4] for group in wallets(SHARDS, 5).values()]
"""One in each shard. They send nothing, so that no transaction waits for a nonce that an authorization has used."""
DELEGATES = CONTRACTS[2:5]
"""Few, so that a shard often meets a delegation whose code it has stored earlier."""
NOBODY = b"\x0b" * 20
IDENTITY = (4).to_bytes(20)
TARGETS = [*CONTRACTS, *2 * [wallet.recipient for wallet in AUTHORITIES], NOBODY, IDENTITY]
CHILDREN = [bytes.fromhex("60015f5560015ff3"), bytes.fromhex("60015f555b5b33ff")]
"""Init codes of eight bytes that store a word. One leaves a code, and the other destroys itself."""
GAS = 400_000


class Contention:
    """The first accounts of a chain, and its transactions."""

    def __init__(self, seed):
        self._dice = Random(f"contention {seed}")
        self._nonces = dict.fromkeys(SENDERS, 0)
        self.alloc = {wallet.recipient: _entry(wallet.recipient, 0, 10**20) for wallet in SENDERS}
        for wallet in AUTHORITIES:
            code = DELEGATION_PREFIX + self._dice.choice(DELEGATES)
            self.alloc[wallet.recipient] = _entry(wallet.recipient, 1, 1_000, code)
        for contract in CONTRACTS:
            storage = {words(slot): 1 + slot for slot in range(3)}
            entry = _entry(contract, 1, 1_000, self._program(), storage)
            spread = Spread.STORAGE if contract in SPREAD else Spread.NOTHING
            self.alloc[contract] = entry._replace(spread=spread)

    def transactions(self, count, nonce_of):
        """`nonce_of` reads the committed nonce of an account."""
        nonces = {wallet: nonce_of(wallet.recipient) for wallet in AUTHORITIES}
        kinds = self._call, self._payment, self._creation, self._delegation
        drawn = self._dice.choices(kinds, (20, 2, 1, 5), k=count)
        return [kind(self._dice.choice(SENDERS), nonces) for kind in drawn]

    # --- kinds of transactions

    def _call(self, sender, _):
        to, value = self._dice.choice(TARGETS[:-2]), self._dice.choice((0, 0, 0, 5))
        data, gas = words(self._dice.randrange(8), 0), self._dice.choice((*5 * [GAS], 40_000))
        return self._sign(sender, to, value, data, gas)

    def _payment(self, sender, _):
        to = self._dice.choice((NOBODY, self._dice.choice(SENDERS).recipient))
        return self._sign(sender, to, self._dice.randint(1, 999), b"", 21_000)

    def _creation(self, sender, _):
        return self._sign(sender, None, 3, assemble(self._statement() + " 1 0 RETURN"), GAS)

    def _delegation(self, sender, nonces):
        """Half of them stay in their sender's shard, and so come before all calls between shards."""
        dice, neighbour = self._dice, AUTHORITIES[SENDERS.index(sender) // 4]
        authority = dice.choice((neighbour, dice.choice(AUTHORITIES)))
        signed = authority.authorize(dice.choice((*DELEGATES, bytes(20))), nonces[authority])
        nonces[authority] += 1
        return self._sign(sender, sender.recipient, 0, b"", GAS, authorizations=(signed,))

    def _sign(self, sender, *terms, **more):
        self._nonces[sender] += 1
        tip = self._dice.randrange(3) * GWEI
        return sender.sign(self._nonces[sender] - 1, *terms, tip=tip, **more)

    # --- programs

    def _program(self):
        """Takes (choice, depth). The choice says which statements run, and whether it reverts. Depth 3 stops."""
        parts = ["32 CALLDATALOAD DUP1 1 ADD 32 MSTORE 3 GT @begin JUMPI STOP :begin"]
        for number in range(6):
            skip = f"{self._dice.randint(2, 5)} {number} 0 CALLDATALOAD ADD MOD 1 LT"
            parts.append(f"{skip} @after{number} JUMPI {self._statement()} :after{number}")
        end = "7 0 CALLDATALOAD EQ @fail JUMPI 32 0 RETURN :fail 32 0 REVERT"
        return labelled(" ".join([*parts, end]))

    def _statement(self):
        dice = self._dice
        slot, other = dice.choice((0, 1, 2, 3, "CALLER")), "0x" + dice.choice(TARGETS).hex()
        kind = dice.choice(("CALL", "CALL", "CALL", "CALLCODE", "STATICCALL", "DELEGATECALL"))
        value = dice.choice((0, 0, 2)) if kind in ("CALL", "CALLCODE") else ""
        look = dice.choice(("BALANCE", "BALANCE", "EXTCODEHASH", "EXTCODESIZE"))
        weights = {
            f"{slot} SLOAD 1 ADD {slot} SSTORE": 8,
            f"{slot} SLOAD 1 AND ISZERO {slot} SSTORE": 2,
            f"{slot} SLOAD 0 MSTORE CALLER 32 0 LOG1": 3,
            f"{other} {look} 0 MSTORE 32 0 LOG0": 5,
            f"{dice.randrange(8)} 0 MSTORE 32 0 64 0 {value} {other} 2 GAS DIV {kind} POP": 10,
            f"0x{dice.choice(CHILDREN).hex()} 64 MSTORE 0 CALLDATALOAD 8 88 1 CREATE2 POP": 1,
            f"{other} SELFDESTRUCT": 0.3,
        }
        return dice.choices([*weights], [*weights.values()])[0]


def _entry(recipient, nonce, balance, code=b"", storage=None):
    return GenesisEntry(home_key(recipient), nonce, balance, code, storage or {})
