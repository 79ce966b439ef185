"""The node and `verify` accept exactly the valid certificates of the shared vectors."""

from contextlib import suppress

import msgspec
import pytest

from cluster.network.proving import _Certificate
from quarkparsec.chain.members.attestations import Certificate, Statement
from quarkparsec.chain.members.quorum import ChainMember, Quorum
from quarkparsec.codec.quantities import parse_data
from quarkparsec.errors import InvalidInput
from tests.chain.members import certificate_vectors as vectors


def unparsed(answer):
    statement = Statement(vectors.SINCE, vectors.NUMBER, vectors.BLOCK_HASH)
    return Certificate(statement, tuple(map(parse_data, answer["signatures"])))


def from_json_rpc(answer):
    return msgspec.convert(answer, _Certificate).read()


@pytest.mark.parametrize("read", [unparsed, from_json_rpc])
def test_exactly_the_valid_certificates_are_accepted(read):
    members = [
        ChainMember(parse_data(account.address), label)
        for account, label in zip(vectors.MEMBERS, "abc", strict=True)
    ]
    members[0] = members[0]._replace(approver=parse_data(vectors.APPROVER.address))
    quorum, accepted = Quorum(tuple(sorted(members)), vectors.THRESHOLD, vectors.SINCE), set()
    for name, answer in vectors.CERTIFICATES.items():
        with suppress(InvalidInput):
            read(answer).check(vectors.GENESIS_HASH, quorum)
            accepted.add(name)
    assert accepted == vectors.VALID
