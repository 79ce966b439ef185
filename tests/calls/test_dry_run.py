"""A dry run finds everything that a transaction reads or writes, in whatever shard."""

from __future__ import annotations

from typing import Any, Final

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.types import Recipient, ShardKey, home_key
from quarkparsec.wire.borrowing import Need, code_key_of
from tests.broker.lock_keys import read, write
from tests.calls.cluster_in_memory import ClusterInMemory, first_stores, genesis_with
from tests.runners.assembler import assemble
from tests.shard.neighbours import PEOPLE, SHARD_COUNT, contract_at, sign
from tests.shard.programs import REFUSER, calling, creating, storing, word_of

ALICE: Final = PEOPLE[0][0]
DORA, EVE = PEOPLE[1][0].recipient, PEOPLE[2][0].recipient
NEAR, FAR = contract_at(0), contract_at(2)
NOBODY: Final = contract_at(1, 9)


def slot(recipient: Recipient, number: int) -> bytes:
    return recipient + number.to_bytes(32, "big")


def cluster_with(contracts: dict[Recipient, bytes], **fields: Any) -> ClusterInMemory:
    """A cluster with these contracts, Alice, Dora and Eve. `fields` are for all contracts."""
    alloc: dict[Recipient, dict[str, Any]] = {
        who: {"balance": hex(10**18)} for who in (ALICE.recipient, DORA, EVE)
    }
    for at, code in contracts.items():
        alloc.setdefault(at, {"nonce": "0x1", "balance": "0x9"} | fields)
        alloc[at]["code"] = "0x" + code.hex()
    genesis = genesis_with(alloc, SHARD_COUNT)
    return ClusterInMemory(genesis, first_stores(genesis))


def needs_of_call(cluster: ClusterInMemory, to: Recipient | None = NEAR) -> list[Need]:
    """What Alice's call needs, without her own account. Every shard gives the same answer."""
    transaction = sign(ALICE, 0, to, data=storing(5))
    key = cluster.key_of(to or ALICE.recipient)
    answers = {cluster.dry_run(shard, transaction, key) for shard in range(SHARD_COUNT)}
    (needs,) = answers
    (own,) = write(ALICE.recipient)
    assert own in needs
    return [need for need in needs if need != own]


def test_what_is_written_needs_a_lock_for_writing_and_what_is_read_one_for_reading() -> None:
    near = f"{word_of(EVE)} BALANCE {word_of(NOBODY)} BALANCE 0 0 0 0 7 {word_of(FAR)} GAS CALL"
    far = f"1 SLOAD 1 ADD 2 SSTORE 0 0 0 0 1 {word_of(DORA)} GAS CALL"
    cluster = cluster_with({NEAR: assemble(near), FAR: assemble(far)})
    assert needs_of_call(cluster) == sorted(
        [
            *read(code_key_of(NEAR), EVE, NOBODY, code_key_of(FAR), slot(FAR, 1)),
            *write(NEAR, FAR, slot(FAR, 2), DORA),
        ]
    )


def test_what_a_reverted_call_has_touched_is_needed_too() -> None:
    cluster = cluster_with({NEAR: calling(FAR), FAR: REFUSER})
    found = [need for need in needs_of_call(cluster) if need.recipient == FAR]
    assert found == sorted([*read(FAR, code_key_of(FAR)), *write(slot(FAR, 0))])


@pytest.mark.parametrize("to", [None, FAR], ids=["a creation", "a factory"])
def test_a_new_contract_needs_its_address_but_none_of_its_own_slots(to: Recipient | None) -> None:
    cluster = cluster_with({FAR: creating(storing(5))})
    contract = create_address(*((ALICE.recipient, 0) if to is None else (FAR, 1)))
    found = needs_of_call(cluster, to)
    assert [need for need in found if need.recipient == contract] == [*write(contract)]


def test_a_contract_is_needed_where_it_lives() -> None:
    key = ShardKey(0x33)
    cluster = cluster_with({NEAR: calling(FAR), FAR: assemble("0 SLOAD STOP")}, shard_key=hex(key))
    found = needs_of_call(cluster)
    assert home_key(FAR) != key
    assert {need.shard_key for need in found} == {key}
    assert {need.key for need in found if need.recipient == FAR} == {
        FAR,
        slot(FAR, 0),
        code_key_of(FAR),
    }


def test_a_user_who_delegates_needs_the_code_of_the_delegate() -> None:
    cluster = cluster_with(
        {NEAR: calling(EVE), EVE: DELEGATION_PREFIX + FAR, FAR: assemble("3 4 SSTORE STOP")}
    )
    found = needs_of_call(cluster)
    assert set(found) >= {*read(EVE, FAR, code_key_of(FAR)), *write(slot(EVE, 4))}
