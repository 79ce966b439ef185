"""On a chain of `new-genesis`, a factory's children live at their homes, for the producer and for every follower."""

import json

import pytest

from cluster.commands.export_genesis import main as export_genesis
from cluster.commands.new_genesis import main as new_genesis
from cluster.commands.operating.change_rules import main as change_rules
from cluster.testing import start_chain
from quarkparsec.chain.creation import create2_address
from quarkparsec.types import home_key
from tests.cluster.commands.backups.restoring import run
from tests.patience import wait_for
from tests.simulation.contracts import words
from tests.simulation.lockstep.children import COUNTER, order
from tests.system.followers.clusters import catch_up, cluster_in, follower_of, pay_at, succeeds
from tests.system.followers.factories import Dapp
from tests.system.processes.operator import Operator
from tests.system.processes.wallet import recipient, rich, spelled
from tests.system.processes.web3_wallets import ALICE

pytestmark = pytest.mark.processes


def switch(producer, flag, is_on):
    assert "a factory's children" in run(change_rules, "--data-dir", producer.data_dir, flag, "-y")
    wait_for(
        lambda: pay_at(producer) or producer.rpc("qp_getRules")["childrenAtHome"] == is_on,
        "the change never holds",
    )


def new_chain(folder):
    path, funded = folder / "chain.json", {ALICE.address, rich().address}
    gifts = [f"--fund={each}=1000" for each in funded]
    run(
        new_genesis,
        "--chain-id=20803",
        "--shards=2",
        "--min-epoch-ms=20",
        *gifts,
        "--output",
        path,
    )
    return "--genesis", str(path)


def check_export(producer, dapp, folder):
    """The export keeps the rule, and a development chain obeys it."""
    path = folder / "export.json"
    run(export_genesis, "--data-dir", producer.data_dir, "--output", path)
    assert json.loads(path.read_text())["children_at_home"] is True
    with start_chain(genesis=path) as chain:
        call = {"to": spelled(dapp.factory), "data": "0x" + order(99, children=4).hex()}
        chain.request("eth_sendTransaction", {"from": ALICE.address, **call})
        for child in (create2_address(dapp.factory, salt, COUNTER) for salt in range(99, 103)):
            assert chain.request("qp_getAddress", spelled(child))["shardKey"] == hex(
                home_key(child)
            )
            assert chain.request("eth_call", {"to": spelled(child)}) == "0x" + words(2).hex()


def test_children_live_at_home_through_a_split_and_changes_of_the_rule(tmp_path):
    flags, alice = new_chain(tmp_path), home_key(recipient(ALICE))
    with (
        cluster_in(tmp_path, "producer", *flags) as producer,
        follower_of(producer, tmp_path) as follower,
    ):
        dapp = Dapp(producer)
        first = dapp.create(8)
        assert {home_key(each) % 4 for each in first} == {0, 1, 2, 3}
        born = [*first, dapp.create_in_bundle()]
        assert dapp.key_of(dapp.factory) == dapp.key_of(dapp.deploy_by_deployer()) == alice
        Operator(producer).reshard(4)
        born += dapp.create(2, with_list=True)
        assert list(map(dapp.call, first)) == [5 + 2, *[2] * 7]
        switch(producer, "--no-children-at-home", False)
        (beside,) = dapp.create()
        switch(producer, "--children-at-home", True)
        born += dapp.create(2)
        assert list(map(dapp.key_of, [*born, beside])) == [*map(home_key, born), alice]
        creator = producer.rpc("ots_getContractCreator", spelled(born[-1]))
        assert creator == {"hash": dapp.hashes[-1], "creator": spelled(dapp.factory).lower()}
        head = hex(catch_up(follower, producer))
        assert dapp.answers_at(follower, head) == dapp.answers_at(producer, head)
        assert "error" not in json.dumps(dapp.answers_at(follower, head))
        succeeds(follower, "audit", "--all")
        follower.stop()
        with follower_of(producer, tmp_path, "--sync", "snap", name="snap") as joined:
            catch_up(joined, producer)
            assert dapp.call(dapp.create(4)[-1]) == 2
            head = hex(catch_up(joined, producer))
            ours, theirs = (dapp.answers_at(it, head, traces=False) for it in (joined, producer))
            assert ours == theirs
        check_export(producer, dapp, tmp_path)
