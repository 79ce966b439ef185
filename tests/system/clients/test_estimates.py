"""Generated contracts, balances and prices: each transaction is sent with its estimate, here and to anvil.

QUARKPARSEC_ESTIMATE_SEEDS runs that many seeds instead of 60.
"""

from contextlib import closing
from random import Random

import pytest

from cluster.testing import start_chain
from quarkparsec.runners.evm import estimate
from tests.patience import wait_for
from tests.runners.assembler import assemble
from tests.settings import amount
from tests.system.clients.differential.nodes import Node, anvil_node
from tests.system.clients.differential.views import SIGNERS
from tests.system.clients.toolbox import node_needed

pytestmark = [pytest.mark.processes, node_needed]

SEEDS = amount("ESTIMATE_SEEDS", 60)
SENDER = next(iter(SIGNERS))
PLENTY = 5_000_000
SLOTS = 4
"""Words that are compared. The word after them takes what depends on the exact gas."""


class Case:
    """Contracts on random shards, each of which calls the next. The first may be the sender's delegate."""

    def __init__(self, seed):
        self._random = random = Random(seed)
        self.payee, *contracts = (
            "0x" + random.randbytes(20).hex() for _ in range(random.randint(2, 6))
        )
        self.price = random.randrange(2 * 10**9, 10**11)
        self.payment = self.price * random.choice([10**5, 7 * 10**6, 10**9])
        self.margin = random.choice([1, 1.01, 1.5, 30, 10**4])
        """How many times the sender can buy the gas that it needs, beside the payment."""
        self.way = random.choice(["free", "priced", "priced", "filled"])
        self.codes = {}
        for contract, callee in zip(contracts, [*contracts[1:], None], strict=True):
            steps = [self._work() for _ in range(random.randint(1, 4))]
            steps += [self._call(callee, 0)] if callee else []
            steps += [self._call(self.payee, self.payment)] if contract == contracts[0] else []
            steps += [self._chance()] if random.random() < 0.3 else []
            random.shuffle(steps)
            self.codes[contract] = "0x" + assemble(" ".join(steps)).hex()
        self.call = {
            "from": SENDER,
            "to": contracts[0],
            "value": hex(self.payment),
            "data": "0x01",
        }
        if random.random() < 0.6:
            self.codes[SENDER] = "0xef0100" + contracts[0][2:]
            self.call |= {"to": SENDER, "value": "0x0"}

    def _work(self):
        slot, number = self._random.randrange(SLOTS), self._random.randint(1, 200_000)
        write = f"{number} {slot} SSTORE"
        if_gas_is_left = (
            f"{number} GAS LT PC {len(assemble(write)) + 5} ADD JUMPI {write} JUMPDEST"
        )
        others = [f"0 {slot} SSTORE", f"{number} 0 0 LOG1", f"{number} MLOAD", if_gas_is_left]
        return self._random.choice([write, write, *others])

    def _call(self, to, value):
        gas = self._random.choice(["GAS", "GAS", "GAS", "4 GAS DIV 3 MUL"])
        ending = self._random.choice(["POP", "0 0 LOG1", "ISZERO 9999 JUMPI"])
        return f"0 0 0 0 {value} {to} {gas} CALL {ending}"

    def _chance(self):
        die = f"GAS 0 MSTORE {self._random.choice([2, 6, 100])} 32 0 SHA3 MOD"
        return f"{self._random.choice([die, die, 'GAS', 'ORIGIN BALANCE'])} 1 ADD {SLOTS} SSTORE"

    def fund(self, node, gas):
        node.get("anvil_setBalance", SENDER, hex(self.payment + int(gas) * self.price))

    def estimate(self, node):
        if self.way == "filled":
            return int(node.get("eth_fillTransaction", self.call)["tx"]["gas"], 16)
        fees = {"gasPrice": hex(self.price)} if self.way == "priced" else {}
        return int(node.get("eth_estimateGas", self.call | fees), 16)

    def effects(self, node, gas):
        """Send the transaction, read what it has done, and take it back."""
        snapshot = node.get("evm_snapshot")
        fields = self.call | {"gas": hex(gas), "gasPrice": hex(self.price)}
        sent = node.get("eth_sendTransaction", fields)
        node.get("evm_mine")
        receipt = wait_for(lambda: node.get("eth_getTransactionReceipt", sent), "no receipt")
        reads = [
            ("eth_getStorageAt", address, hex(slot), "latest")
            for address in self.codes
            for slot in range(SLOTS)
        ]
        state = node.ask_all([("eth_getBalance", self.payee, "latest"), *reads])
        node.get("evm_revert", snapshot)
        logs = [(log["address"], log["topics"]) for log in receipt["logs"]]
        return receipt["status"], logs, state, receipt["gasUsed"]


@pytest.fixture(scope="module")
def nodes(toolbox):
    with (
        start_chain(shards=4) as chain,
        anvil_node(toolbox) as url,
        closing(Node(chain.url)) as ours,
        closing(Node(url)) as anvil,
    ):
        for node in (ours, anvil):
            node.get("evm_setAutomine", False)
        yield ours, anvil


def compare(nodes, seed):
    (ours, anvil), case = nodes, Case(seed)
    for node in nodes:
        for address, code in ({SENDER: "0x"} | case.codes).items():
            node.get("anvil_setCode", address, code)
        case.fund(node, PLENTY)
    expected = case.effects(anvil, PLENTY)
    assert expected[0] == "0x1"
    # anvil's estimate only promises success. Raise it until the transaction does all its work there.
    needed = int(anvil.get("eth_estimateGas", case.call), 16)
    while case.effects(anvil, needed) != expected:
        needed += needed // 16
    # Without a price, an estimate can't know that the sender is unable to buy the tolerance.
    most = needed / (1 - estimate.TOLERANCE)
    case.fund(ours, case.margin * (needed if case.way == "priced" else most))
    gas = case.estimate(ours)
    assert gas <= most, "the estimate is too high"
    assert case.effects(ours, gas)[:3] == expected[:3], "effects are lost"


@pytest.mark.parametrize("seed", range(SEEDS))
def test_an_estimate_has_the_effects_of_plenty_and_is_no_higher_than_anvil_needs(nodes, seed):
    compare(nodes, seed)


@pytest.mark.parametrize(
    ("name", "bug", "symptom"),
    [("SAMPLES_MAX", 0, "too high"), ("is_like", lambda *_: True, "effects are lost")],
    ids=["chance counts as work", "any success counts"],
)
def test_the_comparison_finds_a_planted_bug(nodes, monkeypatch, name, bug, symptom):
    monkeypatch.setattr(estimate, name, bug)
    with pytest.raises(AssertionError, match=symptom):  # noqa: PT012 - any seed may find the bug
        for seed in range(60):
            compare(nodes, seed)
