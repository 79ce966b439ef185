"""Additions to rows of other shards travel like money: in the same epoch, without locks."""

from random import Random

from quarkparsec.chain.legs import CreditsFrom
from quarkparsec.runners.evm.faults import Revert
from quarkparsec.runners.host import Host
from quarkparsec.shard.candidate import Candidate
from quarkparsec.types import Recipient, home_key
from quarkparsec.wire.borrowing import RowCredit
from tests.runners.python_machine import account, arguments, program, slot, word
from tests.runners.python_token import MINT, PAY, balance_of, order
from tests.shard.four_shards import PEOPLE, home_of, sign
from tests.shard.token_shards import AT, TokenShards

ALICE, BOB, _ = PEOPLE[0]
DORA = PEOPLE[2][0]
EVE = PEOPLE[3][0]


def credit_of(holder: Recipient, amount: int) -> RowCredit:
    place = balance_of(AT, holder)
    return RowCredit.of(place.account + place.slot, amount)


def shards_with_rich_alice(code: bytes | None = None) -> TokenShards:
    """Alice has 100, and her shard has the contract's code."""
    token_shards = TokenShards() if code is None else TokenShards(code)
    token_shards.send(ALICE, MINT, ALICE, 100)
    return token_shards


def test_a_payment_to_another_shard_needs_no_ticket() -> None:
    token_shards = shards_with_rich_alice()
    settled = token_shards.send(ALICE, PAY, DORA, 30)
    assert not settled.legs(object)
    assert (token_shards.balance(ALICE), token_shards.balance(DORA)) == (70, 30)
    credit = credit_of(DORA.recipient, 30)
    assert settled.block(0).legs.row_credits == (credit,)
    assert settled.block(2).legs.credits == (CreditsFrom(home_of(ALICE.recipient), (credit,)),)


def test_the_payments_of_a_block_arrive_as_one_sum() -> None:
    token_shards = shards_with_rich_alice()
    nonce = token_shards.shards.nonce(ALICE.recipient)
    payments = [
        sign(ALICE, nonce + index, AT, data=order(PAY, DORA.recipient, 10 + index))
        for index in range(3)
    ]
    money = sign(ALICE, nonce + 3, DORA.recipient, value=5)
    settled = token_shards.shards.run(*payments, money, random=Random(1), lost=0.3, repeated=0.3)
    assert token_shards.balance(DORA) == 33
    ((_, (first, second)),) = settled.block(2).legs.credits
    assert (first.amount, second) == (5, credit_of(DORA.recipient, 33))


def test_the_payments_arrive_although_money_is_refused() -> None:
    """Nobody has told the sender's shard that there is a contract at `AT`."""
    token_shards = shards_with_rich_alice()
    nonce = token_shards.shards.nonce(BOB.recipient)
    refused = Candidate(sign(BOB, nonce, AT, value=5), home_key(AT))
    payment = sign(ALICE, 1, AT, data=order(PAY, EVE.recipient, 30))
    settled = token_shards.shards.run(refused, payment)
    assert settled.places(refused.transaction) == []
    assert settled.done(payment).receipt.status == 1
    assert token_shards.balance(EVE) == 30


@program
def _change_minds(host: Host) -> None:
    """(who): credit somebody from two calls, of which one fails."""
    if host.caller == host.contract:
        host.credit_row(account(host, 0), slot(1), word(host, 1))
        if word(host, 1) == 7:
            raise Revert
        return
    for amount in (5, 7):
        host.call(host.contract, arguments(account(host, 0), amount))


def test_what_a_failed_call_has_added_does_not_travel() -> None:
    token_shards = TokenShards(_change_minds)
    call = arguments(DORA.recipient)
    settled = token_shards.run(sign(ALICE, 0, AT, data=call))
    assert settled.block(0).legs.row_credits == (credit_of(DORA.recipient, 5),)
    assert token_shards.balance(DORA) == 5


@program
def _credit_and_look(host: Host) -> None:
    """(who): credit somebody twice, and say what they have then."""
    for _ in range(2):
        host.credit_row(account(host, 0), slot(1), 5)
    host.log((), host.load_row(account(host, 0), slot(1)).to_bytes(32, "big"))


def test_a_transaction_sees_what_it_has_added_itself() -> None:
    token_shards = TokenShards(_credit_and_look)
    for nonce, total in enumerate((10, 20)):
        call = sign(ALICE, nonce, AT, data=arguments(DORA.recipient))
        settled = token_shards.run(call)
        (log,) = settled.done(call).receipt.logs
        assert int.from_bytes(log.data, "big") == token_shards.balance(DORA) == total
        assert settled.block(0).legs.row_credits == ()


def test_a_payment_to_a_shard_that_is_away_waits_for_it() -> None:
    token_shards = shards_with_rich_alice()
    payment = sign(
        ALICE, token_shards.shards.nonce(ALICE.recipient), AT, data=order(PAY, EVE.recipient, 30)
    )
    candidate = token_shards.shards.candidate(payment)
    for _ in range(2):
        settled = token_shards.shards.run(candidate, present=(0, 1, 2))
        assert settled.places(payment) == []
        assert settled.blocks[home_of(ALICE.recipient)].stuck == {payment.hash}
        (candidate, *_) = (*settled.learned, candidate)
    assert token_shards.balance(ALICE) == 100
    assert token_shards.shards.run(candidate).done(payment).receipt.status == 1
    assert (token_shards.balance(ALICE), token_shards.balance(EVE)) == (70, 30)
