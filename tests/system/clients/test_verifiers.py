"""The example verifiers in Solidity and JavaScript judge certificates and blocks as the node does."""

import json
import shutil
from contextlib import suppress

import pytest
from eth_abi import encode

from cluster import ROOT
from quarkparsec.chain.rules import RuleChange
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.root.signers.authority import Authority
from tests.chain.members import certificate_vectors as vectors
from tests.patience import wait_for
from tests.simulation.clusters.node import address_of
from tests.simulation.theft.blocks import HONEST, forge_of
from tests.system.clients.differential.nodes import anvil_node
from tests.system.clients.solidity import compiled
from tests.system.clients.toolbox import node_needed
from tests.system.processes.json_rpc import JsonRpc, Refused

pytestmark = [pytest.mark.processes, node_needed]

EXAMPLES = ROOT / "docs/examples"
ADDRESSES = [member.address.lower() for member in vectors.MEMBERS]
ACCEPT = keccak(b"accept(uint256,bytes32,bytes[])")[:4]


def ask_light_client(toolbox, folder, **case):
    shutil.copy(EXAMPLES / "light-client.mjs", toolbox.folder)
    (folder / "case.json").write_text(json.dumps(case))
    return json.loads(toolbox.command("node", "verifiers.mjs", str(folder / "case.json")))


def test_the_light_client_accepts_exactly_the_valid_certificates(toolbox, tmp_path):
    members = [{"address": address} for address in ADDRESSES]
    members[0]["approver"] = vectors.APPROVER.address.lower()
    quorum = {"since": vectors.SINCE, "threshold": vectors.THRESHOLD, "members": members}
    said = ask_light_client(
        toolbox, tmp_path, chain=vectors.CHAIN, quorum=quorum, certificates=vectors.CERTIFICATES
    )
    assert set(said["accepted"]) == vectors.VALID


def test_the_light_client_reads_a_change_that_is_scheduled_for_any_block(toolbox, tmp_path):
    forge = forge_of(True)
    blocks = [
        forge.child(forge.first, upcoming=(RuleChange(number, producer=address_of("heir")),))
        for number in (2, 3, 2**32 + 2, 2**52, 2**53 + 2, 2**64 - 1)
    ]
    said = ask_light_client(toolbox, tmp_path, blocks=[block.encode().hex() for block in blocks])
    assert said["producers"] == [data(block.next_rules.producer) for block in blocks]


@pytest.mark.parametrize(("revision", "limit"), [(5, 2**32), (6, 2**32 + 2 * 1024)])
def test_the_light_client_and_the_node_limit_an_appointments_number_alike(
    toolbox, tmp_path, revision, limit
):
    forge = forge_of(False, revision)
    parent = forge.child(forge.first)
    blocks = [
        forge.child(parent, forge.appointing(parent, "heir", HONEST, number))
        for number in (1, limit - 1, limit, 2**64)
    ]
    members = [{"address": data(member.address)} for member in parent.rules.members]
    said = ask_light_client(
        toolbox,
        tmp_path,
        chain=f"QuarkParsec chain {data(forge.genesis.hash)}",
        quorum={"threshold": parent.rules.threshold, "members": members},
        blocks=[block.encode().hex() for block in blocks],
    )
    assert said["appointments"] == [1, limit - 1, None, None]
    authority = Authority.first(forge.genesis)
    faults = [authority.appointment_fault(block.rules, parent.hash) for block in blocks]
    assert list(map(bool, faults)) == [False, False, True, True]


def deploy(rpc, code, members):
    arguments = vectors.GENESIS_HASH, vectors.SINCE, members, vectors.THRESHOLD
    code += encode(["bytes32", "uint256", "address[]", "uint256"], arguments).hex()
    sent = rpc.request(
        "eth_sendTransaction", {"from": rpc.request("eth_accounts")[0], "data": f"0x{code}"}
    )
    return wait_for(lambda: rpc.request("eth_getTransactionReceipt", sent), "no receipt")[
        "contractAddress"
    ]


def accepted_by(rpc, contract):
    accepted = set()
    for name, certificate in vectors.CERTIFICATES.items():
        arguments = (
            vectors.NUMBER,
            vectors.BLOCK_HASH,
            [*map(parse_data, certificate["signatures"])],
        )
        call = ACCEPT + encode(["uint256", "bytes32", "bytes[]"], arguments)
        with suppress(Refused):
            rpc.request("eth_call", {"to": contract, "data": data(call)}, "latest")
            accepted.add(name)
    return accepted


def test_the_contract_accepts_exactly_the_valid_certificates(toolbox):
    code = compiled(toolbox, EXAMPLES / "Certificates.sol")["Certificates"]["bytecode"]["object"]
    with anvil_node(toolbox) as url:
        rpc = JsonRpc(url)
        assert accepted_by(rpc, deploy(rpc, code, ADDRESSES)) == vectors.VALID
        # ecrecover gives the zero address for rubbish, and a deployer may list that by mistake.
        with_zero = deploy(rpc, code, [data(bytes(20)), *ADDRESSES[1:]])
        assert accepted_by(rpc, with_zero) == {"members (1, 2)", "members (2, 1)"}
