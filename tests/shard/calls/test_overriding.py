"""What a call assumes is true for it, wherever the accounts live, and for nobody else."""

from typing import Any, Final

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.errors import Rejected
from quarkparsec.runners.lua import PREFIX
from quarkparsec.runners.lua.interface import signature_of
from quarkparsec.shard.blocks import rows
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, ShardKey, Slot, home_key
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.overrides import AccountOverride, BlockOverrides, Overrides
from quarkparsec.wire.queries import CallResponse, EstimateGas, UnsignedCall
from tests.runners.assembler import assemble, returning
from tests.shard.calls.cluster_in_memory import (
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)
from tests.shard.four_shards import SHARD_COUNT
from tests.shard.programs import calling

SHARDS: Final = range(SHARD_COUNT)
CONTRACT: Final = Recipient(b"\x31" * 20)
"""A contract that has the words 1 and 2 in its first slots, and returns them."""
NOBODY: Final = Recipient(b"\x98" * 20)
"""At home in another shard."""
SHA256, IDENTITY = (Recipient(bytes(19) + bytes([number])) for number in (2, 4))
READS: Final = assemble(f"1 SLOAD 0 SLOAD {returning(2)}")


@pytest.fixture(scope="module")
def cluster() -> ClusterInMemory:
    words = {"0x0": "0x1", "0x1": "0x2"}
    contract = {"nonce": "0x1", "code": "0x" + READS.hex(), "storage": words}
    genesis = genesis_with({CONTRACT: contract}, SHARD_COUNT)
    return ClusterInMemory(genesis, first_stores(genesis))


def assuming(*accounts: AccountOverride, **block: Any) -> Overrides:
    return Overrides(accounts, BlockOverrides(**block))


def account(recipient: Recipient, **fields: Any) -> AccountOverride:
    return AccountOverride(recipient, **fields)


def slot(number: int) -> Slot:
    return Slot(number.to_bytes(32, "big"))


def word(number: int) -> Hash32:
    return Hash32(number.to_bytes(32, "big"))


def call(to: Recipient | None, **fields: Any) -> UnsignedCall:
    return message(NOBODY, to, home_key(to or NOBODY), **fields)


def ask(cluster: ClusterInMemory, call: UnsignedCall, overrides: Overrides) -> CallResponse:
    """The answer, which is the same in all shards."""
    first, *others = [cluster.handle(shard, call, overrides=overrides) for shard in SHARDS]
    assert others == [first] * len(others)
    return first


def numbers(answer: CallResponse) -> list[int]:
    assert not answer.error
    output = answer.output
    return [int.from_bytes(output[at : at + 32], "big") for at in range(0, len(output), 32)]


def test_some_words_of_a_storage_are_replaced_or_all(cluster: ClusterInMemory) -> None:
    changes = {slot(1): word(7)}
    some = assuming(account(CONTRACT, storage=changes))
    every = assuming(account(CONTRACT, storage=changes, replaces_storage=True))
    assert numbers(ask(cluster, call(CONTRACT), some)) == [1, 7]
    assert numbers(ask(cluster, call(CONTRACT), every)) == [0, 7]
    assert numbers(ask(cluster, call(CONTRACT), Overrides())) == [1, 2]


def test_code_runs_where_there_is_none_and_is_seen_by_contracts_elsewhere(
    cluster: ClusterInMemory,
) -> None:
    here, there = Recipient(b"\x41" * 20), Recipient(b"\x42" * 20)
    overrides = assuming(
        account(here, code=calling(there)),
        account(there, code=assemble("7 0 SSTORE STOP"), storage={slot(0): word(7)}),
    )
    cold = ask(cluster, call(here), overrides)
    changed = assuming(overrides.accounts[0], account(there, code=assemble("8 0 SSTORE STOP")))
    assert ask(cluster, call(here), changed).gas_used > cold.gas_used


def test_a_contract_in_lua_can_be_assumed(cluster: ClusterInMemory) -> None:
    source = b'contract { "function seven() returns (uint256)" }\nfunction seven() return 7 end'
    asked = call(NOBODY, data=signature_of("function seven()").selector)
    assert numbers(ask(cluster, asked, assuming(account(NOBODY, code=PREFIX + source)))) == [7]


def test_a_sender_can_have_money_and_a_nonce(cluster: ClusterInMemory) -> None:
    rich = assuming(account(NOBODY, balance=to_amount(5), nonce=9))
    paying = call(CONTRACT, value=b"\x05")
    assert numbers(ask(cluster, paying, rich)) == [1, 2]
    with pytest.raises(Rejected, match="insufficient funds"):
        ask(cluster, paying, Overrides())
    created = ask(cluster, call(None, data=assemble(f"ADDRESS {returning(1)}")), rich).output
    assert created[12:] == create_address(NOBODY, 9)


def test_whoever_has_all_the_money_there_can_be_can_still_be_paid(
    cluster: ClusterInMemory,
) -> None:
    everything = to_amount(2**256 - 1)
    code = assemble(f"SELFBALANCE {returning(1)}")
    overrides = assuming(
        account(CONTRACT, balance=everything, code=code), account(NOBODY, balance=everything)
    )
    paying = call(CONTRACT, value=to_amount(2**240))
    assert numbers(ask(cluster, paying, overrides)) == [2**241]


def test_an_account_that_is_named_with_a_key_has_the_money_there(cluster: ClusterInMemory) -> None:
    key = ShardKey(home_key(NOBODY) + 1)
    rich = assuming(account(NOBODY, balance=to_amount(5)))
    named = message(NOBODY, CONTRACT, home_key(CONTRACT), key, value=b"\x05")
    assert numbers(ask(cluster, named, rich)) == [1, 2]


def test_an_estimate_takes_overrides_as_a_call_does(cluster: ClusterInMemory) -> None:
    rich = assuming(account(NOBODY, balance=to_amount(10**18)))
    wanted = call(CONTRACT, value=b"\x05", max_fee_per_gas=to_amount(10**9))
    for shard in SHARDS:
        answer = cluster.handle(shard, wanted, EstimateGas, rich)
        assert answer.gas_used > 21_000
        with pytest.raises(Rejected, match="insufficient funds"):
            cluster.handle(shard, wanted, EstimateGas)


def test_a_call_sees_the_block_that_it_assumes(cluster: ClusterInMemory) -> None:
    names = "BLOBBASEFEE BASEFEE PREVRANDAO COINBASE GASLIMIT TIMESTAMP NUMBER"
    looks = account(NOBODY, code=assemble(f"{names} {returning(7)}"), balance=to_amount(10**18))
    overrides = assuming(
        looks,
        number=1,
        timestamp=2,
        gas_limit=Gas(3),
        coinbase=Recipient(bytes(19) + b"\x04"),
        prevrandao=word(5),
        base_fee=to_amount(6),
        blob_base_fee=to_amount(0),
    )
    paying = call(NOBODY, max_fee_per_gas=to_amount(9))
    assert numbers(ask(cluster, paying, overrides)) == [1, 2, 3, 4, 5, 6, 0]


def test_blocks_after_the_state_have_no_hash(cluster: ClusterInMemory) -> None:
    for number in range(3):
        for store in cluster.stores.values():
            store.write({rows.epoch_key(rows.ROOT, Epoch(number)): word(number + 5)}, sync=False)
    code = assemble(f"1 BLOCKHASH 0 BLOCKHASH {returning(2)}")
    later = assuming(account(NOBODY, code=code), number=2)
    assert numbers(ask(cluster, call(NOBODY), later)) == [5, 0]


def test_a_precompiled_contract_moves_and_code_takes_its_place(cluster: ClusterInMemory) -> None:
    moved = account(IDENTITY, precompile_to=NOBODY, code=assemble(f"7 {returning(1)}"))
    here, there = (
        ask(cluster, call(to, data=b"\x09" * 32), assuming(moved)) for to in (IDENTITY, NOBODY)
    )
    assert numbers(here) == [7]
    assert there.output == b"\x09" * 32
    replaced = account(SHA256, balance=b"")
    assert ask(cluster, call(SHA256), assuming(replaced)).output == b""


def test_only_precompiled_contracts_move_and_only_to_free_places(cluster: ClusterInMemory) -> None:
    with pytest.raises(Rejected, match="is not a precompile"):
        ask(cluster, call(NOBODY), assuming(account(CONTRACT, precompile_to=NOBODY)))
    moved = account(IDENTITY, precompile_to=CONTRACT)
    with pytest.raises(Rejected, match="is already overridden"):
        ask(cluster, call(NOBODY), assuming(moved, account(CONTRACT, nonce=1)))


def test_a_lone_tip_is_paid_on_top_of_the_base_fee(cluster: ClusterInMemory) -> None:
    overrides = assuming(
        account(CONTRACT, code=assemble(f"BASEFEE GASPRICE {returning(2)}")),
        account(NOBODY, balance=to_amount(10**18)),
        base_fee=to_amount(10),
    )
    tipping = call(CONTRACT, max_priority_fee_per_gas=to_amount(3))
    assert numbers(ask(cluster, tipping, overrides)) == [13, 10]


def test_earlier_blocks_can_have_other_hashes(cluster: ClusterInMemory) -> None:
    code = assemble(f"8 BLOCKHASH 7 BLOCKHASH {returning(2)}")
    overrides = assuming(account(CONTRACT, code=code), number=9, block_hashes=((7, word(5)),))
    assert numbers(ask(cluster, call(CONTRACT), overrides)) == [5, 0]


def test_a_creation_has_no_authorizations(cluster: ClusterInMemory) -> None:
    creation = call(None, authorizations=[(b"", CONTRACT, 0, 0, b"\x01", b"\x01")])
    with pytest.raises(Rejected, match="cannot be used to create contract"):
        ask(cluster, creation, Overrides())
