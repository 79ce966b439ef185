"""Delegations are set before the first frame and stay if it fails. Each is for one account of the authority."""

from typing import Any

import pytest

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.rules import CHECKED_PLACEMENT, Permissions
from quarkparsec.chain.transaction import SET_CODE, Authorization
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import public_key_of, signer_of
from quarkparsec.runners.dispatch import execute, execute_ticketed
from quarkparsec.runners.outcome import Done, NeedKeys
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.types import LockType, Recipient, ShardKey, home_key
from quarkparsec.wire.borrowing import EntryCopy, Need
from tests.runners.assembler import assemble, returning
from tests.runners.scene import CHAIN_ID, ETHER, SENDER, Scene, done, recipient

KEY = b"\x22" * 32
AUTHORITY = Recipient(keccak(public_key_of(KEY))[12:])
HOME = home_key(AUTHORITY)
DELEGATE = recipient(3)
NOBODY = Recipient(bytes(20))


def authorization(
    delegate: Recipient = DELEGATE, nonce: int = 0, chain_id: int = CHAIN_ID
) -> Authorization:
    message = rlp.encode([rlp.scalar_bytes(chain_id), delegate, rlp.scalar_bytes(nonce)])
    signature = signer_of(KEY)(keccak(b"\x05" + message))
    r, s = int.from_bytes(signature[:32], "big"), int.from_bytes(signature[32:64], "big")
    return Authorization(chain_id, delegate, nonce, signature[64], r, s)


def scene(shard_id: int = 0, shard_count: int = 1) -> Scene:
    made = Scene(shard_id=shard_id, shard_count=shard_count)
    made.state.put(recipient(9, home=shard_id), ETHER, shard_key=shard_id)
    made.contract(DELEGATE, assemble(f"7 0 SSTORE ADDRESS {returning(1)}"), shard_key=HOME)
    return made


def authorize(
    stage: Scene,
    *authorizations: Authorization,
    to: Recipient = AUTHORITY,
    key: ShardKey = HOME,
    to_key: ShardKey | None = None,
) -> Done:
    sender = recipient(9, home=stage.shard_id)
    fields: dict[str, Any] = {"sender": sender}
    fields |= {"type": SET_CODE, "authorizations": authorizations}
    if to_key is None:
        return stage.execute(to, key=key, **fields)
    sent = stage.transaction(to, from_key=ShardKey(stage.shard_id), to_key=to_key, **fields)
    from_home = [EntryCopy(to, b"")]  # says that it is no contract
    return done(execute_ticketed(stage.working, sent, key, stage.block, sent.gas_limit, from_home))


def is_delegated(stage: Scene) -> bool:
    return stage.journal.code(AUTHORITY) == DELEGATION_PREFIX + DELEGATE


def test_an_authority_runs_its_delegates_code_on_its_own_storage() -> None:
    stage = scene()
    authorize(stage, authorization())
    assert is_delegated(stage)
    assert stage.entry(AUTHORITY).nonce == 1
    done = stage.execute(AUTHORITY, key=HOME)
    assert done.output[12:] == AUTHORITY
    assert stage.slot(AUTHORITY, 0) == 7


def test_delegating_to_the_zero_address_ends_a_delegation() -> None:
    stage = scene()
    authorize(stage, authorization(), authorization(NOBODY, nonce=1))
    assert not stage.entry(AUTHORITY).has_code
    assert stage.entry(AUTHORITY).nonce == 2


def test_a_delegation_stays_when_the_transaction_fails() -> None:
    stage = scene()
    failing = stage.contract(recipient(4), assemble("INVALID"), shard_key=HOME)
    assert authorize(stage, authorization(), to=failing).status == 0
    assert is_delegated(stage)


@pytest.mark.parametrize(
    "skipped",
    [
        authorization(nonce=1),
        authorization(chain_id=CHAIN_ID + 1),
        authorization()._replace(r=0),
        authorization()._replace(s=2**255),
        authorization(nonce=2**64 - 1),
    ],
    ids=["nonce", "chain", "r", "high s", "highest nonce"],
)
def test_an_invalid_authorization_is_skipped(skipped: Authorization) -> None:
    stage = scene()
    assert authorize(stage, skipped).status == 1
    assert not is_delegated(stage)


@pytest.mark.parametrize(
    ("given", "access_gas"),
    [
        (authorization(), 100),
        (authorization(nonce=1), 100),
        (authorization(nonce=2**64 - 2), 100),
        (authorization(nonce=2**64 - 1), 2_600),
        (authorization(chain_id=CHAIN_ID + 1), 2_600),
        (authorization()._replace(r=0), 2_600),
    ],
    ids=["valid", "nonce", "second highest nonce", "highest nonce", "chain", "r"],
)
def test_an_authority_is_warm_unless_it_is_skipped_before_its_recovery(
    given: Authorization, access_gas: int
) -> None:
    stage = scene()
    reader = stage.contract(recipient(4), assemble(f"0x{AUTHORITY.hex()} BALANCE"), shard_key=HOME)
    assert authorize(stage, given, to=reader).gas_used == 21_000 + 25_000 + 3 + access_gas


def test_an_authorization_for_any_chain_is_valid() -> None:
    stage = scene()
    authorize(stage, authorization(chain_id=0))
    assert is_delegated(stage)


def test_a_contract_cannot_delegate() -> None:
    stage = scene()
    stage.state.put(AUTHORITY, code=b"\x00")
    authorize(stage, authorization())
    assert stage.journal.code(AUTHORITY) == b"\x00"


def test_authorities_can_have_any_key() -> None:
    stage = scene(HOME % 2, shard_count=2)
    other = stage.contract(recipient(4, home=HOME % 2), b"\0", shard_key=HOME + 2)
    authorize(stage, authorization(), to=other, key=ShardKey(HOME + 2))
    assert is_delegated(stage)


def test_an_authority_of_another_shard_is_borrowed() -> None:
    away = 1 - HOME % 2
    stage = scene(away, shard_count=2)
    sender = recipient(9, home=away)
    fields = {"sender": sender, "type": SET_CODE, "authorizations": (authorization(),)}
    outcome = stage.outcome(sender, key=ShardKey(away), **fields)
    assert isinstance(outcome, NeedKeys)
    assert outcome.needs == (Need(AUTHORITY, HOME, LockType.WRITE),)


def test_an_existing_authority_costs_half() -> None:
    new, old = scene(), scene()
    old.state.put(AUTHORITY, 1, shard_key=HOME)
    first, second = (authorize(stage, authorization(), to=NOBODY) for stage in (new, old))
    assert first.gas_used == 46_000
    assert second.gas_used == 46_000 - min(12_500, 46_000 // 5)


def test_a_delegate_that_is_a_precompiled_contract_is_empty_code() -> None:
    stage = scene()
    sha256 = Recipient(bytes(19) + b"\x02")
    authorize(stage, authorization(sha256))
    assert stage.execute(AUTHORITY, key=HOME).output == b""


AWAY = ShardKey(HOME + 1)
"""A key of the shard that isn't AUTHORITY's home, if there are two."""


def is_delegated_away(*authorizations: Authorization, held: int | None, to_key: int) -> bool:
    """Whether they set the code of AUTHORITY's account under `to_key`. `held`: the key of the one that exists."""
    stage = scene(AWAY % 2, shard_count=2)
    if held is not None:
        stage.state.put(AUTHORITY, 1, shard_key=held)
    authorize(stage, *authorizations, key=ShardKey(to_key), to_key=ShardKey(to_key))
    account = stage.working.changes().get(AUTHORITY)
    return account is not None and account.account is not None and account.account.has_code


def test_an_authorization_for_a_shard_key_applies_to_the_account_with_it() -> None:
    signed = authorization(chain_id=key_chain_id(CHAIN_ID, AWAY))
    assert is_delegated_away(signed, held=AWAY, to_key=AWAY)
    assert not is_delegated_away(signed, held=AWAY ^ 2, to_key=AWAY ^ 2)
    assert not is_delegated_away(signed, held=None, to_key=AWAY)


@pytest.mark.parametrize("chain_id", [0, CHAIN_ID])
@pytest.mark.parametrize("held", [AWAY, None])
def test_an_authorization_for_the_cluster_only_applies_at_home(
    chain_id: int, held: int | None
) -> None:
    assert not is_delegated_away(authorization(chain_id=chain_id), held=held, to_key=AWAY)


def test_an_authorization_for_a_shard_key_of_another_cluster_is_skipped() -> None:
    stage = scene()
    stage.state.put(AUTHORITY, 1, shard_key=HOME)
    authorize(stage, authorization(chain_id=key_chain_id(CHAIN_ID + 1, HOME)))
    assert not is_delegated(stage)
    authorize(stage, authorization(chain_id=key_chain_id(CHAIN_ID, HOME)))
    assert is_delegated(stage)


SWEEPER = assemble("0 0 0 0 SELFBALANCE ORIGIN GAS CALL")
LISTS = {
    "denied": (Permissions(denied_senders=frozenset({AUTHORITY})), False),
    "not allowed": (Permissions(senders=frozenset({SENDER})), False),
    "allowed": (Permissions(senders=frozenset({SENDER, AUTHORITY})), True),
}


@pytest.mark.parametrize("revision", [CHECKED_PLACEMENT - 1, CHECKED_PLACEMENT])
@pytest.mark.parametrize(
    "way", ["an authorization", "an earlier delegation", "a call by a contract"]
)
@pytest.mark.parametrize("standing", LISTS)
def test_an_account_that_may_not_send_spends_nothing_by_delegating(
    standing: str, way: str, revision: int
) -> None:
    permissions, may_send = LISTS[standing]
    stage, relay = Scene(permissions=permissions), recipient(4)
    stage.contract(DELEGATE, SWEEPER)
    stage.contract(relay, assemble(f"0 0 0 0 CALLVALUE {int.from_bytes(AUTHORITY)} GAS CALL"))
    is_new = way == "an authorization"
    stage.state.put(
        AUTHORITY, ETHER, code=b"" if is_new else DELEGATION_PREFIX + DELEGATE, shard_key=HOME
    )
    fields: dict[str, Any] = (
        {"type": SET_CODE, "authorizations": (authorization(),)} if is_new else {}
    )
    sent = stage.transaction(relay if "contract" in way else AUTHORITY, value=5, **fields)
    outcome = execute(stage.working, sent, HOME, stage.block._replace(revision=revision))
    assert isinstance(outcome, Done)
    assert outcome.status == 1
    spends = may_send or revision < CHECKED_PLACEMENT
    assert stage.entry(AUTHORITY).balance == (0 if spends else ETHER + 5)
    assert is_delegated(stage) == (spends or not is_new)
