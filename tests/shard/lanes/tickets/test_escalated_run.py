"""How a turn fetches: reads that don't depend on each other take one round trip, and long walks get pages."""

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.tickets import fetching_loan, participant
from quarkparsec.shard.lanes.tickets.escalated_run import FETCHES, KEPT_KEYS_MAX, TOO_MUCH_CODE
from quarkparsec.state.spreading import part_of
from quarkparsec.types import Recipient
from quarkparsec.wire import lanes
from tests.runners.assembler import assemble, deploying
from tests.shard.four_shards import PEOPLE, FourShards, contract_at, home_of, sign
from tests.shard.lanes.tickets.scenes import said, spread, statuses
from tests.shard.lanes.tickets.walks import (
    ALICE,
    SLOW,
    TABLE,
    VISITING,
    in_turn,
    walking,
)
from tests.shard.programs import calling, word_of
from tests.simulation.contracts import labelled, words

CALLER = contract_at(0)
FILLER = PEOPLE[2][0]
FULL_GAS = 2**24


def repeated(count: int, body: str) -> str:
    """A loop that has its counter in the second word of memory."""
    return f"{count} :again DUP1 32 MSTORE {body} 1 SWAP1 SUB DUP1 @again JUMPI"


def raffle(winners: int) -> str:
    """Pays accounts that follow from the first word of memory."""
    return repeated(winners, "0 0 0 0 1 64 0 SHA3 0 CALL POP")


def round_trips(settled) -> int:
    return max(each.number for each in said(settled, lanes.Fetch))


def in_one_turn(shards: FourShards, to: Recipient = CALLER, **network):
    call = sign(ALICE, 0, to, gas_limit=FULL_GAS)
    settled = shards.run(in_turn(shards, call), turn=0, **network)
    assert settled.done(call).receipt.status == 1
    return settled


def test_paying_450_winners_of_the_block_takes_two_runs_and_one_round_trip(runs):
    shards = FourShards({CALLER: labelled(f"NUMBER 0 MSTORE {raffle(450)}")})
    assert (round_trips(in_one_turn(shards, **SLOW)), runs.total()) == (1, 2)
    winners = [Recipient(keccak(words(shards.epoch, each + 1))[12:]) for each in range(450)]
    assert {shards.balance(each) for each in winners} == {1}


@pytest.mark.slow
@pytest.mark.parametrize("network", [{}, SLOW, {"deadline_ms": 200, "delay_ms": 1_000}], ids=str)
def test_700_prices_under_the_number_of_the_block_are_stored_on_any_network(network):
    oracle = labelled("NUMBER 0 MSTORE " + repeated(700, "DUP1 64 0 SHA3 SSTORE"))
    shards = FourShards({CALLER: calling(TABLE), TABLE: oracle})
    assert statuses(shards, [sign(ALICE, 0, CALLER, gas_limit=FULL_GAS)], **network) == [1]
    slots = [int.from_bytes(keccak(words(shards.epoch, each))) for each in (1, 700)]
    assert [shards.slot(TABLE, each) for each in slots] == [1, 700]


@pytest.mark.slow
@pytest.mark.parametrize("links", [1, 3, 20, 100])
def test_winners_that_follow_from_a_walk_are_paid_in_one_turn_on_a_slow_network(links):
    visit = f"32 32 32 0 0 {word_of(TABLE)} GAS CALL POP 64 0 SHA3 0 MSTORE "
    code = labelled(f"NUMBER 0 MSTORE {visit * links} {raffle(300)}")
    in_one_turn(FourShards({TABLE: VISITING, CALLER: code}), **SLOW)


@pytest.mark.slow
@pytest.mark.parametrize("step", ["1 ADD", "0 MSTORE 32 0 SHA3"], ids=["in a row", "hashed"])
def test_a_walk_over_3000_stored_links_ends_in_one_turn_on_a_slow_network(step, runs):
    """Slot 0 has the list's last link, and each call with data appends 600 more."""
    append = f"SWAP1 DUP1 {step} DUP1 SWAP2 SSTORE SWAP1"
    fill = f"0 SLOAD DUP1 ISZERO ADD 600 :more {append} 1 SWAP1 SUB DUP1 @more JUMPI POP 0 SSTORE"
    book = labelled(f"CALLDATASIZE @fill JUMPI 1 :next SLOAD DUP1 @next JUMPI STOP :fill {fill}")
    shards = FourShards({CALLER: calling(TABLE), TABLE: book})
    for nonce in range(5):
        filling = sign(FILLER, nonce, TABLE, data=b"x", gas_limit=FULL_GAS)
        assert statuses(shards, [filling]) == [1]
    runs.clear()
    settled = in_one_turn(shards, **SLOW)
    assert settled.blocks[0].receipts[0].gas_used > 3_000 * 2_100
    assert round_trips(settled) < 70
    assert runs.total() <= 5


LIST = labelled(
    "CALLDATASIZE @link JUMPI 1 :next DUP1 SLOAD DUP1 ISZERO @end JUMPI SWAP1 POP @next JUMP "
    ":end POP ORIGIN SSTORE STOP "
    ":link 0 CALLDATALOAD 32 CALLDATALOAD :more DUP2 64 CALLDATALOAD ADD DUP1 SWAP3 SSTORE "
    "1 SWAP1 SUB DUP1 @more JUMPI"
)
"""Without data, walks from slot 1 to an empty one, and stores its number under the sender. With (slot, count,
stride), writes so many links."""


def spread_list(links: int) -> tuple[FourShards, Recipient]:
    shards = FourShards()
    book = spread(shards, deploying(LIST))
    for nonce, first in enumerate(range(1, links, 250)):
        filling = sign(FILLER, nonce, book, data=words(first, 250, 1), gas_limit=FULL_GAS)
        assert statuses(shards, [filling], turn=2) == [1]
    return shards, book


def end_of_walk(shards: FourShards, book: Recipient, *before):
    """Walk in one escalation, after the transactions `before`. Return the round, and the slot where it has ended."""
    walk = sign(ALICE, shards.nonce(ALICE.recipient), book, gas_limit=FULL_GAS)
    settled = shards.run(*before, in_turn(shards, walk), turn=0, **SLOW)
    assert settled.done(walk).receipt.status == 1
    return settled, shards.spread_word(book, words(ALICE.recipient))


@pytest.mark.slow
def test_a_walk_over_2000_links_of_a_spread_list_takes_a_few_round_trips():
    settled, end = end_of_walk(*spread_list(2_000))
    assert end == 2_001
    assert round_trips(settled) < 16


@pytest.mark.slow
def test_a_paged_walk_sees_the_links_that_the_same_block_has_changed():
    shards, book = spread_list(500)
    slot = next(at for at in range(400, 500) if home_of(part_of(book, words(at))) == 2)
    detour = sign(FILLER, 2, book, data=words(slot, 1, 1_000), gas_limit=100_000)
    in_lane_1 = Candidate(detour, detour.origin_key, runs_code=True)
    assert end_of_walk(shards, book, in_lane_1)[1] == slot + 1_000


@pytest.mark.slow
def test_a_walk_ends_if_the_lenders_send_no_pages(monkeypatch):
    monkeypatch.setattr(participant, "lend_page", lambda *_: ())
    shards, book = spread_list(250)
    walk = sign(ALICE, shards.nonce(ALICE.recipient), book, gas_limit=FULL_GAS)
    assert statuses(shards, [walk], **SLOW) == [1]
    assert shards.spread_word(book, words(ALICE.recipient)) == 251


@pytest.mark.slow
def test_a_turn_without_a_result_keeps_a_limited_number_of_new_keys():
    reads = " ".join(f"{4 * number + 1001} BALANCE POP" for number in range(2 * KEPT_KEYS_MAX))
    shards = FourShards({TABLE: VISITING, CALLER: assemble(reads) + walking(2 * FETCHES)})
    call = sign(ALICE, 0, CALLER, gas_limit=FULL_GAS)
    (waiting,) = shards.run(in_turn(shards, call), turn=0, **SLOW).learned
    assert len(waiting.needs) == KEPT_KEYS_MAX


def test_a_turn_waits_for_no_absent_shard_that_only_a_stand_in_has_led_to():
    ask = f"32 0 32 32 0 {word_of(TABLE)} GAS CALL POP"
    code = labelled(f"{2**255} 32 MSTORE {ask} 0 MLOAD 1 EQ @done JUMPI 1003 BALANCE :done")
    in_one_turn(FourShards({TABLE: VISITING, CALLER: code}), present=(0, 1, 2))


@pytest.mark.parametrize("turn", [None, 0])
def test_the_code_of_an_empty_contract_is_read_after_its_creation_at_a_foreign_address(turn, runs):
    creator = next(
        each for each in map(contract_at, range(0, 99, 4)) if home_of(create_address(each, 1))
    )
    shards = FourShards({creator: assemble("0 0 0 CREATE EXTCODESIZE")})
    call = sign(ALICE, 0, creator)
    settled = shards.run(call if turn is None else in_turn(shards, call), turn=turn)
    studies = turn is None  # a batch looks for a pattern after the miss
    assert (settled.done(call).receipt.status, runs.total()) == (1, 2 + studies)


def fanning_out(count: int) -> FourShards:
    """CALLER calls so many contracts of shard 1, with different codes of about 100 bytes."""
    codes = {
        contract_at(1, each): assemble(f"1 {each} SSTORE STOP") + bytes(95)
        for each in range(count)
    }
    calls = " ".join(f"0 0 0 0 0 {word_of(each)} GAS CALL POP" for each in codes)
    return FourShards({**codes, CALLER: assemble(calls)})


def test_codes_that_do_not_fit_in_one_answer_come_with_later_ones(monkeypatch):
    monkeypatch.setattr(participant, "FETCHED_CODE_BYTES_MAX", 1_000)
    shards = fanning_out(40)
    answers = said(in_one_turn(shards), lanes.Fetched)
    assert max(sum(len(copy.code) for copy in each.copies) for each in answers) < 1_200
    assert {shards.slot(contract_at(1, each), each) for each in range(40)} == {1}


def test_the_limit_of_borrowed_code_holds_for_code_that_has_come_in_one_answer(monkeypatch):
    monkeypatch.setattr(fetching_loan, "BORROWED_CODE_BYTES_MAX", 1_000)
    shards = fanning_out(40)
    settled = shards.run(in_turn(shards, sign(ALICE, 0, CALLER, gas_limit=FULL_GAS)), turn=0)
    assert [each.reason for each in settled.invalid] == [TOO_MUCH_CODE]
