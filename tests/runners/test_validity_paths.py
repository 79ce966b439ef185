"""Every path that applies a transaction asks `validity.check`, and has no rule of its own."""

import ast
import inspect
from typing import NamedTuple

import pytest

from quarkparsec.chain.permissions import USUAL_PERMISSIONS
from quarkparsec.chain.transaction import SET_CODE
from quarkparsec.errors import Rejected
from quarkparsec.runners import batch, dispatch, validity
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.patterns import word_runner
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.word_table import WordTable
from tests.runners.assembler import assemble
from tests.runners.evm.engines import native
from tests.runners.scene import BASE_FEE, ETHER, KEY, SENDER, Scene, recipient

CONTRACT, POOR, OTHER_CONTRACT = recipient(1), recipient(2), recipient(3)
GAS, FEE_CAP, GAS_LEFT = 50_000, 100, 100_000


def scene_with(**options):
    scene = Scene(**options)
    scene.state.put(SENDER, ETHER, nonce=5)
    scene.state.put(POOR, GAS * FEE_CAP, nonce=5)
    scene.contract(CONTRACT, assemble("STOP"))
    scene.state.put(OTHER_CONTRACT, ETHER, nonce=5, code=assemble("STOP"))
    return scene


def alone(scene, call):
    return isinstance(dispatch.execute(scene.working, call, KEY, scene.block, GAS_LEFT), Done)


def under_a_ticket(scene, call):
    outcome = dispatch.execute_ticketed(scene.working, call, KEY, scene.block, GAS_LEFT, ())
    return isinstance(outcome, Done)


def in_a_batch(scene, call):
    batches = batch.Batches(scene.working, scene.block)
    batches.begin(GAS_LEFT)
    return batches.add(call, KEY, is_call=None) and len(batches.run()) == 1


def runner_of(scene, call):
    table = WordTable(scene.working.shard, StaleCopies(), {})
    table.word(call.sender)
    return word_runner.WordRunner(table, scene.block)


def on_words(scene, call):
    return runner_of(scene, call).run(call).done is not None


def ahead_on_words(scene, call):
    return len(runner_of(scene, call).run_ahead([call])) == 1


PATHS = alone, under_a_ticket, in_a_batch, on_words, ahead_on_words
MODULES = dispatch, batch, word_runner


class Rule(NamedTuple):
    """The fields of a call that breaks a rule, and of one that just keeps it."""

    words: str
    invalid: dict
    valid: dict
    scene: dict = {}  # noqa: RUF012
    left_to_caller: tuple = ()
    """The paths whose caller applies the rule: a leg of sums counts its gas, and checks a run's sender later."""
    not_ordinary: tuple = ()
    """The paths that leave such a call to another one, without a check."""


def permitting(**lists):
    return {"permissions": USUAL_PERMISSIONS._replace(**lists)}


ONE_BYTE, AHEAD = {"data": b"\1"}, (ahead_on_words,)
RULES = [
    Rule("nonce too low", {"nonce": 4}, {}, left_to_caller=AHEAD),
    Rule("nonce too high", {"nonce": 6}, {}, left_to_caller=AHEAD),
    Rule("sender not an eoa", {"sender": OTHER_CONTRACT}, {}, not_ordinary=(in_a_batch, *AHEAD)),
    Rule("max fee per gas less", {"max_fee_per_gas": BASE_FEE - 1}, {"max_fee_per_gas": BASE_FEE}),
    Rule(
        "insufficient funds",
        {"sender": POOR, "gas_limit": GAS + 1},
        {"sender": POOR},
        left_to_caller=AHEAD,
    ),
    Rule(
        "gas limit reached",
        {"gas_limit": GAS_LEFT + 1},
        {"gas_limit": GAS_LEFT},
        left_to_caller=(on_words, *AHEAD),
    ),
    Rule("transaction type not supported", {"type": SET_CODE}, {}, {"fork": "cancun"}),
    Rule("this chain denies", {"sender": POOR}, {}, permitting(denied_senders=frozenset([POOR]))),
    Rule("this chain allows", {"sender": POOR}, {}, permitting(senders=frozenset([SENDER]))),
    Rule("intrinsic gas too low", {"gas_limit": 20_999}, {"gas_limit": 21_000}),
    Rule("floor data gas", ONE_BYTE | {"gas_limit": 21_039}, ONE_BYTE | {"gas_limit": 21_040}),
    Rule(
        "has no role",
        {},
        {"sender": POOR},
        permitting(sender_roles=True, senders=frozenset([POOR])),
        not_ordinary=(in_a_batch, *AHEAD),
    ),
]


@pytest.fixture
def attempt(monkeypatch):
    """A function that returns whether a path applies a call, and what the shared check has refused meanwhile."""
    refusals, check = [], validity.check

    def recording(*arguments):
        try:
            return check(*arguments)
        except Rejected as refusal:
            refusals.append((type(refusal), str(refusal)))
            raise

    def attempt(path, fields, options):
        scene = scene_with(**options)
        refusals.clear()
        usual = {"nonce": 5, "gas_limit": GAS, "max_fee_per_gas": FEE_CAP}
        if path is in_a_batch and not batch.Batches(scene.working, scene.block).are_possible:
            return False, []
        with native():
            return path(scene, scene.transaction(CONTRACT, **usual | fields)), [*refusals]

    for module in MODULES:
        assert module.check is check
        monkeypatch.setattr(module, "check", recording)
    return attempt


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.words)
def test_an_invalid_call_is_refused_alike_on_all_paths(rule, attempt):
    _, [(kind, text)] = attempt(alone, rule.invalid, rule.scene)
    assert rule.words in text
    for path in set(PATHS) - set(rule.left_to_caller):
        due = [] if path in rule.not_ordinary else [(kind, text)]
        assert attempt(path, rule.invalid, rule.scene) == (False, due), path


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.words)
def test_a_call_that_is_just_valid_is_applied_on_all_paths(rule, attempt):
    for path in set(PATHS) - set(rule.not_ordinary):
        assert attempt(path, rule.valid, rule.scene) == (True, []), path


@pytest.mark.parametrize("path", PATHS)
def test_a_new_rule_of_the_check_holds_on_every_path(path, attempt, monkeypatch):
    def refuse(*_):
        raise Rejected("a new rule")

    monkeypatch.setattr(validity, "gas_terms", refuse)
    assert attempt(path, {}, {}) == (False, [(Rejected, "a new rule")])


@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__)
def test_no_path_has_a_rule_of_its_own(module):
    """A rule needs a refusal, a part of the check, or a comparison of what the check compares."""
    tree = ast.parse(inspect.getsource(module))
    tree.body = [node for node in tree.body if getattr(node, "name", "") != "_not_run"]
    nodes = [*ast.walk(tree)]
    assert not [node for node in nodes if isinstance(node, ast.Raise)]
    called = {ast.unparse(node.func).split(".")[-1] for node in nodes if type(node) is ast.Call}
    assert {name for name in called if "check" in name} == {"check"}
    assert not called & {"Failed", "gas_terms", "may_send"}
    comparisons = [node for node in nodes if isinstance(node, ast.Compare)]
    compared = {getattr(part, "attr", "") for node in comparisons for part in ast.walk(node)}
    assert not compared & {"nonce", "balance", "base_fee", "max_fee_per_gas", "type", "data"}
