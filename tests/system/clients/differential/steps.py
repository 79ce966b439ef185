"""Seeded random requests. They are chosen while hardhat's node answers them, and then replayed against ours.

The choices avoid what differs on purpose; each such place says so.
"""

import random
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import rlp
from eth_account import Account
from eth_utils import keccak, to_checksum_address

from quarkparsec.chain.fees import BASE_FEE_MIN
from tests.runners.assembler import assemble, deploying
from tests.serializability.violation import require
from tests.system.clients.differential import views
from tests.system.clients.differential.nodes import Failure
from tests.system.clients.differential.views import COMPLETED, CONTEXT, ERA_S, SIGNERS, answer_view
from tests.system.clients.toolbox import KEYS

CHAIN_ID = 20803
GWEI, ETHER = 10**9, 10**18
FIRST_ERA = 400
"""In the year 2096, so later than any node's start."""

_RELAY = "32 CALLDATASIZE SUB 32 0 CALLDATACOPY 0 0 32 CALLDATASIZE SUB 0 CALLVALUE 0 CALLDATALOAD 200000 CALL"
PROGRAMS = {
    name: "0x" + assemble(text).hex()
    for name, text in {
        "counter": "0 SLOAD 1 ADD DUP1 0 SSTORE 0 MSTORE CALLER 32 0 LOG1 32 0 RETURN",
        "eraser": "0 0 SSTORE",
        "relay": f"{_RELAY} DUP1 0 SSTORE 0 MSTORE 32 0 LOG0 32 0 RETURN",
        "reverter": "0 SLOAD 0 MSTORE 9 0 SSTORE 32 0 REVERT",
        "invalid": "1 0 SSTORE INVALID",
        "glutton": "1 0xffffffff MSTORE",
        "factory": "0x60016000556001601ff3 0 MSTORE 10 22 CALLVALUE CREATE DUP1 0 SSTORE 0 MSTORE 32 0 LOG0",
        "leaver": "CALLER SELFDESTRUCT",
        "watcher": "ORIGIN BALANCE 0 MSTORE 0 CALLDATALOAD EXTCODEHASH 32 MSTORE 64 0 LOG0",
    }.items()
}
_CONTEXT_CODE = assemble(
    "TIMESTAMP 0 MSTORE NUMBER 32 MSTORE COINBASE 64 MSTORE BASEFEE 96 MSTORE PREVRANDAO 128 MSTORE"
    " GASLIMIT 160 MSTORE 1 NUMBER SUB BLOCKHASH 192 MSTORE 224 0 LOG0"
)
_AUTHORITIES = {Account.from_key(key).address.lower(): key for key in KEYS[6:9]}


class Step(NamedTuple):
    words: str
    take: Callable
    """Gets a node, and returns the view of its answers."""
    wanted: object
    """The answer of hardhat's node."""


def record(hardhat, seed, act):
    """The steps that `act` takes with a `Script`. The node is left as it was."""
    hardhat.snapshots, hardhat.seen = [], 0
    start, script = hardhat.get("evm_snapshot"), Script(hardhat, seed)
    try:
        script.begin()
        act(script)
        script.end()
    finally:
        hardhat.get("evm_revert", start)
        hardhat.get("evm_setAutomine", True)
    return script.steps


def replay(steps, node):
    """Raises Violation at the first step that is answered differently."""
    for index, step in enumerate(steps):
        difference = views.first_difference(step.wanted, step.take(node))
        earlier = [each.words for each in steps[:index] if each.words != "news"]
        require(not difference, f"{step.words}{difference}\nafter:\n" + "\n".join(earlier[-12:]))


class Script:
    def __init__(self, hardhat, seed):
        self.steps = []
        self._hardhat, self._random = hardhat, random.Random(seed)
        self._contracts = {self._address(): name for name in (*PROGRAMS, "counter", "relay")}
        self._strangers = [self._address(), self._address(), next(iter(self._contracts))]
        # Tips arrive at the end of a block here, so no coinbase may read or spend its balance.
        self._eraser = next(
            address for address, name in self._contracts.items() if name == "eraser"
        )
        self._coinbases = [self._address() for _ in range(2)]
        self._is_automatic, self._pool, self._head = True, [], 0
        self._run_end, self._usable, self._created, self._has_dropped = 1, [], [], False
        self._time, self._times, self._seeds = 0, 0, ()

    def begin(self):
        self._ask("evm_setBlockGasLimit", hex(30_000_000))  # the defaults differ
        self._ask("hardhat_setCoinbase", self._coinbases[0])
        self._ask("hardhat_setNextBlockBaseFeePerGas", hex(GWEI))
        self._ask("hardhat_setCode", CONTEXT, "0x" + _CONTEXT_CODE.hex())
        for address, name in self._contracts.items():
            self._ask("hardhat_setCode", address, PROGRAMS[name])
            self._ask("hardhat_setNonce", address, "0x1")
        for address in self._strangers:
            self._ask("hardhat_setBalance", address, hex(100 * ETHER))
            self._ask("hardhat_impersonateAccount", address)
        self._do("evm_mine", lambda node: _is_done(node.ask("evm_mine", FIRST_ERA * ERA_S)))
        self._look()

    def go_on(self):
        """Take a random step."""
        changes = {
            self._send: 36,
            self._mine: 7,
            self._switch_mining: 7 if self._is_automatic else 3,
            self._move_time: 4,
            self._snapshot: 4,
            self._revert: 3,
            self._set_account: 7,
            self._impersonate: 2,
            self._choose_next: 7,
            self._drop: 3,
        }
        reads = {self._read_state: 5, self._read_pending: 5, self._call: 6}
        weights = changes | reads
        (action,) = self._random.choices(list(weights), list(weights.values()))
        action()
        if action in changes:
            self._look()

    def end(self):
        everybody = [*self._everybody(), *self._created[-8:]]
        for some in (everybody[:16], everybody[16:]):
            self._do("state", partial(views.state_view, addresses=some, tag="latest"))
        wanted = {"fromBlock": hex(max(0, self._head - 500))}
        self._do(
            "logs", lambda node: [views.log_view(each) for each in node.get("eth_getLogs", wanted)]
        )

    # --- chosen steps

    def ask(self, *request):
        """Send a request, and compare what it changes."""
        self._do(str(request), lambda node: _is_done(node.ask(*request)))
        self._look()

    def send(self, sender, to, tip=GWEI, data="0x"):
        fees = {"maxFeePerGas": 100 * GWEI, "maxPriorityFeePerGas": tip}
        fields = {"from": sender, "to": to, "gas": 400_000, "data": data, **fees}
        self.ask("eth_sendTransaction", _quantities(fields))

    def snapshot_and_revert(self):
        self._snapshot()
        self.ask("evm_mine")
        self._revert()

    # --- transactions

    def _send(self):
        sender = self._pick(*SIGNERS, *self._strangers)
        fields = {"from": sender, "gas": self._pick(21_000, 60_000, *[150_000, 400_000] * 4)}
        fields |= self._message() | self._fees() | self._nonce(sender)
        if self._chance(0.04):
            fields["chainId"] = self._pick(1, CHAIN_ID)
        if self._is_automatic and not self._pool and self._chance(0.2):
            self._leave_open(fields)
        elif "maxFeePerGas" in fields and "to" in fields and self._chance(0.12):
            fields["authorizationList"] = [self._authorization()]
        if "to" not in fields:  # later ones call it, maybe before it exists
            nonce = fields.get("nonce", self._next_nonce(sender))
            self._created.append(
                "0x" + keccak(rlp.encode([bytes.fromhex(sender[2:]), nonce]))[12:].hex()
            )
        if sender in SIGNERS and not fields["data"].endswith(COMPLETED) and self._chance(0.25):
            self._send_raw(fields)
        else:
            request = "eth_sendTransaction", _quantities(fields)
            self._do(str(request), lambda node: _is_done(node.ask(*request)))

    def _send_raw(self, fields):
        """Only hardhat's node answers with an error if such a transaction is mined and fails."""
        sender = fields.pop("from")
        usual = {"chainId": CHAIN_ID, "nonce": self._next_nonce(sender)}
        to = {"to": to_checksum_address(fields["to"])} if "to" in fields else {}
        raw = Account.sign_transaction(
            usual | fields | to, SIGNERS[sender]
        ).raw_transaction.to_0x_hex()
        self._do(
            f"eth_sendRawTransaction {sender} {fields}",
            lambda node: answer_view(node.ask("eth_sendRawTransaction", raw)) == "refused",
        )

    def _message(self):
        value = self._pick(0, 0, 0, 0, 0, 0, 1, 1, 1, ETHER // 7, ETHER // 7, 10**6 * ETHER)
        if self._chance(0.1):
            code = bytes.fromhex(self._pick(*PROGRAMS.values())[2:])
            return {
                "data": "0x" + self._pick(code, deploying(code), deploying(code)).hex(),
                "value": value,
            }
        relays = [address for address, name in self._contracts.items() if name == "relay"]
        target = self._pick(
            *self._contracts,
            *self._contracts,
            CONTEXT,
            CONTEXT,
            *self._created[-2:] * 3,
            *_AUTHORITIES,
            *self._strangers,
            self._address(),
        )
        first, *rest = (
            *self._random.sample(relays, self._pick(0, 0, 1, 2)),
            target,
            self._pick(*self._contracts),
        )
        return {
            "to": first,
            "data": "0x" + "".join(each[2:].zfill(64) for each in rest),
            "value": value,
        }

    def _fees(self):
        base_fee, tip = self._base_fee(), self._pick(0, 1, GWEI, GWEI, GWEI, 2 * GWEI, 50 * GWEI)
        cap = self._pick(base_fee * 3 // 4, base_fee, *[2 * base_fee + tip] * 8)
        listed = {
            "address": to_checksum_address(self._pick(*self._contracts)),
            "storageKeys": ["0x" + "00" * 32],
        }
        fees = {"accessList": [listed]} if self._chance(0.25) else {}
        if self._chance(0.35):
            return fees | {"gasPrice": cap}
        return fees | {"maxFeePerGas": cap, "maxPriorityFeePerGas": min(tip, cap)}

    def _nonce(self, sender):
        """With automine, only we let a transaction wait for an earlier nonce, or replace one."""
        if self._chance(0.7):
            return {}
        if self._is_automatic:
            mined = int(self._hardhat.get("eth_getTransactionCount", sender, "latest"), 16)
            return {"nonce": mined - 1} if mined and self._chance(0.3) else {}
        return {"nonce": max(0, self._next_nonce(sender) + self._pick(-2, -1, -1, -1, 0, 1, 1, 2))}

    def _leave_open(self, fields):
        """A lone tip, no gas, or both. The nodes choose other values, but what is paid must be the same."""
        for name in ("gasPrice", "maxFeePerGas"):
            fields.pop(name, None)
        fields |= {
            "maxPriorityFeePerGas": self._base_fee() // 8,
            "data": fields["data"] + COMPLETED,
        }
        # What these two do depends on the gas. And of two reasons for a refusal, the nodes name different ones.
        is_steady = self._contracts.get(fields.get("to")) not in (None, "relay", "watcher")
        is_valid = (
            fields["value"] < ETHER
            and fields["from"] in SIGNERS
            and not fields.keys() & {"nonce", "chainId"}
        )
        if (
            is_steady
            and is_valid
            and int(self._hardhat.get("eth_getBalance", fields["from"]), 16) > ETHER
        ):
            del fields["gas"]

    def _authorization(self):
        authority = self._pick(*_AUTHORITIES)
        nonce = int(self._hardhat.get("eth_getTransactionCount", authority, "latest"), 16)
        target = to_checksum_address(self._pick(*self._contracts, "0x" + "00" * 20))
        fields = {
            "chainId": self._pick(0, 1, CHAIN_ID, CHAIN_ID),
            "address": target,
            "nonce": nonce,
        }
        signed = Account.sign_authorization(fields, _AUTHORITIES[authority])
        return fields | {"yParity": signed.y_parity, "r": signed.r, "s": signed.s}

    def _drop(self):
        if self._pool and self._chance(0.8):
            chosen, self._has_dropped = self._pick(*self._pool), True
            self._do(f"drop {chosen['from']} {chosen['nonce']}", partial(_drop, chosen))
        else:
            self._do("drop a mined or unknown one", _drop_mined)

    # --- blocks and time

    def _mine(self):
        count = self._pick(*[None] * 6, 0, 1, 2, 5, 20, 1_000)
        if count is None:
            self._do("evm_mine", lambda node: _is_done(node.ask("evm_mine")))
        elif count < 8:
            self._mine_many(count, self._pick(1, 12))
        else:  # the base fee stands still in a long run, and the nodes differ in what is long
            self._mine_many(count, self._pick(1, 12), is_long=True)
            self._run_end = max(self._run_end, self._head + count)
            self._ask("hardhat_setNextBlockBaseFeePerGas", hex(GWEI))

    def _mine_many(self, count, interval_s, *, is_long=False):
        first = self._head + 1
        numbers = sorted({first, first + count // 2, first + count - 1}) if count else []

        def take(node):
            answer = node.ask("hardhat_mine", _padded(count), hex(interval_s))
            blocks = node.ask_all([("eth_getBlockByNumber", hex(each), False) for each in numbers])
            times = [int(each["timestamp"], 16) for each in blocks]
            node.seen += count * is_long
            return answer, [each - times[0] for each in times]

        self._do(f"hardhat_mine {count} {interval_s}", take)

    def _switch_mining(self):
        self._is_automatic = not self._is_automatic
        self._ask("evm_setAutomine", self._is_automatic)
        self._ask("hardhat_getAutomine")

    def _move_time(self):
        if self._chance(0.4):
            seconds = self._pick(int, hex, str)(self._pick(1, 3) * ERA_S)
            self._do(
                f"evm_increaseTime {seconds!r}",
                lambda node: _is_done(node.ask("evm_increaseTime", seconds)),
            )
            return
        # Each is earlier in its era than all before it, so no clock can meet it by chance.
        self._times += 1
        era = round(int(self._pending()["timestamp"], 16) / ERA_S) + self._pick(-100, 1, 1, 2, 5)
        moment = self._time = era * ERA_S - 1_000 * self._times
        method = self._pick("evm_setNextBlockTimestamp", "evm_mine")
        self._do(f"{method} {moment}", lambda node: _is_done(node.ask(method, moment)))

    def _choose_next(self):
        seed = "0x" + self._random.randbytes(32).hex()
        self._seeds += (seed,)
        self._ask(
            *self._pick(
                (
                    "hardhat_setNextBlockBaseFeePerGas",
                    _padded(self._pick(GWEI // 2, GWEI, 3 * GWEI)),
                ),
                (
                    "evm_setBlockGasLimit",
                    _padded(self._pick(200_000, 450_000, 450_000, 30_000_000)),
                ),
                ("hardhat_setCoinbase", self._pick(*self._coinbases, self._eraser)),
                ("hardhat_setPrevRandao", seed),
            )
        )
        if self._chance(0.2):  # hardhat's node refuses it; a low one must change nothing
            self._do(
                "hardhat_setMinGasPrice",
                lambda node: bool(node.ask("hardhat_setMinGasPrice", "0x01")),
            )

    def _snapshot(self):
        self._usable.append(len(self._hardhat.snapshots))
        self._do("evm_snapshot", lambda node: node.snapshots.append(node.get("evm_snapshot")))

    def _revert(self):
        """For a snapshot that is used up, hardhat's node answers false, but forgets all later ones."""
        spent = range(max(self._usable, default=-1) + 1, len(self._hardhat.snapshots))
        if choices := [*self._usable, *self._usable[-1:] * 2, *spent[:1]]:
            index = self._pick(*choices)
            self._usable = [each for each in self._usable if each < index]
            self._do(
                f"evm_revert {index}", lambda node: node.ask("evm_revert", node.snapshots[index])
            )
            self._look()
            self._read_state()

    # --- accounts

    def _set_account(self):
        address, contract = self._pick(*self._everybody()), self._pick(*self._contracts)
        word = f"{self._pick(0, 7, 2**255):#066x}"
        # Only hardhat's node deletes an account that has nothing but storage when it is touched.
        used = (
            address if int(self._hardhat.get("eth_getTransactionCount", address), 16) else contract
        )
        requests = [
            (
                "hardhat_setBalance",
                address,
                _padded(self._pick(0, 50 * ETHER, 50 * ETHER, 2**100)),
            ),
            (
                "hardhat_setStorageAt",
                self._pick(contract, used),
                self._pick("0x0", "0x00"),
                word,
            ),
            (
                "hardhat_setCode",
                contract,
                self._pick("0x", PROGRAMS["counter"], PROGRAMS[self._contracts[contract]]),
            ),
        ]
        if not (self._pool or self._has_dropped):  # hardhat's node refuses it then
            nonce = max(0, self._next_nonce(address) + self._pick(-1, 0, 1, 300))
            requests.append(("hardhat_setNonce", address, _padded(nonce)))
        request = self._pick(*requests)
        self._ask(*request)
        self._do("state", partial(views.state_view, addresses=[request[1]], tag="latest"))

    def _impersonate(self):
        method = self._pick("hardhat_impersonateAccount", "hardhat_stopImpersonatingAccount")
        self._ask(method, self._pick(*self._strangers))

    # --- reads

    def _read_state(self):
        addresses = self._random.sample(self._everybody(), 3)
        # Within a long run of blocks, hardhat's node answers with the state of an older block.
        oldest = min(self._head, max(self._run_end, self._head - 4))
        tag = self._pick("latest", hex(self._random.randint(oldest, self._head)))
        self._do(f"state at {tag}", partial(views.state_view, addresses=addresses, tag=tag))

    def _read_pending(self):
        self._do(
            "pending block",
            lambda node: views.pending_view(node.get("eth_getBlockByNumber", "pending", True)),
        )
        touched = [each[name] for each in self._pool for name in ("from", "to") if each[name]]
        addresses = [
            self._pick(*self._everybody()),
            *self._random.sample(touched, min(3, len(touched))),
        ]
        wanted = self._do(
            "pending state", partial(views.state_view, addresses=addresses, tag="pending")
        )
        for address in {each["from"] for each in self._pool}.intersection(addresses):
            # Our pending nonce also counts the transactions that don't fit into the next block.
            wanted[f"eth_getTransactionCount {address}"] = hex(self._next_nonce(address))

    def _call(self):
        fields = _quantities(
            self._message() | {"from": self._pick(*SIGNERS), "gas": 190_000, "value": 0}
        )
        tag = self._pick("latest", "pending")
        self._ask("eth_call", fields, tag)
        if self._contracts.get(fields.get("to")) not in (
            None,
            "relay",
        ):
            # the estimates themselves differ
            self._do(
                f"eth_estimateGas {fields} {tag}",
                lambda node: _is_done(node.ask("eth_estimateGas", fields, tag)),
            )

    def _look(self):
        found = self._do(
            "news", partial(views.news, chosen_time=self._time, chosen_seeds=self._seeds)
        )
        self._pool, self._head = found["pool"], found["head"]
        if found["blocks"] and self._base_fee() < 50 * BASE_FEE_MIN:  # ours has a floor
            self._ask("hardhat_setNextBlockBaseFeePerGas", hex(GWEI))

    # --- within

    def _do(self, words, take):
        self.steps.append(Step(words, take, take(self._hardhat)))
        return self.steps[-1].wanted

    def _ask(self, *request):
        self._do(" ".join(map(str, request)), lambda node: answer_view(node.ask(*request)))

    def _pending(self):
        return self._hardhat.get("eth_getBlockByNumber", "pending", False)

    def _base_fee(self):
        return int(self._pending()["baseFeePerGas"], 16)

    def _next_nonce(self, sender):
        nonce = int(self._hardhat.get("eth_getTransactionCount", sender, "latest"), 16)
        waiting = {int(each["nonce"], 16) for each in self._pool if each["from"] == sender}
        while nonce in waiting:
            nonce += 1
        return nonce

    def _everybody(self):
        return [*SIGNERS, *_AUTHORITIES, *self._strangers, *self._contracts, *self._coinbases]

    def _address(self):
        return "0x" + self._random.randbytes(20).hex()

    def _pick(self, *choices):
        return self._random.choice(choices)

    def _chance(self, share):
        return self._random.random() < share


def _drop(chosen, node):
    waiting = node.get("eth_pendingTransactions")
    (found,) = (each for each in waiting if views.transaction_view(each) == chosen)
    return answer_view(node.ask("hardhat_dropTransaction", found["hash"]))


def _drop_mined(node):
    mined = node.get("eth_getBlockByNumber", "latest", False)["transactions"]
    return answer_view(node.ask("hardhat_dropTransaction", (*mined, "0x" + "ab" * 32)[0]))


def _is_done(answer):
    return answer_view(answer) if isinstance(answer, Failure) else "done"


def _padded(number):
    """In whole bytes, as ethers writes it."""
    return "0x" + number.to_bytes(max(1, (number.bit_length() + 7) // 8), "big").hex()


def _quantities(value):
    if isinstance(value, dict):
        return {name: _quantities(each) for name, each in value.items()}
    if isinstance(value, list):
        return [_quantities(each) for each in value]
    return hex(value) if isinstance(value, int) else value
