"""Scenarios of a token in Lua, whose balances are rows, and of a spread token."""

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.rows import row_of
from quarkparsec.runners.lua import deployable
from quarkparsec.state.spreading import SPREAD_ADDRESS, part_of
from quarkparsec.types import home_key, shard_of
from quarkparsec.wire.lanes import Credits, CreditsResponse
from tests.simulation import spread_tokens, tokens
from tests.simulation.contracts import TALLY
from tests.simulation.scenarios.scene import scenario
from tests.simulation.scenarios.tickets import lend
from tests.simulation.scenery import relay_of
from tests.simulation.spread_tokens import EVERYTHING, TAKE, TRANSFER, slot_of
from tests.simulation.tokens import order
from tests.simulation.traffic import CALL_GAS, CREATION_GAS

LUA_GAS = 2 * CALL_GAS


def _mint_gold(scene):
    """Returns the token, and a user of shard 0 who has 10 of it."""
    holder = scene.user(0)
    token = create_address(holder.recipient, 0)
    scene.send(holder, None, 0, deployable(tokens.SOURCE), tokens.CREATION_GAS)
    scene.settle()
    scene.send(holder, token, 0, order("mint(uint256)", 10), LUA_GAS)
    scene.settle()
    return token, holder


@scenario(shards=2, is_plain=False)
def the_answer_to_row_credits_is_lost(scene):
    token, holder = _mint_gold(scene)
    scene.pay(scene.user(1), scene.user(1, 1))
    data = order("transfer(address,uint256)", scene.user(1).recipient, 3)
    answer = scene.hold(CreditsResponse)
    scene.send(holder, token, 0, data, LUA_GAS)
    answer.until_caught().drop()
    assert scene.until_seen(Credits).row_credits


@scenario(shards=2, is_plain=False)
def a_call_fails_after_its_first_row_credit(scene):
    token, holder = _mint_gold(scene)
    payees = scene.user(1).recipient, scene.user(1, 1).recipient
    data = order("payAll(address[],uint256)", 64, 7, len(payees), *payees)
    scene.send(holder, token, 0, data, LUA_GAS)


@scenario(shards=2, is_plain=False)
def an_account_without_money_gets_its_first_row(scene):
    """The payer's account of rows has money, so it isn't empty in any case."""
    token, holder = _mint_gold(scene)
    scene.pay(holder, row_of(token, holder.recipient, bytes(32)).account)
    scene.send(holder, token, 0, order("mint(uint256)", 10), LUA_GAS)
    data = order("transfer(address,uint256)", scene.user(0, 1).recipient, 3)
    scene.send(holder, token, 0, data, LUA_GAS)


def _create_a_spread_token(scene):
    """Returns the token, and the user who has all of it."""
    holder = scene.user(0)
    scene.send(holder, None, 0, spread_tokens.NEW_TOKEN, CREATION_GAS, listed=(SPREAD_ADDRESS,))
    scene.settle()
    return create_address(holder.recipient, 0), holder


@scenario(shards=4, spreads=True)
def a_balance_is_cleared_from_every_shard(scene):
    token, holder = _create_a_spread_token(scene)
    payer = holder.recipient
    for shard in range(4):
        payee = scene.user(shard, 1).recipient
        scene.send(scene.user(shard, 2), token, 0, order(TAKE, payee, EVERYTHING, 0, payer))
        scene.settle()
        payer = payee


@scenario(shards=2, splits=1, spreads=True)
def a_spread_token_is_used_around_a_split(scene):
    token, holder = _create_a_spread_token(scene)
    scene.split()
    scene.settle()
    for shard in range(4):
        scene.send(scene.user(shard, 1), token, 0, order(TRANSFER, holder.recipient, 0, 0))


@scenario(shards=2, spreads=True)
def a_part_is_touched(scene):
    token, holder = _create_a_spread_token(scene)
    part = part_of(token, slot_of(holder.recipient))
    scene.send(scene.user(shard_of(home_key(part), 2), 1), part)


@scenario(shards=1, spreads=True)
def a_word_of_a_part_is_written_twice(scene):
    token, holder = _create_a_spread_token(scene)
    scene.send(holder, token, 0, order(TRANSFER, holder.recipient, 1, 0))


@scenario(shards=4, spreads=True)
def a_shard_runs_on_a_part_that_it_has_lent(scene):
    lender = shard_of(home_key(part_of(TALLY, bytes(32))), 4)
    borrower, first, second = (each for each in range(4) if each != lender)

    def calls():
        scene.call(scene.user(first), relay_of(borrower), TALLY)
        scene.call(scene.user(second), relay_of(lender), TALLY)

    commit = lend(scene, lender, borrower, rival=lender, calls=calls)
    scene.wait(100)
    commit.release()
