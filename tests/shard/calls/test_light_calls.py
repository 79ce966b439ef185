"""A gateway answers a light call as a sandbox does, in few runs and rounds. Any other call proves heavy."""

import random
from collections import Counter

import pytest
from msgspec.structs import replace

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.evm import call as journal_call
from quarkparsec.runners.evm.native.trial_host import TrialHost
from quarkparsec.runners.evm.native.trials import TrialRunner
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls import light_calls
from quarkparsec.shard.calls.light_calls import INPUT_ITEMS_MAX, MEMORY_BYTES_MAX
from quarkparsec.shard.calls.messages import TooHeavy
from quarkparsec.state import history
from quarkparsec.state.spreading import part_of
from quarkparsec.state.tables import ACCOUNT, HEAD_KEY, STORAGE, encode_epoch, storage_key
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.overrides import NO_OVERRIDES, AccountOverride, Overrides
from quarkparsec.wire.queries import BlockEnvironment, EstimateGas, ListAccesses, ReadOnlyCall
from quarkparsec.wire.simulation import PlannedBlock, PlannedCall, Simulate
from tests.conformance.random_programs import Generator
from tests.kernels.modes import as_python
from tests.plants import Symptom, expect
from tests.runners.assembler import assemble, returning
from tests.serializability.violation import require
from tests.settings import IS_QUICK
from tests.shard.calls.cluster_in_memory import (
    GAS,
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)
from tests.spies import spy

SHARDS = 8
SENDER, TOKEN = b"s" * 19 + b"\x05", b"t" * 16 + bytes(4)
HOLDERS = [keccak(bytes([number]))[:20].rjust(32, b"\0") for number in range(40)]
SLOT_OF = "CALLDATALOAD 0 MSTORE 64 0 SHA3"
TWO_BALANCES = f"4 {SLOT_OF} SLOAD 36 {SLOT_OF} SLOAD ADD {returning(1)}"
# Reverts unless the first holder has a token, and otherwise moves it to the second.
TRANSFER = (
    f"4 {SLOT_OF} DUP1 SLOAD DUP1 0x0016 JUMPI 0 0 REVERT JUMPDEST 1 SWAP1 SUB SWAP1 SSTORE "
    f"36 {SLOT_OF} DUP1 SLOAD 1 ADD SWAP1 SSTORE"
)


def slot_of(holder):
    return keccak(HOLDERS[holder] + bytes(32))


def query_of(holder=1, kind=ReadOnlyCall, epoch=0, **fields):
    """Asks about a holder and the next one."""
    fields = {"data": b"func" + HOLDERS[holder] + HOLDERS[holder + 1]} | fields
    environment = BlockEnvironment(epoch, 2, b"", bytes(32), bytes([epoch]), earlier_timestamp=1)
    return kind(0, SHARDS, message(SENDER, TOKEN, 0, **fields), environment, "")


class Token(ClusterInMemory):
    """The balance of each holder is its number, times `factor`."""

    def __init__(self, program=TWO_BALANCES, *, is_spread=True, factor=1):
        storage = {"0x" + slot_of(number).hex(): hex(factor * number) for number in range(1, 40)}
        token = {"code": "0x" + assemble(program).hex(), "storage": storage, "spread": is_spread}
        genesis = genesis_with({TOKEN: token, SENDER: {"balance": hex(10**20)}}, SHARDS)
        super().__init__(genesis, first_stores(genesis))


@pytest.mark.parametrize("is_spread", [False, True])
@pytest.mark.parametrize("kind", [ReadOnlyCall, EstimateGas])
def test_a_transfer_between_unknown_holders_takes_one_fetch_and_two_runs(
    kind, is_spread, monkeypatch
):
    token = Token(TRANSFER, is_spread=is_spread)
    token.in_gateway(query_of(1, kind))
    runs, on_journal = spy(monkeypatch, TrialRunner, "run"), spy(monkeypatch, journal_call, "_run")
    for epoch, holder in (0, 10), (1, 20):  # at a new block, the contract's own rows are guessed
        token.fetches.clear()
        runs.clear()
        answer = token.in_gateway(query := query_of(holder, kind, epoch))
        assert (len(token.fetches), len(runs), on_journal, answer.error) == (1, 2, [], "")
        assert answer == token.as_in_gateway(query)
        on_journal.clear()


def test_an_override_of_the_senders_balance_needs_no_journal(monkeypatch):
    token, on_journal = Token(TRANSFER), spy(monkeypatch, journal_call, "_run")
    query = query_of(1, EstimateGas, max_fee_per_gas=to_amount(10**18))
    funded = Overrides((AccountOverride(SENDER, balance=to_amount(10**30)),))
    answer = token.in_gateway(query := replace(query, overrides=funded))
    assert (answer.error, on_journal) == ("", [])
    assert answer == token.as_in_gateway(query)


def test_known_rows_are_not_fetched_again_within_their_block():
    token = Token()
    token.in_gateway(query_of(1))
    token.fetches.clear()
    assert int.from_bytes(token.in_gateway(query_of(1)).output) == 3
    assert token.fetches == []


def test_reads_before_and_after_the_block_that_spreads_a_token_are_interleaved():
    """Block 1 spreads the token and doubles its balances. Its own storage stays, and block 2 clears it."""
    token, later = Token(is_spread=False), Token(factor=2)

    def commit(epoch, store, rows):
        diffs = history.record({key: store.get(key) for key in rows}, epoch)
        store.write(rows | diffs | {HEAD_KEY: encode_epoch(epoch) + bytes(32)}, sync=False)

    def read(epoch, holders):
        right = [((2 * holder + 1) * (2 if epoch else 1)).to_bytes(32) for holder in holders]
        for way in token.in_gateway, token.request:
            assert [way(query_of(holder, epoch=epoch)).output for holder in holders] == right

    read(0, range(5))
    for shard_id, store in token.stores.items():
        rows = later.stores[shard_id].scan(b"", b"\xff")
        commit(1, store, {key: row for key, row in rows if key.startswith((ACCOUNT, STORAGE))})
    for first, epoch in enumerate((1, 0, 1, 0)):
        read(epoch, range(2 * first, 2 * first + 5))
    commit(2, token.stores[0], {storage_key(TOKEN, slot_of(number)): None for number in range(40)})
    for first, epoch in enumerate((2, 0, 1, 2)):
        read(epoch, range(4 * first, 4 * first + 5))


@pytest.mark.parametrize("way", [Token.in_gateway, Token.request])
@pytest.mark.parametrize("overridden", [TOKEN, part_of(TOKEN, slot_of(2))])
def test_an_override_of_the_token_or_of_a_part_reaches_calls_and_simulations(overridden, way):
    token, query = Token(), query_of(2)
    overrides = Overrides((AccountOverride(overridden, storage={slot_of(2): (50).to_bytes(32)}),))
    way(token, query)
    assert int.from_bytes(way(token, replace(query, overrides=overrides)).output) == 53
    assert int.from_bytes(way(token, query).output) == 5
    calls = (PlannedCall(query.call, None, GAS),)
    blocks = PlannedBlock(NO_OVERRIDES, calls), PlannedBlock(overrides, calls)
    parent = BlockStore(token.stores[0]).header(0).encode()
    simulation = Simulate(0, SHARDS, blocks, query.environment, "", parent, b"", False, False)
    outputs = [block.calls[0].output for block in way(token, simulation).blocks]
    assert list(map(int.from_bytes, outputs)) == [5, 53]


# --- limits


def precompile(address, size=0):
    return f"0 0 {size} 0 {address} GAS STATICCALL {returning(1)}"


def with_slots(count):
    slots = {number.to_bytes(32): bytes(32) for number in range(count)}
    return replace(
        query_of(data=b""), overrides=Overrides((AccountOverride(TOKEN, storage=slots),))
    )


def with_signatures(count):
    encoded = to_amount(0), TOKEN, 0, 0, to_amount(1), to_amount(1)
    return query_of(data=b"", authorizations=[encoded] * count)


def simulation(blocks=1):
    query = query_of()
    planned = PlannedBlock(NO_OVERRIDES, (PlannedCall(query.call, None, None),))
    empty = (PlannedBlock(NO_OVERRIDES, ()),) * (blocks - 1)
    parent = BlockStore(Token().stores[0]).header(0).encode()
    return Simulate(0, SHARDS, (planned, *empty), query.environment, "", parent, b"", False, False)


AT_AND_PAST_A_LIMIT = {
    "simulated logs": [
        ("0 0 LOG0 " * ((INPUT_ITEMS_MAX - 17) // 8 + n), simulation()) for n in (0, 1)
    ],
    "simulated output": [
        (f"{512 * (INPUT_ITEMS_MAX - 16) - 1 + n} 0 RETURN", simulation()) for n in (0, 1)
    ],
    "simulated blocks": [("STOP", simulation(15 + n)) for n in (0, 1)],
    "memory": [(f"{MEMORY_BYTES_MAX - 32 + n} MLOAD", query_of()) for n in (0, 1)],
    "memory on a journal": [
        (f"SELFBALANCE {MEMORY_BYTES_MAX - 32 + n} MLOAD", query_of()) for n in (0, 1)
    ],
    "the memory of a creation": [
        (f"1 {MEMORY_BYTES_MAX - 1 + n} 0 CREATE", query_of()) for n in (0, 1)
    ],
    "a precompile's gas": [(precompile(2, 32 * (1_661 + n)), query_of()) for n in (0, 1)],
    "a precompile's library": [(precompile(address), query_of()) for address in (5, 6)],
    "data": [("STOP", query_of(data=bytes(512 * INPUT_ITEMS_MAX + n))) for n in (0, 1)],
    "overrides": [("STOP", with_slots(INPUT_ITEMS_MAX - 2 + n)) for n in (0, 1)],
    "an access list": [
        (
            "STOP",
            query_of(data=b"", access_list=[(TOKEN, [bytes(32)] * (INPUT_ITEMS_MAX - 2 + n))]),
        )
        for n in (0, 1)
    ],
    "authorizations": [("STOP", with_signatures(15 + n)) for n in (0, 1)],
}


@pytest.mark.parametrize("limit", AT_AND_PAST_A_LIMIT)
def test_a_call_is_light_up_to_each_limit(limit):
    (light, query), (heavy, larger) = AT_AND_PAST_A_LIMIT[limit]
    token = Token(light)
    assert token.in_gateway(query) == token.as_in_gateway(query)
    with pytest.raises(TooHeavy):
        Token(heavy).in_gateway(larger)


SLOW_WITHOUT_A_JUMP = {
    "powers": "0 NOT DUP1 EXP POP " * 200,
    "copies": "100000 0 0 CALLDATACOPY " * 30,
    "moves": "100000 0 0 MCOPY " * 30,
    "hashes": "100000 0 SHA3 POP " * 15,
    "nested calls": "100000 0 SHA3 0 0 0 0 ADDRESS GAS STATICCALL",
}


@pytest.mark.parametrize("program", SLOW_WITHOUT_A_JUMP.values(), ids=SLOW_WITHOUT_A_JUMP)
def test_the_clock_interrupts_code_that_never_jumps(program):
    token = Token(program)
    token.in_gateway(query_of(gas_limit=22_500))

    def is_late():
        raise TooHeavy

    token.gateway_is_late = is_late
    with pytest.raises(TooHeavy):
        token.in_gateway(query_of())


def test_an_interrupted_call_leaves_nothing_behind():
    token = Token(f"0 SLOAD 1 ADD DUP1 0 SSTORE CALLDATASIZE 0 SHA3 POP {returning(1)}")
    assert int.from_bytes(token.in_gateway(query_of()).output) == 1

    def is_late():
        raise TooHeavy

    token.gateway_is_late = is_late
    with pytest.raises(TooHeavy):
        token.in_gateway(query_of(data=bytes(512 * INPUT_ITEMS_MAX)))
    assert int.from_bytes(token.in_gateway(query_of()).output) == 1


# --- generated contracts

CONTRACTS = [bytes([0x70 + number]) * 19 + bytes([number]) for number in range(8)]


def gas_sensitive_program(dice, callees):
    """Steps whose needs of gas differ from their use of it. The bits of the data's first word choose among them."""
    steps = []
    for step in range(dice.randrange(1, 7)):
        slot = dice.randrange(6)
        bodies = {
            f"{dice.choice((0, 0, 1, 2))} {slot} SSTORE": 25,
            f"{slot} SLOAD {'SLOAD ' * dice.randrange(3)}POP": 10,
            f"{dice.randrange(3_000)} 0 LOG0": 5,
            f"CALLER {slot} TSTORE {slot} TLOAD POP": 3,
            f"TIMESTAMP 1 AND {100 + step} SSTORE": 5,
            f"GAS {slot} SSTORE": 2,
            f"32 0 {dice.randrange(200)} 0 {dice.randrange(1, 5)} GAS STATICCALL POP": 6,
            "32 0 REVERT": 1,
        }
        if callees:
            opcode = dice.choice(("0 CALL", "0 CALL", "DELEGATECALL", "0 CALLCODE", "STATICCALL"))
            value, _, name = opcode.rpartition(" ")
            gas = dice.choice(("GAS", "GAS", "GAS", "GAS", "3000", "30000", "10000000"))
            to = "0x" + dice.choice(callees).hex()
            bodies[f"0 CALLDATALOAD 3 SHR 0 MSTORE 32 32 32 0 {value} {to} {gas} {name} POP"] = 45
        steps.append(assemble(dice.choices(list(bodies), list(bodies.values()))[0]))
    code = b""
    for step, body in enumerate(steps):
        test = assemble(f"0 CALLDATALOAD {1 << step} AND ISZERO")
        end = len(code) + len(test) + 4 + len(body)
        code += test + b"\x61" + end.to_bytes(2) + b"\x57" + body + b"\x5b"
    return code + assemble("64 0 RETURN")


def compare_generated(seed):
    """Compare a gateway with a sandbox on the contracts of `seed`, and count how the gateway has answered."""
    dice, alloc, counts = random.Random(seed), {SENDER: {"balance": hex(10**16)}}, Counter()
    generator = Generator(seed, [*CONTRACTS, SENDER, bytes(19) + b"\x04", b"n" * 20])
    is_wild, is_same_key = seed % 3 == 2, seed % 8 == 7
    for number, contract in enumerate(CONTRACTS):
        code = generator.program() if is_wild else gas_sensitive_program(dice, CONTRACTS[:number])
        storage = {
            hex(slot): hex(dice.randrange(1, 6)) for slot in range(6) if dice.random() < 0.6
        }
        alloc[contract] = {"code": "0x" + code.hex(), "storage": storage, "balance": "0x9"}
        alloc[contract] |= dice.choice(({}, {"spread": not is_same_key}, {"shard_key": "0x2"}))
    genesis = genesis_with(alloc, 4, contract_calls="same_key" if is_same_key else "any_key")
    cluster = ClusterInMemory(genesis, first_stores(genesis))
    environment = BlockEnvironment(0, 11, to_amount(7), bytes(32), b"", earlier_timestamp=10)
    for _ in range(40):
        to = dice.choice(CONTRACTS[-4:])
        data = (dice.getrandbits(40) | dice.getrandbits(40)).to_bytes(32)
        fields = {"data": data + b"\xff" * dice.choice((0, 0, 0, 900))}
        for name, values in (
            ("gas_limit", range(20_000, 150_000)),
            ("value", (to_amount(1), to_amount(10**17))),
            ("max_fee_per_gas", (to_amount(5), to_amount(10**9), to_amount(10**11))),
            ("max_priority_fee_per_gas", (to_amount(2),)),
        ):
            fields |= {name: dice.choice(values)} if dice.random() < 0.15 else {}
        call, kinds = (
            message(SENDER, to, cluster.key_of(to), **fields),
            [ReadOnlyCall, EstimateGas],
        )
        funds = to_amount(dice.choice((0, 10**14, 10**18, 2**256 - 1)))
        funded = Overrides((AccountOverride(SENDER, balance=funds),))
        overrides = funded if dice.random() < 0.15 else NO_OVERRIDES
        for kind in kinds + [ListAccesses] * (dice.random() < 0.1):
            query = kind(cluster.key_of(to) % 4, 4, call, environment, "", overrides)
            try:
                answer = cluster.in_gateway(query)
            except TooHeavy:
                counts["heavy"] += 1
                continue
            right = cluster.as_in_gateway(query)
            require(answer == right, f"a gateway's {kind.__name__} differs: {answer}, not {right}")
            counts["failed" if getattr(answer, "error", True) else "succeeded"] += 1
    return counts


def test_a_gateway_answers_generated_calls_as_a_sandbox_does(monkeypatch):
    in_host, on_journal = (
        spy(monkeypatch, light_calls.LightCalls, way)
        for way in ("_run_in_host", "_run_on_journal")
    )
    counts = sum(map(compare_generated, range(9 if IS_QUICK else 300)), Counter())
    assert counts["succeeded"] > counts["failed"] > counts["heavy"]
    assert len(in_host) > len(on_journal) > 0


def the_sentry_of_a_store_is_forgotten(patch):
    measure = TrialHost._measure_and_serve

    def without_sentry(host):
        is_store = host.status == 0x55
        return host._serve() if is_store else measure(host)

    patch.setattr(TrialHost, "_measure_and_serve", without_sentry)


def a_call_keeps_no_64th_back(patch):
    def note_callee(host, depth, slack):
        needed = host._given[depth] - slack
        host._slacks[depth] = min(host._slacks[depth], host._before[depth] - needed)

    patch.setattr(TrialHost, "_note_callee", note_callee)


def a_guess_is_taken_for_true(patch):
    word = light_calls._OrdinaryState.word
    patch.setattr(light_calls._OrdinaryState, "word", lambda *given: (word(*given)[0] or 0, True))


@pytest.mark.parametrize(
    "plant",
    [the_sentry_of_a_store_is_forgotten, a_call_keeps_no_64th_back, a_guess_is_taken_for_true],
)
def test_generated_calls_find_a_planted_bug(plant, monkeypatch):
    plant(monkeypatch)
    with as_python(TrialHost):
        expect(Symptom("^a gateway's .* differs"), compare_generated, range(9))
