"""Searches on a chain that executes contracts, whose index is built, and which goes back."""

from cluster.testing import start_chain
from quarkparsec.shard.index import indexer
from tests.patience import wait_for
from tests.runners.assembler import assemble

ROUTER, EMITTER, PAYEE = ("0x" + each * 20 for each in ("a1", "b2", "c3"))
PASSES_ON = assemble("0 0 0 0 CALLVALUE 0 CALLDATALOAD GAS CALL")
LOGS_ITS_CALLER = assemble("CALLER 0 0 LOG1")


def route(chain, to, count):
    sent = {"from": chain.accounts[0].address, "to": ROUTER, "data": "0x" + to[2:].zfill(64)}
    return [chain.request("eth_sendTransaction", sent | {"value": "0x5"}) for _ in range(count)]


def check(chain, to_emitter, to_payee):
    def history(account):
        page = chain.request("ots_searchTransactionsAfter", account, 0, 100)
        assert page["internalCalls"]
        return [each["hash"] for each in reversed(page["txs"])]

    logs = chain.request(
        "eth_getLogs", {"fromBlock": "0x0", "topics": ["0x" + ROUTER[2:].zfill(64)]}
    )
    calls = chain.request("trace_filter", {"fromAddress": [ROUTER], "toAddress": [PAYEE]})
    assert [each["transactionHash"] for each in logs] == history(EMITTER) == to_emitter
    assert [each["transactionHash"] for each in calls] == history(PAYEE) == to_payee
    assert set(history(ROUTER)) == {*to_emitter, *to_payee}


def test_a_router_and_what_it_calls_have_their_histories_before_and_after_a_revert(monkeypatch):
    def wait_for_the_index():
        wait_for(lambda: chain.request("qp_getIndexStatus")["complete"], "nothing is indexed")

    monkeypatch.setattr(indexer, "BATCH_POSTINGS_MIN", 1)
    with start_chain(shards=4) as chain:
        for contract, code in ((ROUTER, PASSES_ON), (EMITTER, LOGS_ITS_CALLER)):
            chain.request("anvil_setCode", contract, "0x" + code.hex())
        to_emitter, to_payee = route(chain, EMITTER, 3), route(chain, PAYEE, 2)
        snapshot = chain.request("evm_snapshot")
        dropped = route(chain, EMITTER, 4)
        wait_for_the_index()
        check(chain, to_emitter + dropped, to_payee)
        chain.request("evm_revert", snapshot)
        to_payee += route(chain, PAYEE, 5)
        check(chain, to_emitter, to_payee)
        wait_for_the_index()
        check(chain, to_emitter, to_payee)
