"""A chain whose plain token is spread in tiny steps, between calls of every kind."""

from functools import cache, partial
from itertools import islice

from msgspec.structs import replace

from quarkparsec.chain.genesis import sum_up
from quarkparsec.maintenance.audit.all_accounts import AllAccounts
from quarkparsec.root.states import EpochCommitted
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.spreading import gather, outbox_of, part_of
from quarkparsec.types import WORD_MAX, Address
from tests.serializability.violation import require
from tests.simulation.contracts import words
from tests.simulation.lockstep.cluster import MASTER, Cluster, new_disks
from tests.simulation.lockstep.scenes import genesis_with, user
from tests.simulation.scenery import relay_of
from tests.simulation.spread_tokens import EVERYTHING, MINT, TAKE, TOKEN_CODE, slot_of
from tests.simulation.tokens import order

TOKEN, KEY = b"\x70" * 16 + bytes(4), 3
"""The token's home is shard 0. It lives in shard 1 of two, and so in the new half after a split."""
HOLDERS = sorted([bytes([number]) * 20 for number in range(1, 17)], key=slot_of)
"""In the order of their slots. Every second one has a balance at first."""
USERS = [user(shard_id, index) for shard_id in range(4) for index in range(3)]


@cache
def genesis_with_token(shard_count, **fields):
    genesis = genesis_with(shard_count)
    token = GenesisEntry(KEY, 1, 0, TOKEN_CODE, {slot_of(holder): 100 for holder in HOLDERS[::2]})
    alloc = sum_up({**genesis.alloc.entries, TOKEN: token})
    return replace(genesis, alloc=alloc, **{"live_spreading": True, **fields})


class Producer(Cluster):
    """A cluster whose steps take their quotas from a script. It pauses when that is used up."""

    def __init__(self, genesis, disks=None):
        self.quotas = []
        super().__init__(genesis, disks or new_disks(genesis))

    @property
    def progress(self):
        """The last progress that any block has shown."""
        blocks = map(self.chain.require, range(self.chain.head_number(), -1, -1))
        return next(filter(None, (block.spreading for block in blocks)), None)

    def spread(self, contract=TOKEN, key=KEY):
        master = self.machines[MASTER]
        master.spreader.want(master.head, Address(contract, key))

    def step(self, quota, calls=()):
        """Make a block with these calls, and with a step unless the spreading has ended."""
        self.quotas[:] = [quota] * bool(quota)
        if calls:
            self.send(calls)
        else:
            self.run(lambda: self._is_at_rest() and not self._is_stepping())

    def _is_stepping(self):
        master = self.machines[MASTER]
        return master.spreader.can_go_on(master.head, master.shards)

    def _open(self, name):
        super()._open(name)
        if name == MASTER:
            spreader = self.machines[MASTER].spreader
            can_go_on = spreader.can_go_on
            spreader.can_go_on = lambda *facts: bool(self.quotas) and can_go_on(*facts)
            spreader._quota = lambda *_: self.quotas[0]

    def _carry_out(self, name, effect):
        if isinstance(effect, EpochCommitted):
            del self.quotas[:1]
        super()._carry_out(name, effect)


def take(clients, sender, payer, payee, amount=EVERYTHING):
    return clients.call(sender, TOKEN, order(TAKE, payee, amount, 0, payer))


def random_calls(random, clients, count):
    """Calls that create, change and clear balances, directly and through contracts, and that touch the copies."""

    def draw():
        sender, (payee, payer) = random.choice(USERS), random.choices(HOLDERS, k=2)
        taken = order(TAKE, payee, random.choice((1, EVERYTHING)), random.random() < 0.1, payer)
        data, relay = (
            random.choice((taken, taken, order(MINT, payee, 7))),
            relay_of(random.randrange(4)),
        )
        copy = random.choice((part_of(TOKEN, slot_of(payee)), outbox_of(TOKEN, KEY)))
        ways = [(TOKEN, data), (relay, words(TOKEN) + data), (relay, words(copy))]
        send = clients.in_turn if random.random() < 0.03 else clients.call
        return send(sender, *random.choices(ways, (4, 2, 1))[0])

    return list(islice(iter(draw, None), count))


def accounts_of(cluster):
    head = cluster.chain.head()
    disks = {shard_id: cluster.disks[shard_id] for shard_id in cluster.shards}
    return AllAccounts(disks, head.number, head.spreading_under_way)


def exported_storage(cluster):
    """The storage of all accounts, as an export shows it."""
    accounts = accounts_of(cluster)
    found = (whole for shard_id in cluster.shards for whole in accounts.of_shard(shard_id))
    return {whole.recipient: whole.storage for whole in found if whole.storage}


def check_copy(producer):
    """Raise Violation unless the parts and the outbox add up to the words that the cursor has passed."""
    progress, count = producer.progress, len(producer.shards)
    if progress is None or not progress.is_plain:
        return
    storage_in = accounts_of(producer).storage_in
    own, unsent = map(partial(storage_in, KEY % count), (TOKEN, outbox_of(TOKEN, KEY)))
    copied = gather(TOKEN, count, storage_in)
    for slot in {*own, *unsent, *copied}:
        due = own.get(slot, 0) * (slot <= progress.cursor)
        require((copied.get(slot, 0) + unsent.get(slot, 0)) & WORD_MAX == due, "the copy is wrong")


def follower_of(producer):
    follower = Cluster(producer.genesis, new_disks(producer.genesis), follows=True)
    for number in range(1, producer.chain.head_number() + 1):
        refuted = follower.follow([producer.block(number)])
        require(refuted is None, f"a follower refuses the chain: {refuted and refuted.reason}")
    return follower
