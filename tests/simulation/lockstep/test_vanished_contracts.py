"""Payments to an address whose creation has left no contract.

A gateway still expects one there, and guesses the creator's key. Before revision 4, a payment that named another key
ran under that guess, and its money was stored in a shard that doesn't own the named key.
"""

from contextlib import contextmanager
from itertools import count, product

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.rules import LATEST_REVISION, ChainRules
from quarkparsec.jsonrpc.gateway.routing import Placement
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.candidate import candidates_of
from quarkparsec.shard.shard_chain import ShardChain
from quarkparsec.state.tables import account_key
from quarkparsec.types import home_key
from quarkparsec.wire.root_queries import Location
from tests.runners.assembler import assemble
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.place_scenes import genesis_for
from tests.simulation.lockstep.scenes import GAS, user
from tests.simulation.wallet import CHAIN_ID

CREATOR, PAYER = user(0), user(2)
ENDINGS = {"destroyed": assemble("CALLER SELFDESTRUCT"), "reverted": assemble("0 0 REVERT")}
MONEY = 1_000
OWN_KEY = home_key(PAYER.recipient)


@contextmanager
def revision_3():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ChainRules.revised, "__defaults__", (3,))
        yield


class Chain:
    """A producer, a follower, and a gateway's guesses."""

    def __init__(self, calls="any_key"):
        self.genesis = genesis_for(4, contract_calls=calls)
        disks = new_disks(self.genesis)
        self.producer = Cluster(self.genesis, disks)
        self.follower = Cluster(self.genesis, disks, follows=True)
        self._placement = Placement(self.genesis)
        self._creations, self._payments = count(), count()

    def vanish(self, home, ending="destroyed"):
        """An address with its home in a shard, at which a creation has left nothing."""
        while True:
            nonce = next(self._creations)
            self.send(CREATOR.sign(nonce, None, 1, ENDINGS[ending], GAS))
            if home_key(address := create_address(CREATOR.recipient, nonce)) % 4 == home:
                return address

    def payment(self, to, key, gas=GAS):
        nonce = next(self._payments)
        if key is None:
            return PAYER.sign(nonce, to, MONEY, b"", gas)
        return PAYER.sign_native(nonce, OWN_KEY, to, key, MONEY, gas)

    def send(self, *sent):
        placement, producer = self._placement, self.producer
        homes = {each: Location(home_key(each), False) for each in placement.recipients_of(sent)}
        submissions = placement.submissions(sent, homes, len(producer.shards))
        placement.remember(zip(sent, [each.frame_key for each in submissions], strict=True))
        producer.send(candidates_of(submissions, CHAIN_ID))

    def balance(self, recipient, key):
        """What the shard of a key has under it."""
        state = self.producer.state
        account = state.get((key % len(self.producer.shards), account_key(recipient)))
        return account.balance if account and account.shard_key == key else 0

    def check_follower(self, revision):
        producer, follower = self.producer, self.follower
        numbers = range(follower.chain.head_number() + 1, producer.chain.head_number() + 1)
        assert producer.chain.head().revision == revision
        assert follower.follow([*map(producer.block, numbers)]) is None
        assert follower.state == producer.state
        assert not producer.faults


def pay_every_way(chain, address, named):
    """Twice under a key, and twice at home."""
    for key, gas in product((named, None), (21_000, GAS)):
        chain.send(chain.payment(address, key, gas))
    assert chain.balance(address, named) == 2 * MONEY
    assert chain.balance(address, home_key(address)) == 2 * MONEY
    chain.check_follower(LATEST_REVISION)


@pytest.mark.parametrize("calls", ["any_key", "same_key"])
@pytest.mark.parametrize("ending", ENDINGS)
def test_money_arrives_under_the_named_key_wherever_creator_and_home_are(calls, ending):
    chain = Chain(calls)
    for home, key in ((0, OWN_KEY), (0, 1), (2, 4), (2, 3), (3, OWN_KEY), (3, 4), (3, 1)):
        pay_every_way(chain, chain.vanish(home, ending), key)


@pytest.mark.parametrize("splits", [False, True])
def test_an_address_of_revision_3_is_paid_under_the_latest_revision(splits):
    with revision_3():
        chain = Chain()
        addresses = [chain.vanish(home) for home in (0, 3)]
        chain.check_follower(3)
    if splits:
        chain.producer.split()
    for address in addresses:
        chain.send(*[chain.payment(address, OWN_KEY, gas) for gas in (GAS, 21_000, GAS)])
        assert chain.balance(address, OWN_KEY) == 3 * MONEY
    chain.check_follower(LATEST_REVISION)


def damaged(ending="destroyed"):
    """A chain of revision 3 that has lost a payment, and the payee."""
    with revision_3():
        chain = Chain()
        address = chain.vanish(0, ending)
        chain.send(chain.payment(address, OWN_KEY))
        chain.check_follower(3)
    assert chain.balance(address, OWN_KEY) == 0
    assert chain.producer.state[0, account_key(address)].balance == MONEY
    return chain, address


@pytest.mark.parametrize("restarted", ["producer", "follower"])
@pytest.mark.parametrize("ending", ENDINGS)
def test_lost_money_is_hidden_from_revision_4_whoever_has_restarted(restarted, ending):
    chain, address = damaged(ending)
    disks = getattr(chain, restarted).disks
    setattr(chain, restarted, Cluster(chain.genesis, disks, follows=restarted == "follower"))
    pay_every_way(chain, address, OWN_KEY)


def test_a_replica_that_replays_the_loss_goes_on_under_the_latest_revision():
    chain, address = damaged()
    chain.producer = Cluster(chain.genesis, chain.producer.disks)
    pay_every_way(chain, address, OWN_KEY)
    disk, blocks = new_disks(chain.genesis)[0], BlockStore(chain.producer.disks[0])
    replica = ShardChain(chain.genesis, disk, open_shard(disk, chain.genesis, 0))
    for number in range(1, chain.producer.chain.head_number() + 1):
        if 0 in chain.producer.chain.require(number).participants:
            built = replica.replay(blocks.block(number))
            disk.write(built.state.batch, sync=False)
            replica.follow(replica.root_head, built)
    assert replica.state.root == open_shard(chain.producer.disks[0], chain.genesis, 0).root
