"""Every transaction can be traced, and its prestate is all that one plain EVM needs to repeat it."""

from itertools import permutations
from unittest.mock import patch

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from quarkparsec.runners.evm import interpreter
from quarkparsec.shard.calls import referred_accounts
from quarkparsec.shard.calls.tracers.prestate import Prestate
from quarkparsec.shard.calls.tracers.table import TRACERS
from quarkparsec.state.account import Spread
from quarkparsec.wire.traces import REPLAY_PARTS, TraceOptions
from tests.plants import Symptom, expect
from tests.reshard import programs
from tests.reshard.scenery import AUTHORITIES, CONTRACTS, DELEGATED, KEYS, RICH, VAULT, entries
from tests.reshard.signing import Intent
from tests.runners.assembler import assemble
from tests.settings import amount
from tests.shard.calls.traced_chain import DIFFERENCE, PRESTATE, TracedChain
from tests.shard.programs import calling, word_of
from tests.shard.rounds import COINBASE
from tests.simulation.contracts import labelled

ROUNDS = amount("TRACED_CHAINS", 40, quick=4)
SPREADABLE = (*CONTRACTS, VAULT, *RICH)
CALLS = TraceOptions("callTracer", with_log=True)
STOP = assemble("STOP")

PURSE = labelled("0 SLOAD POP 1 CALLDATASIZE GT @back JUMPI STOP :back 0 0 0 0 5 CALLER GAS CALL")
"""Pays 5 wei to a caller with two bytes of data."""


def chain_with(codes, vault=STOP, spread=(), count=4, shift=0, coinbase=COINBASE, at_home=False):
    genesis = entries(dict.fromkeys(CONTRACTS, STOP) | codes, vault, has_abroad=False, shift=shift)
    genesis |= {
        address: entry._replace(spread=Spread.STORAGE if entry.code else Spread.CREATIONS)
        for address, entry in genesis.items()
        if address.recipient in spread
    }
    return TracedChain(count, genesis, coinbase, at_home)


def chains(codes, coinbases=(COINBASE,)):
    """A chain of a few random blocks. A split may follow each."""

    def build(case):
        blocks, *terms = case
        chain = chain_with(*terms)
        for intents, splits in blocks:
            chain.send(intents)
            if splits and chain.shards.count < 8:
                chain.shards.split()
        return chain

    intents = st.lists(programs.intents(has_abroad=False), min_size=4, max_size=12)
    return st.tuples(
        st.lists(
            st.tuples(intents, st.sampled_from([False, False, True])), min_size=2, max_size=3
        ),
        codes,
        programs.programs(),
        st.sets(st.sampled_from(SPREADABLE)) | st.just(set(SPREADABLE)),
        st.sampled_from([4, 2, 1]),
        st.integers(0, len(KEYS) - 1),
        st.sampled_from(coinbases),
        st.booleans(),
    ).map(lambda case: lambda: build(case))


random_chains = settings(
    max_examples=ROUNDS, suppress_health_check=list(HealthCheck), phases=[Phase.generate]
)
"""Shrinking a whole chain would take minutes."""


@pytest.mark.slow
@random_chains
@given(chains(programs.codes()))
def test_every_tracer_answers_for_random_programs_and_alike_in_both_interpreters(build):
    chain = build()
    for number in chain.shard_counts:
        hashes = {each.transaction.hash for each in chain.listed(number)}
        for name in TRACERS:
            options = TraceOptions(name, parts=frozenset(REPLAY_PARTS), limit=200)
            assert chain.traces(number, options).keys() == hashes
        for options in (CALLS, PRESTATE):
            native = chain.traces(number, options)
            with patch.object(TRACERS[options.tracer], "sees_steps", True):
                assert native == chain.traces(number, options)


@pytest.mark.slow
@random_chains
@given(chains(st.fixed_dictionaries({each: programs.programs(each) for each in CONTRACTS})))
def test_the_prestate_of_random_programs_gives_their_receipt_and_the_state_of_diff_mode(build):
    build().check_prestates()


@pytest.mark.slow
@settings(random_chains, max_examples=ROUNDS // 2)
@given(
    chains(
        st.fixed_dictionaries({each: programs.programs(each) for each in CONTRACTS}),
        (*RICH, COINBASE),
    )
)
def test_the_differences_of_random_blocks_add_up_to_the_balance_of_the_coinbase(build):
    build().check_coinbase()


@pytest.mark.slow
@pytest.mark.parametrize("coinbase", RICH, ids=bytes.hex)
def test_a_coinbase_that_pays_and_is_paid_in_a_block_is_shown_in_order(coinbase):
    chain = chain_with({CONTRACTS[0]: calling(CONTRACTS[2])}, coinbase=coinbase)
    payments = [Intent(payer, payee, 1_000) for payer in RICH for payee in RICH]
    chain.send([*(Intent(each, CONTRACTS[0]) for each in RICH), *payments])
    chain.check_coinbase()


def only_trace(chain, options):
    (trace,) = chain.traces(chain.shards.epoch, options).values()
    return trace


def name_of(recipient):
    return f"0x{recipient.hex()}"


def test_a_look_at_the_balance_of_a_contract_in_another_shard_can_be_traced():
    near, far, code = CONTRACTS[0], CONTRACTS[2], assemble("7 POP")
    chain = chain_with({near: assemble(f"{word_of(far)} BALANCE"), far: code})
    chain.send([Intent(RICH[0], near)])
    assert "error" not in only_trace(chain, TraceOptions("callTracer"))
    assert only_trace(chain, PRESTATE)[name_of(far)]["code"] == name_of(code)


@pytest.mark.parametrize("options", [CALLS, PRESTATE], ids=lambda each: each.tracer)
def test_a_call_that_only_computes_is_traced_in_machine_code(options, monkeypatch):
    chain = chain_with(
        {CONTRACTS[0]: calling(CONTRACTS[1]), CONTRACTS[1]: assemble("JUMPDEST 0 JUMP")}
    )
    chain.send([Intent(RICH[0], CONTRACTS[0])])
    monkeypatch.delattr(interpreter, "run")
    assert CONTRACTS[1].hex() in str(only_trace(chain, options))


def test_a_prestate_has_the_code_to_which_the_target_delegates():
    code = assemble("1 0 SSTORE")
    chain = chain_with({CONTRACTS[2]: code})
    chain.send([Intent(RICH[0], DELEGATED[1])])
    assert only_trace(chain, PRESTATE)[name_of(CONTRACTS[2])]["code"] == name_of(code)


def authorizing(delegate, nonce):
    return Intent(RICH[0], RICH[0], authorizations=(AUTHORITIES[0].authorize(delegate, nonce),))


def test_a_prestate_has_the_authority_of_a_skipped_authorization():
    chain = chain_with({})
    for _ in range(2):
        chain.send([authorizing(VAULT, 0)])
    assert only_trace(chain, PRESTATE)[name_of(AUTHORITIES[0].recipient)]["nonce"] == 1


def test_diff_mode_shows_a_cleared_delegation():
    chain = chain_with({})
    chain.send([authorizing(VAULT, 0)])
    chain.send([authorizing(bytes(20), 1)])
    after = only_trace(chain, DIFFERENCE)["post"][name_of(AUTHORITIES[0].recipient)]
    assert after == {"code": "0x", "nonce": 2}


def test_a_word_that_is_set_and_cleared_in_a_new_partition_is_no_change():
    chain = chain_with({}, assemble("1 7 SSTORE 0 7 SSTORE"), {VAULT})
    chain.send([Intent(each, VAULT) for each in RICH])
    for number in chain.shard_counts:
        for trace in chain.traces(number, DIFFERENCE).values():
            assert name_of(VAULT) not in trace["post"]


def test_an_account_that_a_failing_instruction_names_has_its_code_size():
    near, payer, far = CONTRACTS[0], CONTRACTS[1], CONTRACTS[2]
    looks = assemble(f"0 0 0 0 {word_of(payer)} GAS STATICCALL")
    pays = assemble(f"0 0 0 0 1 {word_of(far)} GAS CALL")
    chain = chain_with({near: looks, payer: pays, far: assemble("7 POP")})
    chain.send([Intent(RICH[0], near)])
    (call,) = only_trace(chain, TraceOptions("erc7562Tracer"))["calls"]
    assert call["contractSize"][name_of(far)]["contractSize"] == 3


@pytest.mark.slow
def test_a_coinbase_is_shown_with_a_delegation_that_it_has_only_within_the_block():
    authority, seen = AUTHORITIES[0], set()
    for first, between, last in ROLES:
        chain = chain_with(dict.fromkeys(CONTRACTS, calling(VAULT)), coinbase=authority.recipient)
        before = chain.shards.epoch
        chain.send(
            [
                Intent(first, first, authorizations=(authority.authorize(VAULT, 0),)),
                Intent(between, CONTRACTS[0]),
                Intent(last, last, authorizations=(authority.authorize(CONTRACTS[1], 1),)),
            ]
        )
        name, code = name_of(authority.recipient), None
        for one in chain.listed(before + 1):
            traces = chain.traces_of(before + 1, one.shard_id, one.position, DIFFERENCE, [1])
            (trace,) = traces.values()
            assert trace["pre"][name].get("code") == code
            seen.add((one.transaction.sender == between, code))
            code = trace["post"][name].get("code", code)
    assert (True, "0xef0100" + VAULT.hex()) in seen


ROLES = list(permutations(RICH, 3))
"""Who pays the purse, who only calls it, and who takes the money back. Their shards decide the order."""


def chain_with_a_balance_that_returns(payer, caller, taker):
    """In one block, a spread purse gets money, is called without money, and pays the money out again."""
    chain = chain_with(dict.fromkeys(CONTRACTS, calling(VAULT)), PURSE, {VAULT})
    chain.send([Intent(each, VAULT, data=b"x") for each in RICH])
    chain.send(
        [
            Intent(payer, VAULT, 5, b"x"),
            *2 * [Intent(caller, VAULT, 0, b"x")],
            Intent(taker, VAULT, 0, b"xx"),
        ]
    )
    return chain


@pytest.mark.slow
def test_a_prestate_has_a_balance_that_changes_and_returns_within_the_block():
    orders = set()
    for roles in ROLES:
        chain = chain_with_a_balance_that_returns(*roles)
        chain.check_prestates()
        traces = chain.traces(chain.shards.epoch, PRESTATE)
        listed = [traces[each.transaction.hash] for each in chain.listed(chain.shards.epoch)]
        orders.add(tuple(int(each[name_of(VAULT)]["balance"], 16) - 1_000_000 for each in listed))
    assert (0, 5, 5, 5) in orders


PLANTS = {
    "takes equal ends for a constant balance": (referred_accounts, "can_pay", lambda _: False),
    "overlooks what other shards have returned": (
        referred_accounts,
        "_write_set_changes",
        lambda *_: (),
    ),
}


@pytest.mark.parametrize("plant", PLANTS)
def test_a_wrong_balance_in_a_prestate_is_found(plant, monkeypatch):
    monkeypatch.setattr(*PLANTS[plant])
    expect(
        Symptom("the prestate of fafa"),
        lambda roles: chain_with_a_balance_that_returns(*roles).check_prestates(),
        ROLES,
    )


def test_a_prestate_that_lacks_an_account_is_found(monkeypatch):
    monkeypatch.setattr(Prestate, "_is_shown", lambda _, seen: seen.code != PURSE)
    expect(
        Symptom("its prestate gives another receipt"),
        lambda roles: chain_with_a_balance_that_returns(*roles).check_prestates(),
        ROLES,
    )


@pytest.mark.parametrize(
    ("program", "pays"),
    [
        ("1 0 SSTORE STOP", False),
        ("0xf1f1 POP", False),
        ("STOP CALL", False),
        ("STOP JUMPDEST CALL", True),
        ("0 0 JUMPI DELEGATECALL", True),
        ("CALLER SELFDESTRUCT", True),
    ],
)
def test_only_code_that_a_run_can_reach_can_pay(program, pays):
    assert referred_accounts.can_pay(assemble(program)) == pays
