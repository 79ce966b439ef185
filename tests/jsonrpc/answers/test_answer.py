"""One declaration gives an answer's JSON, its schema and its reader."""

import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus, LastMoves, LeavingSlave, ShardMove
from quarkparsec.jsonrpc.answers.cluster import Host, StarvingTransaction
from quarkparsec.jsonrpc.methods.admin import ADMIN_METHODS
from quarkparsec.jsonrpc.schemas.notation import HASH, QUANTITY, TEXT, list_of, or_null, record
from tests.jsonrpc.answers.samples import whole
from tests.jsonrpc.door import Door
from tests.jsonrpc.operated_cluster import OperatedCluster


def test_numbers_are_quantities_and_an_unset_field_is_absent():
    move = ShardMove(1, "a", "b", "done", 16, 2**70, 255, 0)
    moves = LastMoves([move], LeavingSlave("a", "failed", "no room"))
    numbers = {"rows": "0x10", "bytes": hex(2**70), "totalBytes": "0xff", "milliseconds": "0x0"}
    assert moves.view() == {
        "moves": [{"shardId": "0x1", "from": "a", "to": "b", "stage": "done", **numbers}],
        "leaving": {"slave": "a", "stage": "failed", "error": "no room"},
    }
    assert LastMoves.read(moves.view()) == moves
    assert LastMoves([], None).view() == {"moves": [], "leaving": None}


def test_the_schema_follows_the_fields():
    assert Host.schema() == record({"slaves": list_of(TEXT), "zone": or_null(TEXT)})
    assert StarvingTransaction.schema() == record({"transactionHash": HASH, "seconds": QUANTITY})


def test_a_gateways_status_is_read_without_loss_and_later_fields_are_ignored():
    view = Door(OperatedCluster(), methods=ADMIN_METHODS).request("admin_status")
    assert AdminStatus.read(view | {"later": "0x1"}).view() == view


def test_the_status_of_release_0_10_is_read():
    view = whole(AdminStatus, {"processes": [{}], "autopilot": {"on": True}})
    (process,) = view["processes"]
    assert not {"spreading", "backup"} & view.keys()
    assert not {"hostAnswers", "expiringIssuer", "fault", "logFault"} & process.keys()
    assert not {"copyMegabytesPerSecond", "leaving"} & view["autopilot"].keys()
    status = AdminStatus.read(view)
    assert (status.spreading, status.processes[0].fault, status.autopilot.leaving) == (
        None,
        None,
        [],
    )


@pytest.mark.parametrize(
    "view", [None, {"seconds": "0x1"}, {"transactionHash": "", "seconds": "soon"}]
)
def test_another_form_is_refused(view):
    with pytest.raises(Unavailable, match=r"release 0\.11\.0 or later"):
        StarvingTransaction.read(view)
