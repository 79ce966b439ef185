"""On every shard, the history contract (EIP-2935) gives what the stored one gives in the executable specification."""

from collections.abc import Iterator

import pytest

from quarkparsec.chain.transaction import DYNAMIC_FEE
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.history_contract import HISTORY_ADDRESS, HISTORY_CODE
from quarkparsec.types import Address, Recipient, home_key
from tests.conformance import block_case
from tests.conformance.block_case import AccountContents, BlockCase, block_hash
from tests.conformance.oracles import oracles_needed
from tests.conformance.random_blocks import SYSTEM_CONTRACTS, Wallet
from tests.conformance.specification import Specification
from tests.reshard.shards import CHAIN, Shards
from tests.reshard.signing import GAS, Intent
from tests.runners.assembler import assemble
from tests.runners.scene import CHAIN_ID, ETHER

pytestmark = oracles_needed

WALLET = Wallet("historian")
SENDER = Recipient(WALLET.recipient)
HISTORY = int.from_bytes(HISTORY_ADDRESS, "big")
RING = 8191


def asking(back: int, instruction: str = "STATICCALL", value: str = "") -> str:
    """Ask for the block that lies so far back, and log the answer and whether there was one."""
    return f"{back} NUMBER SUB 0 MSTORE 32 0 32 0 {value} {HISTORY} GAS {instruction} 32 0 LOG1"


BACKS = (0, 1, 2, 257, 300, 301, 302, RING - 1, RING, RING + 1)
LOCAL = (
    " ".join(asking(back) for back in BACKS),
    f"{asking(1, 'CALL', '0')} {asking(1, 'DELEGATECALL')} {asking(1, 'CALLCODE', '0')}",
    f"{HISTORY} EXTCODEHASH {HISTORY} EXTCODESIZE 96 0 0 {HISTORY} EXTCODECOPY 96 0 LOG2",
    f"0 0 31 0 0 {HISTORY} GAS CALL 0 0 LOG1",
)
"""Programs that need no other shard."""
WITH_MONEY = (
    f"{asking(1, 'CALL', '5')} {HISTORY} BALANCE 0 0 LOG1",
    f"0 0 0 0 5 {HISTORY} GAS CALL {HISTORY} BALANCE 0 0 LOG2",
    f"{HISTORY} SELFDESTRUCT",
)


@pytest.fixture(scope="module")
def specification(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Specification]:
    with Specification(tmp_path_factory.mktemp("specification")) as running:
        yield running


def cluster(contract: Recipient, code: bytes, since: int, balance: int, any_key: bool) -> Shards:
    """Two shards that have just become four."""
    holdings = {SENDER: (0, ETHER, b""), contract: (1, 100, code)}
    holdings |= {HISTORY_ADDRESS: (0, balance, b"")} if balance else {}
    entries = {
        Address(at, home_key(at)): GenesisEntry(home_key(at), *holding, {})
        for at, holding in holdings.items()
    }
    shards = Shards(2, entries, CHAIN._replace(history_since=since, any_key=any_key))
    shards.split()
    return shards


def stored_contract(since: int, number: int, balance: int) -> AccountContents:
    """The contract before block `number`, with the slots that the programs can reach."""
    written = range(max(since - 1, number - 1 - RING), number - 1)
    reached = {(number - back) % RING for back in BACKS}
    ring = {each % RING: each for each in written if each % RING in reached}
    storage = {slot: int.from_bytes(block_hash(each), "big") for slot, each in ring.items()}
    return AccountContents(1, balance, HISTORY_CODE, storage)


@pytest.mark.parametrize(
    ("since", "number", "balance", "any_key"),
    [
        (400, 400, 0, True),
        (400, 700, 9, True),
        (1, RING + 1, 0, False),
        (1, 3 * RING + 2, 9, True),
    ],
)
def test_programs_see_the_specified_contract(
    specification: Specification,
    monkeypatch: pytest.MonkeyPatch,
    since: int,
    number: int,
    balance: int,
    any_key: bool,
) -> None:
    for index, program in enumerate(LOCAL + WITH_MONEY):
        contract, code = Recipient(b"\xca" * 19 + bytes([number % 4 + index])), assemble(program)
        shards = cluster(contract, code, since, balance, any_key)
        shards.epoch = number - 1
        intent = Intent(SENDER, contract)
        ours = shards.send(shards.sign(intent), intent)
        assert ours is not None
        monkeypatch.setattr(block_case, "NUMBER", shards.epoch)
        holdings = SYSTEM_CONTRACTS | {
            SENDER: AccountContents(balance=ETHER),
            contract: AccountContents(1, 100, code),
            HISTORY_ADDRESS: stored_contract(since, shards.epoch, balance),
        }
        raw = WALLET.sign(DYNAMIC_FEE, [CHAIN_ID, 0, 1, 100, GAS, contract, 0, b"", []])
        theirs = specification.run(BlockCase("prague", holdings, (raw,)))
        logs = tuple((log.recipient, log.topics, log.data) for log in ours.logs)
        assert theirs.executed == ((True, ours.gas_used, logs),), program
        stored = shards.own().get(Address(HISTORY_ADDRESS, home_key(HISTORY_ADDRESS)))
        kept = theirs.holdings[HISTORY_ADDRESS].balance
        assert stored == ((0, kept, b"", {}) if kept else None)
