"""An estimate is enough gas, and hardly more than needed."""

from random import Random
from typing import Any

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm import estimate as estimating
from quarkparsec.runners.evm.estimate import TOLERANCE, AlwaysFails, JournalTrials, estimate_gas
from quarkparsec.runners.lua import PREFIX
from quarkparsec.types import Gas, Recipient, Wei
from tests.runners.assembler import assemble, deploying, returning
from tests.runners.evm.engines import in_both
from tests.runners.scene import KEY, SENDER, Scene, recipient
from tests.spies import spy

CONTRACT = recipient(1)
DEEP = recipient(2)
CAP = Gas(20_000_000)
PROGRAMS = {
    "stores": "7 0 SSTORE STOP",
    "is refunded": "0 1 SSTORE 0 2 SSTORE STOP",
    "passes all but one 64th": f"0 0 0 0 0 {int.from_bytes(DEEP, 'big'):#x} GAS CALL ISZERO 60 JUMPI STOP",
    "wants gas to be left": "100000 GAS LT 60 JUMPI STOP",
}
"""A jump to 60 fails."""


def never() -> bool:
    return False


def estimate(stage: Scene, to: Recipient | None = CONTRACT, **fields: Any) -> Gas:
    wanted = CallMessage(SENDER, to, Gas(0), frame_key=KEY)._replace(**fields)
    return estimate_gas(JournalTrials(stage.journal, wanted, never), wanted, [stage.block], CAP)


def scene(program: str) -> Scene:
    made = Scene()
    made.contract(CONTRACT, assemble(program), storage={1: 1, 2: 2}, balance=5)
    made.contract(DEEP, assemble("9 0 SSTORE STOP"))
    return made


@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_an_estimate_is_enough_and_much_less_is_not(program: str) -> None:
    gas = estimate(scene(program))
    assert scene(program).execute(CONTRACT, gas_limit=gas).status == 1
    too_little = int(gas * (1 - TOLERANCE)) - 1
    assert scene(program).execute(CONTRACT, gas_limit=too_little).status == 0


def test_a_transfer_needs_21000() -> None:
    assert estimate(Scene(), recipient(7), value=Wei(1)) == 21_000


def test_a_creation_can_be_estimated() -> None:
    gas = estimate(Scene(), None, data=deploying(bytes(100)))
    assert Scene().execute(None, data=deploying(bytes(100)), gas_limit=gas).status == 1


def test_the_estimate_of_a_reverting_call_gives_its_reason() -> None:
    with pytest.raises(AlwaysFails, match="execution reverted") as failed:
        estimate(scene("42 0 MSTORE 32 0 REVERT"))
    assert int.from_bytes(failed.value.result.output, "big") == 42


def test_the_estimate_of_a_call_that_never_has_enough_gas_is_an_error() -> None:
    with pytest.raises(Rejected, match="gas required exceeds allowance \\(20000000\\)"):
        estimate(scene("JUMPDEST 0 JUMP"))


def test_a_sender_with_a_fee_cap_can_spend_what_it_has() -> None:
    stage = scene("7 0 SSTORE STOP")
    stage.state.put(SENDER, 300_000)
    with pytest.raises(Rejected, match="gas required exceeds allowance \\(30000\\)"):
        estimate(stage, max_fee_per_gas=Wei(10))
    with pytest.raises(Rejected, match="insufficient funds for transfer"):
        estimate(stage, max_fee_per_gas=Wei(10), value=Wei(300_001))


def test_an_estimate_changes_nothing() -> None:
    stage = scene("7 0 SSTORE STOP")
    estimate(stage)
    assert stage.working.changes() == {}


@pytest.mark.parametrize("times", [(1, 2), (2, 1)])
def test_an_estimate_for_several_blocks_is_that_of_the_dearest(times) -> None:
    stage = scene("1 TIMESTAMP SUB 0 SSTORE STOP")  # only the later time fills a new slot
    wanted = CallMessage(SENDER, CONTRACT, Gas(0), frame_key=KEY)
    blocks = [stage.block._replace(timestamp=each) for each in times]
    cheap, dear = sorted(
        estimate_gas(JournalTrials(stage.journal, wanted, never), wanted, [each], CAP)
        for each in blocks
    )
    assert (
        estimate_gas(JournalTrials(stage.journal, wanted, never), wanted, blocks, CAP)
        == dear
        > cheap + 15_000
    )


@pytest.mark.parametrize(("left", "runs"), [(3_500, 6), (300_000, 13)])
def test_a_call_that_needs_a_little_more_than_the_guess_takes_few_runs(
    monkeypatch: pytest.MonkeyPatch, left: int, runs: int
) -> None:
    program = f"7 0 SSTORE {left} GAS LT 60 JUMPI STOP"
    made = spy(monkeypatch, estimating, "call_with_effects")
    gas = estimate(scene(program))
    assert len(made) <= runs
    assert scene(program).execute(CONTRACT, gas_limit=gas).status == 1
    assert scene(program).execute(CONTRACT, gas_limit=int(gas * (1 - TOLERANCE)) - 1).status == 0


def test_a_call_with_a_reentrancy_guard_takes_three_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Like a swap, it gets a refund, and its last write costs less than the gas that must be left for it."""
    writes = " ".join(f"7 {slot} SSTORE" for slot in range(3, 9))
    made = spy(monkeypatch, estimating, "call_with_effects")
    estimate(scene(f"2 1 SSTORE {writes} 1 1 SSTORE STOP"))
    assert len(made) == 3


@pytest.mark.parametrize("words", range(1, 9))
def test_an_estimate_is_enough_for_an_inner_call_whose_failure_is_ignored(words: int) -> None:
    def ignoring() -> Scene:
        made = scene(f"0 0 0 0 0 {int.from_bytes(recipient(3), 'big'):#x} GAS CALL STOP")
        writes = " ".join(f"9 {slot} SSTORE" for slot in range(words))
        made.contract(recipient(3), assemble(f"{writes} 0 0 LOG0"))
        return made

    assert ignoring().execute(CONTRACT, gas_limit=estimate(ignoring())).logs


WRITES = " ".join(f"9 {slot} SSTORE" for slot in range(10, 30))
WORKER = recipient(3)


def calling(to: bytes, value: int = 0) -> str:
    return f"0 0 0 0 {value} 0x{to.hex()} GAS CALL"


def lua(body: str) -> bytes:
    return PREFIX + f'contract {{"receive()"}} function receive() {body} end'.encode()


def only_if(condition: str, program: str) -> str:
    start = len(assemble(f"{condition} 1 JUMPI STOP"))
    return f"{condition} {start} JUMPI STOP JUMPDEST {program}"


BURNS = "400000 MLOAD"
"""Uses 340,000 gas, and has no effect."""
CATCHERS = {
    "writes": (calling(WORKER), WRITES),
    "a log": (calling(WORKER), f"{BURNS} 0 0 LOG0"),
    "a payment": (calling(WORKER, 1), BURNS),
    "a delegated call": (f"0 0 0 0 0x{WORKER.hex()} GAS DELEGATECALL", WRITES),
    "half of the gas": (f"0 0 0 0 0 0x{WORKER.hex()} GAS 1 SHR CALL", WRITES),
    "a creation": (f"0x{assemble('2000 0 RETURN').hex()} 0 MSTORE 6 26 0 CREATE", ""),
    "a precompile": ("0 0 100000 0 3 GAS STATICCALL 0 0 LOG1", ""),
    "a callee in Lua": (calling(WORKER), lua("for i = 1, 20 do put(i, 9) end")),
    "a credit in Lua": (calling(WORKER), lua("for i = 1, 20 do credit(i * 4096, 1, 9) end")),
    "a catcher in Lua": (lua(f'try(0x{WORKER.hex()}, "work()")'), WRITES),
    "work if gas is left": (only_if("900000 GAS GT", WRITES), ""),
    "another value for the same gas": ("900000 GAS GT 5 ADD 0 SSTORE", ""),
    "another slot for the same gas": ("5 900000 GAS GT SSTORE", ""),
}
"""A contract that succeeds with too little gas, but does something else then; and the one that it calls."""


def behind_proxies(count: int, catcher: str | bytes, worker: str | bytes = "") -> Scene:
    """CONTRACT is the first of them. Every second one ignores a failure, too."""
    made, places = Scene(), [CONTRACT, *(recipient(10 + each) for each in range(count))]
    codes = {WORKER: worker, places[-1]: catcher}
    for depth in range(count):
        codes[places[depth]] = calling(places[depth + 1]) + " ISZERO 99 JUMPI" * (1 - depth % 2)
    for to, code in codes.items():
        made.contract(to, code if isinstance(code, bytes) else assemble(code), balance=5)
    return made


def outcome(stage: Scene, gas_limit: int) -> object:
    done = stage.execute(CONTRACT, gas_limit=gas_limit)
    return done.status, done.logs, done.row_credits, stage.working.changes()


@in_both
@pytest.mark.parametrize("proxies", [1, 6])
@pytest.mark.parametrize("codes", CATCHERS.values(), ids=CATCHERS)
def test_with_the_estimate_a_transaction_does_what_it_does_with_plenty(
    codes, proxies, engine
) -> None:
    with engine():
        gas = estimate(behind_proxies(proxies, *codes), max_fee_per_gas=Wei(100))
        plenty, estimated, less = (
            outcome(behind_proxies(proxies, *codes), limit)
            for limit in (CAP, gas, int(gas * (1 - TOLERANCE)) - 1)
        )
    assert estimated == plenty != less


@pytest.mark.parametrize(
    "record",
    [
        "GAS 0 SSTORE",
        "GAS 0 0 LOG1",
        f"GAS {returning(1)}",
        "ORIGIN BALANCE 0 SSTORE",
        "1 GAS SSTORE",
        "GAS 0 0 0 CREATE2",
    ],
)
@pytest.mark.parametrize("proxies", [0, 6])
def test_a_contract_that_records_its_gas_gets_what_its_work_needs(record, proxies) -> None:
    stage = behind_proxies(proxies, f"{calling(WORKER)} {record}", WRITES)
    gas = estimate(stage, max_fee_per_gas=Wei(100))
    assert gas < 1.15 * stage.execute(CONTRACT, gas_limit=gas).gas_used
    assert stage.slot(WORKER, 29) == 9


def test_a_contract_that_records_its_gas_above_a_threshold_gets_that_threshold() -> None:
    assert (
        900_000 < estimate(behind_proxies(0, only_if("900000 GAS GT", "GAS 0 SSTORE"))) < 950_000
    )


def test_a_threshold_just_below_the_senders_limit_is_no_record_of_gas() -> None:
    stage = behind_proxies(0, *CATCHERS["another value for the same gas"])
    stage.execute(CONTRACT, gas_limit=estimate(stage, gas_limit=Gas(925_000)))
    assert stage.slot(CONTRACT, 0) == 6


def test_a_contract_that_burns_whatever_it_gets_has_an_estimate() -> None:
    stage = behind_proxies(1, calling(WORKER), "99 JUMP")
    assert stage.execute(CONTRACT, gas_limit=estimate(stage)).status == 1


def test_a_caught_call_that_only_another_block_makes_is_covered() -> None:
    stage = behind_proxies(1, calling(WORKER), only_if("TIMESTAMP", WRITES))
    wanted = CallMessage(SENDER, CONTRACT, Gas(0), frame_key=KEY)
    blocks = [stage.block._replace(timestamp=0), stage.block]
    stage.execute(
        CONTRACT,
        gas_limit=estimate_gas(JournalTrials(stage.journal, wanted, never), wanted, blocks, CAP),
    )
    assert stage.slot(WORKER, 29) == 9


def die(sides: int, seed: int) -> str:
    """Push a number below `sides` that the gas left decides."""
    return f"GAS 0 MSTORE {seed} 32 MSTORE {sides} 64 0 SHA3 MOD"


@pytest.mark.parametrize("sides", [2, 6, 100])
@pytest.mark.parametrize(
    "use", ["1 ADD 0 SSTORE", "0 SSTORE", "9 ADD 1 SWAP1 SSTORE", "8 MUL 0 LOG0"]
)
def test_a_die_that_the_gas_left_seeds_gets_a_modest_estimate(sides, use) -> None:
    for seed in range(20):
        stage = scene(f"{die(sides, seed)} {use}")
        gas = estimate(stage)
        assert gas < 50_000
        assert stage.execute(CONTRACT, gas_limit=gas).status == 1


@pytest.mark.parametrize("unit", [1_000, 2**20, 5_000_000])
def test_a_coarse_record_of_the_gas_left_gets_a_modest_estimate(unit) -> None:
    assert estimate(scene(f"{unit} GAS DIV 1 ADD 0 SSTORE")) < 45_000


@in_both
def test_a_caught_call_without_effects_is_covered(engine) -> None:
    with engine():
        stage = behind_proxies(6, calling(WORKER), BURNS)
        plenty = stage.execute(CONTRACT, gas_limit=CAP).gas_used
        assert stage.execute(CONTRACT, gas_limit=estimate(stage)).gas_used == plenty


PAYEE, PRICE, FUNDS = recipient(99), 100, 10**9
FEES = {"max_fee_per_gas": PRICE, "max_priority_fee_per_gas": PRICE}
TRYING, STRICT = "0 0 LOG1", "ISZERO 99 JUMPI"


def wallet(gas_left_over: int, ending: str) -> Scene:
    """The sender delegates to code that pays all its ether, but for the price of so much gas."""
    made = scene(f"{calling(PAYEE, FUNDS - gas_left_over * PRICE)} {ending}")
    made.contract(WORKER, assemble("99 JUMP"))
    made.state.put(SENDER, FUNDS, code=b"\xef\x01\x00" + CONTRACT)
    return made


@pytest.mark.parametrize("gas_left_over", [57_630, 58_000, 100_000, 3_000_000])
@pytest.mark.parametrize(
    "ending", [TRYING, STRICT, calling(WORKER)], ids=["tries", "insists", "burns the rest"]
)
def test_a_wallet_can_buy_its_estimate_and_still_pay(gas_left_over, ending) -> None:
    stage = wallet(gas_left_over + 400 * (ending == calling(WORKER)), ending)
    gas = estimate(stage, SENDER, **FEES)
    assert gas < 60_000
    stage.execute(SENDER, gas_limit=gas, **FEES)
    assert stage.entry(PAYEE).balance


def if_gas_exceeds(threshold: int, program: str) -> str:
    return f"{threshold} GAS LT PC {len(assemble(program)) + 5} ADD JUMPI {program} JUMPDEST"


@in_both
@pytest.mark.parametrize("seed", range(30))
def test_a_capped_or_rounded_record_of_the_gas_gets_what_the_work_needs(seed, engine) -> None:
    random = Random(seed)
    bound = random.randrange(1_000_000, 9_000_000)
    capped, rounded = f"GAS {if_gas_exceeds(bound, f'POP {bound}')}", f"{bound} GAS DIV"
    word = random.choice([capped, f"1000 {capped} DIV", rounded, f"{rounded} 1 ADD"])
    use = random.choice(["0 SSTORE", "0 SSTORE", "0 0 LOG1"])
    with engine():
        stage = behind_proxies(random.randrange(3), f"{word} {use} {calling(WORKER)}", WRITES)
        # The slot may already have the word that the estimate, or plenty, would store.
        for earlier_limit in (None, 600_000, CAP):
            if earlier_limit:
                stage.execute(CONTRACT, gas_limit=earlier_limit)
            gas = estimate(stage)
            assert gas < 1.15 * stage.execute(CONTRACT, gas_limit=gas).gas_used + 25_000
            assert stage.slot(WORKER, 29) == 9


FLAG = "400000 GAS GT 1 ADD"
"""Pushes 2 with plenty of gas, and otherwise 1."""


@pytest.mark.parametrize(
    "program",
    [
        f"GAS {FLAG} 0 0 LOG2",
        f"{FLAG} 0 MSTORE GAS 32 MSTORE 64 0 LOG0",
        f"{FLAG} GAS {returning(2)}",
        f"GAS 8 SHL {FLAG} OR 0 SSTORE",
        f"{FLAG} 64 SHL GAS OR 0 SSTORE",
        f"{FLAG} 32 SHL GAS OR 0 SSTORE",
        f"{FLAG} 8 SHL {die(6, 0)} OR 0 SSTORE",
        f"{FLAG} 160 SHL {die(2**160, 0)} OR 0 SSTORE",
        f"{FLAG} {die(5, 0)} 9 ADD SSTORE",
        f"{FLAG} GAS SSTORE",
        f"GAS 2 SHL {FLAG} OR 0 SSTORE",
        f"{FLAG} 3 SHL {die(6, 0)} OR 0 SSTORE",
        f"{FLAG} 100000 GAS GT ADD 0 SSTORE",
    ],
)
def test_a_threshold_counts_in_a_log_or_slot_that_has_other_values_too(program) -> None:
    assert 420_000 < estimate(scene(program)) < 440_000


@pytest.mark.parametrize("use", ["1 SSTORE", "9 ADD 1 SWAP1 SSTORE"], ids=["word", "slot"])
@pytest.mark.parametrize("sides", [2, 6])
def test_a_die_hides_no_write_that_only_a_low_limit_makes(sides, use) -> None:
    for seed in range(20):
        stage = scene(f"{die(sides, seed)} {use} {FLAG} 2 SSTORE")
        stage.execute(CONTRACT, gas_limit=estimate(stage))
        assert stage.slot(CONTRACT, 2) == 2


@pytest.mark.parametrize("count", [2, 3, 8, 50])
@pytest.mark.parametrize("unit", [20_000, 100_000])
def test_a_count_that_the_gas_left_limits_is_reached(count, unit) -> None:
    stage = scene(f"{unit} GAS DIV {if_gas_exceeds(count * unit, f'POP {count}')} 0 SSTORE")
    stage.execute(CONTRACT, gas_limit=estimate(stage))
    assert stage.slot(CONTRACT, 0) == count


@pytest.mark.parametrize("unit", [1, 1_000, 1_000_000])
def test_a_total_of_the_gas_left_may_carry_into_any_byte(unit) -> None:
    total = 2**64 - 5_000_000 // unit
    assert estimate(scene(f"{unit} GAS DIV {total} ADD 0 SSTORE")) < 50_000


@pytest.mark.parametrize("before", [0, 5, 6])
def test_a_capped_record_of_the_gas_hides_no_threshold(before) -> None:
    record = f"GAS {if_gas_exceeds(5_000_000, 'POP 5000000')} 1 SSTORE"
    stage = Scene()
    program = assemble(f"900000 GAS GT 5 ADD 0 SSTORE {record}")
    stage.contract(CONTRACT, program, storage={0: before} if before else {})
    assert 900_000 < estimate(stage) < 950_000


@pytest.mark.parametrize("seed", range(40))
def test_a_wallet_pays_and_does_the_optional_work_that_it_can_afford_beside(seed) -> None:
    random = Random(seed)
    spare = random.randrange(200_000, 2_000_000)
    steps = [random.choice([TRYING, STRICT, "POP"])]
    steps += [random.choice(["", "GAS 0 0 LOG1", "ORIGIN BALANCE 0 0 LOG1"])]
    steps += [if_gas_exceeds(random.randrange(spare // 5), "7 5 SSTORE")]
    unaffordable = [
        if_gas_exceeds(spare + random.randrange(spare), "7 6 SSTORE"),
        if_gas_exceeds(spare // 2, "1200000 MLOAD"),  # begins, and runs out of gas
        calling(DEEP),
    ]
    stage = wallet(spare, " ".join([*steps, random.choice(unaffordable)]))
    stage.contract(DEEP, assemble("1200000 MLOAD 0 0 LOG0"))
    done = stage.execute(SENDER, gas_limit=estimate(stage, SENDER, **FEES), **FEES)
    assert (done.status, stage.slot(SENDER, 5)) == (1, 7)
    assert stage.entry(PAYEE).balance


def test_a_wallet_makes_its_first_payment_if_no_limit_allows_the_second() -> None:
    stage = wallet(100_000, if_gas_exceeds(4_000_000, calling(recipient(98), 70_000 * PRICE)))
    stage.execute(SENDER, gas_limit=estimate(stage, SENDER, **FEES), **FEES)
    assert stage.entry(PAYEE).balance


def test_a_wallet_that_cannot_afford_gas_and_payment_is_estimated_without_the_payment() -> None:
    stage = wallet(50_000, "ISZERO 0 SSTORE")  # noting the failure costs more than paying
    gas = estimate(stage, SENDER, **FEES)
    assert gas < 80_000
    assert stage.execute(SENDER, gas_limit=gas, **FEES).status == stage.slot(SENDER, 0) == 1
    with pytest.raises(AlwaysFails):
        estimate(wallet(50_000, STRICT), SENDER, **FEES)


@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_fees_add_no_run_to_an_ordinary_estimate(monkeypatch, program) -> None:
    made = spy(monkeypatch, estimating, "call_with_effects")
    free, runs = estimate(scene(program)), len(made)
    assert (estimate(scene(program), **FEES), len(made)) == (free, 2 * runs)
