"""The methods and block tags of a chain with members. tests/system/followers has them with real clusters."""

from base64 import b64decode

import pytest

from quarkparsec.chain.members.attestations import Certificate, Statement
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.root.members.landmarks import LandmarkStatement
from quarkparsec.wire import members as wire
from quarkparsec.wire.network import NetworkStatus, ReadCertifiedLandmarks
from quarkparsec.wire.queries import Encoded
from tests.simulation.clusters.consortium import members_named
from tests.simulation.clusters.node import address_of, key_of


@pytest.fixture
def certificate(stub):
    """The only member has certified block 1, and the head is block 2."""
    network, statement = stub.network, Statement(0, 1, stub.roots[1].hash)
    found = Certificate(statement, (sign_text(statement.text(network.genesis.hash), key_of("a")),))
    network.status = NetworkStatus(
        certification=wire.Certification(1, 1, (), "", (found.encode(),), 0)
    )
    stub.first_rules = stub.first_rules._replace(members=members_named("a"), threshold=1)
    network.answers = {
        wire.ReadCertificate: Encoded(found.encode()),
        wire.ReadQuorumChanges: wire.QuorumChanges(
            [(b"boundary", found.encode()), (b"appointment", b"")]
        ),
        wire.ShareAttestations: wire.Attestations(1, []),
        wire.ShareLandmarkSignatures: wire.Attestations(1, [b"\7"]),
        ReadCertifiedLandmarks: Encoded(b"page"),
    }
    return found


def test_without_members_nothing_is_certified_and_the_last_block_is_finalized(stub_door):
    assert (stub_door.request("qp_getCertificate"), stub_door.request("qp_getMemberChanges")) == (
        None,
        [],
    )
    assert stub_door.request("eth_getBlockByNumber", "finalized", False)["number"] == "0x2"


@pytest.mark.parametrize("tag", ["safe", "finalized"])
@pytest.mark.usefixtures("certificate")
def test_the_tags_name_the_certified_block(stub_door, stub, tag):
    assert stub_door.request("eth_getBlockByNumber", tag, False)["number"] == "0x1"
    assert b64decode(stub_door.request("qp_getRootBlock", tag)) == stub.roots[1].encode()
    by_tag, by_number = ({"fromBlock": "0x0", "toBlock": last} for last in (tag, "0x1"))
    assert stub_door.request("eth_getLogs", by_tag) == stub_door.request("eth_getLogs", by_number)


def test_a_certificate_has_its_message_and_its_signers(stub_door, stub, certificate):
    view = stub_door.request("qp_getCertificate")
    assert view == {
        "number": "0x1",
        "hash": f"0x{stub.roots[1].hash.hex()}",
        "membersSince": "0x0",
        "message": f"QuarkParsec chain 0x{'11' * 32}, members of block 0: checked block 1, {view['hash']}",
        "signers": [f"0x{address_of('a').hex()}"],
        "signatures": [f"0x{certificate.signatures[0].hex()}"],
    }
    assert stub_door.request("qp_getCertificate", "0x3") is None
    assert [change["certificate"] for change in stub_door.request("qp_getMemberChanges")] == [
        view,
        None,
    ]


def test_the_master_is_asked_only_to_count_attestations(stub_door, stub, certificate):
    shown = [f"0x{certificate.encode().hex()}"]
    assert stub_door.request("qp_exchangeAttestations", 0) == {
        "after": "0x1",
        "attestations": shown,
    }
    assert stub.network.asked == []
    stub_door.request("qp_exchangeAttestations", 0, shown)
    assert stub.network.asked == [
        wire.ShareAttestations(0, [(certificate.encode(), address_of("a"))])
    ]


@pytest.mark.usefixtures("certificate")
def test_the_master_gets_signatures_of_landmarks_with_their_signers_and_gives_pages(
    stub_door, stub
):
    statement = LandmarkStatement(0, 1, bytes(32))
    signature = sign_text(statement.text(stub.network.genesis.hash), key_of("a"))
    shown = Certificate(statement, (signature,)).encode()
    assert stub_door.request("qp_exchangeLandmarkSignatures", [f"0x{shown.hex()}"]) == {
        "wanted": "0x1",
        "signatures": ["0x07"],
    }
    assert b64decode(stub_door.request("qp_getCertifiedLandmarks", 2, 1, True)) == b"page"
    assert stub.network.asked == [
        wire.ShareLandmarkSignatures([(shown, address_of("a"))]),
        ReadCertifiedLandmarks(2, 1, True),
    ]
