"""`verify` says who has paid whom how much."""

import pytest
from eth_account import Account

from cluster.commands.verifying.proofs import ProvenReceipt
from cluster.commands.verifying.verify import receipt_lines
from quarkparsec.chain.permissions.roles import MINTER
from quarkparsec.crypto.keccak import keccak
from tests.simulation.theft.joining import truth

PAYER, PAYEE, TOKEN = Account.from_key(b"\1" * 32), "0x" + "22" * 20, "0x" + "33" * 20


def lines(status=1, logs=(), **fields):
    true = truth(True)
    fields = {
        "to": PAYEE,
        "gas": 90_000,
        "gasPrice": 1,
        "nonce": 0,
        "chainId": true.genesis.chain_id,
    } | fields
    raw = bytes(PAYER.sign_transaction(fields).raw_transaction)
    return list(
        receipt_lines(
            ProvenReceipt(true.proof().check(true.genesis, None), raw, 0, status, 21_000, logs)
        )
    )


@pytest.mark.parametrize(
    ("value", "ether"), [(0, "0"), (10**20, "100"), (10**18 + 1, "1.000000000000000001")]
)
def test_a_payment_has_its_sender_its_recipient_and_its_exact_value(value, ether):
    assert lines(value=value)[-3:] == [
        f"from     {PAYER.address.lower()}",
        f"to       {PAYEE}",
        f"value    {value} wei ({ether} ether)",
    ]


def test_a_failed_transaction_has_paid_nothing():
    assert lines(0, value=5, to=b"")[-2:] == [
        "to       a new contract",
        "value    0 wei, because the transaction has failed; it offered 5",
    ]


def test_transfers_of_tokens_are_named_with_the_contract_that_reports_them():
    topics = [keccak(b"Transfer(address,address,uint256)"), bytes(32), bytes(12) + b"\x22" * 20]
    seven, token = (7).to_bytes(32), b"\x33" * 20
    logs = [(token, topics, seven), (token, [*topics, seven], b""), (token, topics[:1], seven)]
    assert lines(logs=logs)[-2:] == [
        f"token    {TOKEN} reports {what} from 0x{'00' * 20} to {PAYEE}"
        for what in ("7 units", "item 7")
    ]


def test_only_the_minters_own_event_counts_as_a_mint():
    topics = [
        keccak(b"NativeCoinMinted(address,address,uint256)"),
        bytes(32),
        bytes(12) + b"\x22" * 20,
    ]
    logs = [(each, topics, (10**18).to_bytes(32)) for each in (MINTER, b"\x33" * 20)]
    assert lines(logs=logs)[-2:] == [
        "value    0 wei (0 ether)",
        f"minted   {10**18} wei (1 ether) for {PAYEE}",
    ]
