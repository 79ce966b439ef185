"""A refusal keeps its class from the master to a command, whatever its text is. Release 0.11.0 has only texts."""

from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import orjson
import pytest

from cluster.access import refusals
from cluster.access.rpc_client import _outcome
from cluster.commands.members import add_key
from cluster.commands.operating import change_rules
from cluster.commands.producer import handover
from cluster.network.attesting import Attesting
from quarkparsec import errors
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.rules import ChainRules, RuleChange, with_change
from quarkparsec.errors import NAMED_REFUSALS, QuarkparsecError, Rejected, Unavailable
from quarkparsec.jsonrpc.arguments.argument import Argument, read_arguments
from quarkparsec.jsonrpc.arguments.rule_change import parse_rule_change
from quarkparsec.jsonrpc.protocol import encode_error
from quarkparsec.jsonrpc.rpc_error import INVALID_PARAMS, SERVER_ERROR, UNAVAILABLE, as_rpc_error
from quarkparsec.root.members.attester import Attester
from quarkparsec.root.signers.role import Role
from quarkparsec.wire.envelope import raise_failure, to_failure

ADDRESS = bytes(range(20))
CANCUN = ChainRules(1, "cancun", 30 * 10**6, 30 * 10**6, bytes(20))
SIGNATURE = (1).to_bytes(32) * 2 + b"\x1b"
"""Some key has made it for every text."""


def begin_on_a_follower(trouble=""):
    status = SimpleNamespace(follows=True, is_syncing=True, trouble=trouble)
    Attesting.begin(Mock(**{"_machine.importer.held": None}), ADDRESS, status)


def appoint_behind_a_source():
    head, source = SimpleNamespace(number=5), Mock(head=5, hops=2)
    role = Mock(_witnessed=0, **{"tenures.ahead": False, "_importer.tip.return_value": head})
    Role.check_loses_nothing(role, head, [source])


REFUSED = [
    ("KeyMissing", lambda: Attester.begin(Mock(keys={}), ADDRESS, 0, None)),
    ("KeyMissing", lambda: Role.check_has_key(Mock(keys={}), ADDRESS)),
    ("CatchingUp", begin_on_a_follower),
    ("UnknownSigner", lambda: Quorum((), 1).verify_attestations("a text", [SIGNATURE])),
    ("ProducerReachable", appoint_behind_a_source),
    ("TransactionGasOutOfRange", lambda: with_change(CANCUN, [], RuleChange(5, gas_limit=10**6))),
    ("TransactionGasOutOfRange", lambda: with_change(CANCUN, [], RuleChange(5, "osaka"))),
    ("UnknownField", lambda: read_arguments([Argument("change", parse_rule_change)], [{"a": 1}])),
    (None, lambda: with_change(CANCUN, [], RuleChange(5, gas_limit=10**9))),
    (None, lambda: begin_on_a_follower("this cluster lacks the key of the producer")),
]


def raised(action):
    with pytest.raises(QuarkparsecError) as caught:
        action()
    return caught.value


def answered(action):
    """Return the error in the gateway's answer. Only an argument is refused by the gateway itself."""
    error = raised(action)
    if isinstance(error, Rejected):
        failure = to_failure(error)
        assert failure.kind == "Rejected", "all that 0.11.0 reads"
        error = raised(lambda: raise_failure(failure))
    return orjson.loads(encode_error(0, as_rpc_error(error)))["error"]


def received(error):
    return _outcome({"error": error}, "http://127.0.0.1")


def test_each_name_has_a_case():
    assert {reason for reason, _ in REFUSED} == {None, *NAMED_REFUSALS}


@pytest.mark.parametrize(("reason", "action"), REFUSED)
def test_a_refusal_is_recognised_without_its_text(reason, action):
    error = answered(action)
    assert error["code"] == (INVALID_PARAMS if reason == "UnknownField" else SERVER_ERROR)
    assert error.get("data") == (reason and {"reason": reason})
    assert type(received(error | {"message": "no"})) is NAMED_REFUSALS.get(reason, Rejected)


@pytest.mark.parametrize(("reason", "action"), REFUSED)
def test_a_refusal_of_the_last_release_is_recognised_by_its_text(reason, action):
    error = answered(action) | {"data": None}
    refusal = received(error)
    assert type(refusal) is NAMED_REFUSALS.get(reason, Rejected)
    assert str(refusal) == error["message"]


@pytest.mark.parametrize("data", ["0x", [], {}, {"reason": []}, {"reason": "OfALaterRelease"}])
def test_other_data_makes_a_plain_refusal(data):
    assert type(received({"code": SERVER_ERROR, "message": "no", "data": data})) is Rejected


def test_a_reason_counts_before_a_text():
    assert refusals.refusal_kind("it is catching up", {"reason": "OfALaterRelease"}) is Rejected


def test_a_temporary_error_stays_one_whatever_its_text():
    error = {"code": UNAVAILABLE, "message": "shard 2 is catching up"}
    assert type(received(error)) is Unavailable


def preview(**limits):
    change = {"gasLimit": 10**6, "transactionGasLimit": None} | limits
    return lambda: change_rules._preview(None, change, None)


def start_attesting():
    add_key._start_attesting(None, ADDRESS, None, Mock())


@pytest.mark.parametrize(
    ("kind", "command", "words"),
    [
        (errors.KeyMissing, start_attesting, "this host has the key now"),
        (errors.UnknownSigner, lambda: handover._dry_run_handover(None, ()), "same --at-block"),
        (errors.UnknownSigner, lambda: handover._call_appoint(None), "--appoint alone"),
        (errors.TransactionGasOutOfRange, preview(), "lower that too"),
        (errors.TransactionGasOutOfRange, preview(gasLimit=1), "--gas-limit must be at least"),
        (errors.TransactionGasOutOfRange, preview(transactionGasLimit=1), "^no$"),
        (errors.UnknownField, preview(), "the gateway is older"),
    ],
)
def test_a_command_explains_a_refusal_by_its_class(kind, command, words, monkeypatch):
    for module in (add_key, change_rules, handover):
        monkeypatch.setattr(module, "ask_admin", Mock(side_effect=[kind("no"), Rejected("no")]))
    for due in (words, "^no$"):
        with pytest.raises(Rejected, match=due):
            command()


@pytest.mark.parametrize(("kind", "waits"), [(errors.ProducerReachable, True), (Rejected, False)])
def test_an_appointment_waits_only_for_a_route_to_expire(kind, waits, monkeypatch):
    monkeypatch.setattr(handover, "ask_admin", Mock(side_effect=[kind("no"), "appointed"]))
    monkeypatch.setattr(handover, "_POLL_S", 0)
    with nullcontext() if waits else pytest.raises(Rejected):
        assert handover._call_appoint(None) == "appointed"
