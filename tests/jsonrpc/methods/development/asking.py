"""Short ways to ask a development chain."""

import pytest

from cluster.testing import RequestFailed

FIRST = "0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266"
SECOND = "0x70997970c51812dc3a010c7d01b50e0d17dc79c8"
STRANGERS = [f"0x{shard:040x}" for shard in range(0x20, 0x24)]
"""One in each shard."""

GWEI = 10**9


def send(chain, **fields):
    """The receipt of a transaction. It is there as soon as the transaction is sent."""
    sent = chain.request("eth_sendTransaction", {"gas": "0x493e0", **fields})
    receipt = chain.request("eth_getTransactionReceipt", sent)
    assert receipt["status"] == "0x1"
    return receipt


def block(chain, which="latest"):
    return chain.request("eth_getBlockByNumber", which, False)


def height(chain):
    return int(chain.request("eth_blockNumber"), 16)


def time_of(chain, which="latest"):
    return int(block(chain, which)["timestamp"], 16)


def balance(chain, who, which="latest"):
    return int(chain.request("eth_getBalance", who, which), 16)


def returned(chain, contract):
    """The number that a contract returns."""
    return int(chain.request("eth_call", {"to": contract}, "latest"), 16)


def refusal(chain, method, *params):
    """The error of a request that must fail."""
    with pytest.raises(RequestFailed) as caught:
        chain.request(method, *params)
    return caught.value
