"""A seeded load whose results depend on its order: wallets on all shards use the same few contracts and accounts.

Eight deployers, one on each of eight shards, each create a relay, a random program and an exchange. Every sender has
several transactions under way at once. The chain must fund the first account of the test mnemonic.
"""

import random
from functools import partial
from itertools import permutations

import rlp

from cluster.commands.loadtest import token
from quarkparsec.chain.creation import PLACEMENT, create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import public_key_of, signer_of
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import home_key, shard_of
from tests.conformance.blocks import exchange
from tests.conformance.blocks.exchange import Exchange
from tests.conformance.blocks.shown import Shown
from tests.conformance.random_programs import Generator
from tests.patience import wait_for
from tests.runners.assembler import assemble, deploying
from tests.simulation.contracts import labelled
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ask, ask_all
from tests.system.processes.wallet import rich

SHARDS = 8
EXCHANGES = 4
ETHER = 10**18
FEE_CAP = 100 * 10**9
WIDE_SWAP_GAS = 6_000_000
"""Three such gas limits fill a batch, so a shard's fourth swap comes after the first batches of the other shards.
With one batch each, the shards would take their turns in order, unless one happened to be late."""
HISTORY = bytes.fromhex("0000f90827f1c53a10cb7a02335b175320002935")
"""The contract of EIP-2935."""
PRECOMPILES = [number.to_bytes(20, "big") for number in (2, 4, 0x100)]

RELAY = labelled(
    """
    0 SLOAD 1 ADD DUP1 0 SSTORE 0 MSTORE
    CALLDATASIZE ISZERO @told JUMPI
    32 CALLDATASIZE SUB 32 160 CALLDATACOPY
    32 32 32 CALLDATASIZE SUB 160 CALLVALUE 0 CALLDATALOAD 2 GAS DIV CALL 64 MSTORE
    0 CALLDATALOAD BALANCE 96 MSTORE 0 CALLDATALOAD EXTCODEHASH 128 MSTORE
    :told CALLER 160 0 LOG1 32 0 RETURN
    """
)
"""Takes (account, data …). Counts its calls, calls the account, and logs the count and what it has seen."""

WITNESS = assemble(
    "GASLIMIT 0 MSTORE NUMBER 32 MSTORE TIMESTAMP 64 MSTORE PREVRANDAO 96 MSTORE COINBASE 128 MSTORE "
    "BASEFEE 160 MSTORE CHAINID 192 MSTORE BLOBBASEFEE 224 MSTORE "
    "1 NUMBER SUB BLOCKHASH 256 MSTORE 3 NUMBER SUB BLOCKHASH 288 MSTORE NUMBER BLOCKHASH 320 MSTORE "
    f"1 NUMBER SUB 352 MSTORE 32 352 32 352 0x{HISTORY.hex()} GAS STATICCALL 384 MSTORE "
    "416 0 LOG0 32 0 RETURN"
)
"""Logs what a contract can know of its block, and the parent's hash according to the history contract."""


class Wallet:
    """A private key, and the nonce that it signs next."""

    def __init__(self, key):
        self._sign = signer_of(key)
        self.address = keccak(public_key_of(key))[12:]
        self.nonce = 0

    @classmethod
    def living_on(cls, shard_id, name):
        """A wallet with its home on one of eight shards."""
        tried = (cls(keccak(f"{name} {shard_id} {n}".encode())) for n in range(1_000))
        return next(one for one in tried if shard_of(home_key(one.address), SHARDS) == shard_id)

    def signature(self, message):
        signed = self._sign(keccak(message))
        return [signed[64], *(int.from_bytes(signed[at : at + 32], "big") for at in (0, 32))]


class Load:
    """Sends transactions to a URL. It repeats a request while a shard is unavailable.

    `spreads`: whether every other deployer asks for spread contracts.
    """

    def __init__(self, url, seed, *, spreads=False):
        self.rpc = JsonRpc(url)
        self._dice = random.Random(f"load {seed}")
        self._chain_id = int(self.rpc.request("eth_chainId"), 16)
        self._deployers, self._users, self._delegators = (
            [Wallet.living_on(shard, f"{role} {seed}") for shard in range(SHARDS)]
            for role in ("deployer", "user", "delegator")
        )
        self._senders = self._deployers + self._users
        self._asking = self._deployers[seed % 2 :: 2] if spreads else []
        """The deployers who name the address of spread contracts in their creations."""
        self._relays, self._programs, self._thirds = (
            [create_address(one.address, nonce) for one in self._deployers] for nonce in range(3)
        )
        self._witness, self._token = self._thirds[EXCHANGES : EXCHANGES + 2]
        whole = [Exchange.created_with(router) for router in self._thirds[:EXCHANGES]]
        self.exchanges = [
            Exchange(whole[one].router, whole[1].pair, whole[2].sold, whole[3].bought)
            for one in (0, 3)
        ]
        """Two routers for one pair. The contracts of a swap have different deployers."""
        people = [one.address for one in (*self._users[:3], *self._delegators[:4])]
        self._targets = [*self._programs, *self._relays[:3], self._witness, *people, *PRECOMPILES]
        self._generator = Generator(seed, self._targets, "osaka")
        self._waiting = []
        self.sent = []
        """The hashes of all transactions."""

    def set_up(self):
        """Fund the wallets, and create the contracts. Returns the receipts."""
        funder = Wallet(bytes(rich().key))
        funder.nonce = self._nonce(funder)
        self._send([self._sign(funder, one.address, value=100 * ETHER) for one in self._senders])
        receipts = self.settle()
        thirds = [exchange.CREATION_CODE] * EXCHANGES + [deploying(WITNESS), token.CREATION_CODE]
        raws = []
        for deployer, third in zip(self._deployers, [*thirds, b"", b""], strict=True):
            codes = deploying(RELAY), deploying(self._program()), third
            raws += [
                self._sign(deployer, b"", code, exchange.DEPLOY_GAS, at_home=True)
                for code in codes
            ]
        self._send(raws)
        receipts += self.settle()
        holders = [one.address for one in self._senders]
        minting = token.mint_call(holders, 100), token.mint_gas(len(holders))
        self._send([self._sign(self._deployers[EXCHANGES + 1], self._token, *minting)])
        receipts += self.settle()
        assert {receipt["status"] for receipt in receipts} == {"0x1"}
        return receipts

    def send(self, count, *, delegations=False):
        """Send random transactions, and don't wait for them. `delegations`: whether the fork has EIP-7702."""
        kinds = self._kinds() | {self._delegation: 2 if delegations else 0}
        drawn = self._dice.choices(list(kinds), list(kinds.values()), k=count)
        self._send([kind(self._dice.choice(self._senders)) for kind in drawn])

    def call_across(self, shard_count):
        """From each shard, call the relay of each other one, which calls the sender's. Doesn't wait.

        Returns each call's hash, with the shards of its sender and of the first relay.
        """
        pairs = list(permutations(range(shard_count), 2))
        raws = [
            self._sign(self._users[a], self._relays[b], self._relays[a].rjust(32, b"\0"), 400_000)
            for a, b in pairs
        ]
        self._send(raws)
        return dict(zip(map(_hash, raws), pairs, strict=True))

    def interleave_swaps(self):
        """Let every sender swap, until a block lists the swaps of several shards in turn. Returns that block."""

        def swap():
            senders = self._senders
            self._send([self._swap(sender, WIDE_SWAP_GAS, at_home=True) for sender in senders])
            numbers = sorted({int(receipt["blockNumber"], 16) for receipt in self.settle()})
            blocks = (Shown.read(self.rpc, number) for number in numbers)
            return next((shown for shown in blocks if shown.is_interleaved), None)

        return wait_for(swap, "every block lists its swaps by shard")

    def settle(self):
        """Wait for the transactions that are under way, and send lost ones again. Returns their receipts."""
        waiting, self._waiting = self._waiting, []
        queries = [("eth_getTransactionReceipt", [_hash(raw)]) for raw in waiting]
        return [
            receipt or wait_for(partial(self._receipt, raw), f"{_hash(raw)} has no receipt")
            for raw, receipt in zip(waiting, ask_all(self.rpc, queries), strict=True)
        ]

    # --- kinds of transactions

    def _kinds(self):
        """With their weights."""
        kinds = {self._payment: 4, self._relayed: 5, self._own_relay: 2, self._direct: 2}
        return kinds | {self._swap: 3, self._token_transfer: 2, self._creation: 1}

    def _payment(self, sender):
        to = self._dice.choice(self._users[:4])
        return self._sign(sender, to.address, value=self._dice.randint(1, 10**9))

    def _relayed(self, sender):
        dice = self._dice
        path = [*dice.sample(self._relays, dice.randint(0, 2)), dice.choice(self._targets)]
        path[-1] = self._witness if dice.random() < 0.25 else path[-1]
        data = b"".join(each.rjust(32, b"\0") for each in path) + self._generator.data()
        return self._sign(sender, dice.choice(self._relays), data, 400_000, dice.choice((0, 0, 9)))

    def _own_relay(self, sender):
        """A call that stays in the sender's shard."""
        return self._sign(sender, self._relays[self._senders.index(sender) % SHARDS], gas=80_000)

    def _direct(self, sender):
        to, data = self._dice.choice(self._targets), self._generator.data()
        return self._sign(sender, to, data, 150_000, self._dice.choice((0, 5)))

    def _swap(self, sender, gas=exchange.SWAP_GAS, *, at_home=False):
        used = self._dice.choice(self.exchanges)
        data = used.swap_call(0, self._dice.randint(10**15, 10**16))
        return self._sign(sender, used.router, data, gas, at_home=at_home)

    def _token_transfer(self, sender):
        """Whether the sender has enough depends on the transfers before it."""
        to, amount = self._dice.choice(self._senders).address, self._dice.randint(30, 130)
        return self._sign(sender, self._token, token.transfer_call(to, amount), 80_000)

    def _creation(self, sender):
        return self._sign(sender, b"", self._program(), 200_000, self._dice.choice((0, 5)))

    def _delegation(self, sender):
        """A delegation of an account. Of several authorizations with one nonce, only the first in the chain's order
        counts."""
        authority = self._dice.choice(self._delegators[:4])
        delegate = self._dice.choice((*self._relays, *self._programs, bytes(20)))
        named = [self._chain_id, delegate, self._nonce(authority)]
        signed = [*named, *authority.signature(b"\x05" + rlp.encode(named))]
        return self._sign(sender, authority.address, gas=200_000, authorizations=[signed])

    # --- internals

    def _program(self):
        """One that doesn't ask for the coinbase, whose balance within a block is a known difference."""
        while op.COINBASE in (program := self._generator.program()):
            pass
        return program

    def _sign(
        self, sender, to, data=b"", gas=21_000, value=0, authorizations=None, *, at_home=False
    ):
        """A transaction of a random type. `at_home`: it runs in its sender's shard, whatever it uses."""
        kind = 4 if authorizations else self._dice.choice((1 if at_home else 0, 1, 2, 2))
        prices = [FEE_CAP] if kind < 2 else [self._dice.randint(0, 10**9), FEE_CAP]
        fields = [sender.nonce, *prices, gas, to, value, data]
        sender.nonce += 1
        if kind == 0:
            parity, r, s = sender.signature(rlp.encode([*fields, self._chain_id, 0, 0]))
            return rlp.encode([*fields, 2 * self._chain_id + 35 + parity, r, s])
        listed = [[to, [bytes(32)]]] if kind == 1 and to and gas > 21_000 else []
        if at_home:
            listed += [
                [PLACEMENT, [sender.address.rjust(32, b"\0")]] if to else [sender.address, []]
            ]
        listed += [[SPREAD_ADDRESS, []]] if at_home and sender in self._asking else []
        fields = [self._chain_id, *fields, listed, *([authorizations] if authorizations else [])]
        prefix = bytes((kind,))
        return prefix + rlp.encode([*fields, *sender.signature(prefix + rlp.encode(fields))])

    def _send(self, raws):
        ask_all(self.rpc, [("eth_sendRawTransaction", ["0x" + raw.hex()]) for raw in raws])
        self._waiting += raws
        self.sent += [_hash(raw) for raw in raws]

    def _receipt(self, raw):
        receipt = ask(self.rpc, "eth_getTransactionReceipt", _hash(raw))
        if receipt is None:
            ask(self.rpc, "eth_sendRawTransaction", "0x" + raw.hex())
        return receipt

    def _nonce(self, wallet):
        return int(
            ask(self.rpc, "eth_getTransactionCount", "0x" + wallet.address.hex(), "latest"), 16
        )


def _hash(raw):
    return "0x" + keccak(raw).hex()
