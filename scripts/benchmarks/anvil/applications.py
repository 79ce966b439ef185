"""Deploys the ordinary dapps, and contracts with heavy calls, on a node that is already running."""

from collections.abc import Sequence
from functools import cache
from typing import Final

from benchmarks.assembler import assemble
from benchmarks.local_cluster import ETHER, Node
from benchmarks.ordinary.dapps import DEPLOYER, PAYMENT_GAS, Dapp
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import FEE_CAP, TIP
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.funding import POLL_S, RECEIPT_TIMEOUT_S, fund
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.workload import Action, CommonFields, Fees, unsigned
from cluster.commands.sending.node_queries import wait_for_receipt
from quarkparsec.codec.quantities import data
from quarkparsec.types import Recipient

SLOTS: Final = 2_000
SLOTS_PER_WRITE: Final = 500

_LOOP: Final = "{} JUMPDEST {} 1 SWAP1 SUB DUP1 3 JUMPI 32 0 RETURN"
"""Repeats a body with a counter on the stack. The count must take two bytes, so that the loop begins at 3."""


class Heavy(Dapp):
    """Three contracts, which ignore their data. Actions 0 and 1 compute for 500,000 gas, and 2 reads full slots."""

    def _deploy(self) -> None:
        programs = (
            _LOOP.format(12_300, "DUP1 DUP1 MUL POP"),
            _LOOP.format(600, "4096 0 SHA3 POP"),
            # A call with ether fills the slots from its amount on.
            f"CALLVALUE 24 JUMPI {SLOTS} JUMPDEST DUP1 SLOAD POP 1 SWAP1 SUB DUP1 7 JUMPI 32 0 RETURN "
            f"JUMPDEST {SLOTS_PER_WRITE} JUMPDEST 1 SWAP1 SUB 1 DUP2 CALLVALUE ADD SSTORE DUP1 28 JUMPI",
        )
        self._contracts = [
            self._create(assemble(f"{len(code)} DUP1 11 0 CODECOPY 0 RETURN") + code, gas=200_000)
            for code in map(assemble, programs)
        ]
        self._wait()
        for first in range(1, SLOTS, SLOTS_PER_WRITE):
            self.set_up[-1].append(Action(self._contracts[2], 12_000_000, first))

    def action(self, user: int) -> Action:
        return Action(self._contracts[user], 0, call=self._random.randbytes(32))


@cache
def users_of(node: Node, count: int) -> list[Recipient]:
    """Give the first `count` numbered users ether, and return them."""
    users = addresses(count)
    send_all(node, [Action(user, PAYMENT_GAS, ETHER // 10) for user in users])
    return users


@cache
def deployed(node: Node, kind: type[Dapp], users: int, *, is_spread: bool = False) -> Dapp:
    """Deploy a dapp for so many users, who are followed by the deployer. Raises Rejected, Unavailable."""
    everybody = [*users_of(node, users), DEPLOYER.recipient]
    dapp = kind(everybody, is_spread=is_spread, first_nonce=_next_nonce(node))
    for stage in filter(None, dapp.set_up):
        send_all(node, stage)
    return dapp


def send_all(node: Node, actions: Sequence[Action]) -> list[str]:
    """Send the deployer's transactions, and return their hashes. Only the last receipt is read, so no cache fills."""
    signed = sign_all(node, actions)
    node.run(RpcClient.all, [("eth_sendRawTransaction", [data(each.raw)]) for each in signed])
    node.run(wait_for_receipt, signed[-1].hash, POLL_S, RECEIPT_TIMEOUT_S)
    return [data(each.hash) for each in signed]


def sign_all(node: Node, actions: Sequence[Action]) -> list[Signed]:
    """Return `actions` as the deployer's next transactions."""
    common, first = _fund_deployer(node), _next_nonce(node)
    return [
        DEPLOYER.sign(unsigned(action, nonce, common))
        for nonce, action in enumerate(actions, first)
    ]


@cache
def _fund_deployer(node: Node) -> CommonFields:
    common = CommonFields(int(node.call("eth_chainId"), 16), Fees(TIP, FEE_CAP))
    node.run(fund, node.payers[0], {DEPLOYER.recipient: 5_000 * ETHER}, common)
    return common


def _next_nonce(node: Node) -> int:
    return int(node.call("eth_getTransactionCount", data(DEPLOYER.recipient), "pending"), 16)
