"""What a gateway sends for payments and receipts doesn't grow with the number of slaves, and spares the master."""

import asyncio
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from cluster.bus.connection import Connection
from cluster.gateway import admission as admission_module
from cluster.gateway.router import Router
from cluster.gateway.transaction_search import TransactionSearch
from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import InvalidInput
from quarkparsec.shard.queries.blocks import entry_of
from quarkparsec.types import Hash32, Recipient, home_key
from quarkparsec.wire.session import Role
from tests.cluster.one_loop import (
    ALICE,
    BOB,
    KEYS,
    admit,
    creation,
    make_identity,
    running,
    transfer,
    until_connected,
)
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.system.attacks.forging import typed

pytestmark = pytest.mark.slow

RETURNS_A_BYTE = bytes.fromhex("60015ff3")


@pytest.fixture
def answered(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """The requests that have been answered, by their kind."""
    counts, request = Counter[str](), Connection.request

    async def counted(connection: Connection, message: Any, *rest: Any) -> Any:
        answer = await request(connection, message, *rest)
        counts[type(message).__name__] += 1
        return answer

    monkeypatch.setattr(Connection, "request", counted)
    monkeypatch.setattr("cluster.slave.calls.Calls.start", lambda _: None)
    return counts


async def until_committed(router: Router, transaction_hash: Hash32) -> None:
    async with asyncio.timeout(PATIENCE_S):
        while True:
            head_changed = router.head_changed
            found = await TransactionSearch(router).find(transaction_hash)
            if found is not None and 0 < found.epoch <= router.root.head().number:
                return
            await head_changed.wait()


def test_the_master_is_asked_about_a_new_contract_but_about_no_new_payee(
    tmp_path: Path, answered: Counter[str]
) -> None:
    payees = [Recipient(keccak(b"%d" % each)[:20]) for each in range(40)]

    async def scene() -> None:
        async with running(make_identity(tmp_path)) as (router, admission):
            async with asyncio.timeout(PATIENCE_S):
                while router.placement.needs_filter:
                    await router.key_of(Recipient(keccak(b"%d" % -answered["Locate"])[12:]))
            answered.clear()
            raws = [typed(key=BOB, to=to, nonce=nonce) for nonce, to in enumerate(payees)]
            verdicts = await admission.submit(raws)
            assert not any(isinstance(each, Exception) for each in verdicts)
            assert answered["Locate"] == 0
            created = await admit(admission, creation(ALICE, data=RETURNS_A_BYTE))
            await until_committed(router, created.transaction_hash)
            key = await router.key_of(create_address(recipient_of(ALICE), 0))
            assert (key, answered["Locate"]) == (home_key(recipient_of(ALICE)), 1)

    run_steadily(scene())


def test_batches_that_arrive_while_senders_are_recovered_share_their_messages(
    tmp_path: Path, answered: Counter[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(admission_module, "ADMISSION_BATCH_MAX", 4)
    batches = [[transfer(ALICE, BOB, 3 * at + each) for each in range(3)] for at in range(6)]
    batches[4].insert(1, b"\x02\xc0")

    async def scene() -> None:
        async with running(make_identity(tmp_path)) as (_, admission):
            decode, later = admission._decode, []

            async def decode_slowly(*arguments: Any) -> Any:
                if not later:
                    later.extend(asyncio.create_task(admission.submit(one)) for one in batches[1:])
                    await asyncio.sleep(0)
                return await decode(*arguments)

            monkeypatch.setattr(admission, "_decode", decode_slowly)
            monkeypatch.setattr(admission_module, "ADMISSION_INLINE_BYTES_MAX", 0)
            verdicts = [await admission.submit(batches[0]), *await asyncio.gather(*later)]
        assert isinstance(verdicts[4].pop(1), InvalidInput)
        del batches[4][1]
        hashes = [[each.transaction_hash for each in some] for some in verdicts]
        assert hashes == [list(map(keccak, some)) for some in batches]
        assert answered["Admit"] == 1

    run_steadily(scene())


def test_another_gateway_finds_a_transaction_without_asking_all_slaves(
    tmp_path: Path, answered: Counter[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    patience_ms = int(1_000 * PATIENCE_S)
    monkeypatch.setattr("cluster.gateway.transaction_search.POINTER_TIMEOUT_MS", patience_ms)
    monkeypatch.setattr("cluster.gateway.pointer_publisher.POINTER_WAIT_MS", patience_ms)
    identity = make_identity(tmp_path, slave_count=8, shard_count=8)
    raws = [transfer(key, key) for key in KEYS]

    async def scene() -> None:
        async with running(identity) as (router, admission):
            other = Router(identity, identity.credentials(Role.GATEWAY, "other"))
            linking, search = asyncio.create_task(other.run()), TransactionSearch(other)
            await until_connected(other, [each.name for each in identity.config.slaves])
            await admission.submit(raws)
            for raw in raws:
                await until_committed(router, keccak(raw))
            answered.clear()
            for raw in raws:
                found = await search.find(keccak(raw))
                assert found is not None
                assert entry_of(found).raw == raw
            assert answered == {
                "MultiGet": 2 * len(raws)
            }  # for the pointer, and for the transaction
            assert await search.find(keccak(b"")) is None
            linking.cancel()

    run_steadily(scene())
