"""The scopes, and the events that they are made of."""

from quarkparsec.root.topology import Move
from tests.simulation.exploring.search import Scope
from tests.simulation.exploring.shard import SHARD
from tests.simulation.exploring.slave import MASTER


def pay(payer=0):
    def steps(cluster):
        leader = cluster[cluster[MASTER].group.leader]
        if leader.is_idle:
            yield "do", leader.name, "pay", payer

    return steps


def crash(*names):
    """One of these slaves starts again, after a power cut that costs any number of its unsynced writes."""
    return lambda cluster: [
        ("cut", name, "restart", kept + 1)
        for name in names
        if cluster[name].database
        for kept in range(len(cluster[name].database.versions))
    ]


def empty(*names):
    """One of these slaves loses its database, or its whole disk."""
    return lambda _: [("cut", name, "empty", keeps) for name in names for keeps in (False, True)]


def once(*step):
    return lambda _: [step]


def lose(name):
    return once("cut", name, "die")


def fill_disk(name):
    return once("do", MASTER, "hear_of_disk", name, "no room")


def move(old, new):
    return once("do", MASTER, "obey", "begin", Move(SHARD, new, old))


def grow(new):
    return once("do", MASTER, "obey", "begin", Move(SHARD, new, is_more=True))


def prefer(name):
    return once("do", MASTER, "obey", "prefer", SHARD, name)


def after_block(event):
    """The event, but only once a block is committed."""
    return lambda cluster: event(cluster) if cluster[MASTER].root.head.number else ()


SHRINK = once("do", MASTER, "obey", "remove_secondaries", SHARD)
NEW_MASTER = once("replace_master")
RESTART = once("do", "ann", "restart", None)
"""The leader starts again before the master notices that it was away."""
BLOCK = (pay(),)

SMALL = {
    "two blocks, late messages": Scope(
        ((pay(), pay(1)),), "2 ann: ann bob cat", has_late_messages=True
    ),
    "restarts, late messages": Scope(
        ((RESTART, pay(), RESTART),),
        "1 ann: ann bob",
        slaves=2,
        replicas=2,
        has_late_messages=True,
    ),
    "a crash": Scope((BLOCK, (crash("ann", "bob"),)), "1 bob: ann bob cat", slow="cat"),
    "a lost leader": Scope(((pay(), lose("ann")),), "1 bob: ann bob cat", has_late_answers=True),
    "a deposed leader": Scope((BLOCK, (fill_disk("ann"),)), "1 bob: ann bob cat"),
    "a leader transfer": Scope(
        (BLOCK, (prefer("bob"),)), "1 bob: bob ann cat", has_transfers=True
    ),
    "a short stream": Scope(
        ((pay(), pay(1)), (crash("bob"),)), "2 ann: ann bob cat", kept_writes=1
    ),
    "an emptied disk": Scope(((pay(), empty("ann", "bob")),), "1 bob: ann bob cat", slow="cat"),
    "a secondary moves": Scope((BLOCK, (move("cat", "dan"),)), "1 ann: ann bob dan", slaves=4),
    "the leader moves": Scope((BLOCK, (move("ann", "dan"),)), "1 dan: dan bob cat", slaves=4),
    "growth": Scope((BLOCK, (grow("bob"), grow("cat"))), "1 ann: ann bob cat", replicas=1),
    "shrinking": Scope(((pay(), empty("ann"), SHRINK),), "1 bob: bob", slow="cat"),
    "a lost leader is replaced": Scope(
        ((pay(), lose("ann"), move("ann", "dan")),), "1 bob: dan bob cat", slaves=4
    ),
    "two moves of an idle shard": Scope(
        ((pay(), after_block(move("bob", "dan")), move("ann", "bob")),),
        "1 bob: bob dan cat",
        slaves=4,
    ),
    "a move beside another change": Scope(
        ((move("ann", "cat"), prefer("bob"), pay()),), "1 cat: bob cat", replicas=2
    ),
    "a crash in a move": Scope(
        ((pay(), after_block(move("bob", "dan")), crash("ann")),),
        "1 dan: ann dan cat",
        slaves=4,
        slow="cat",
    ),
    "a new master in a move": Scope(
        ((grow("bob"), NEW_MASTER), BLOCK), "1 ann: ann bob", slaves=2, replicas=1
    ),
}

LARGE = {
    "a crash and a failover, late messages": Scope(
        ((pay(), crash("ann")),), "1 bob: ann bob cat", slow="cat", has_late_messages=True
    ),
    **{
        f"{name}, no slow replica": SMALL[name]._replace(slow="")
        for name in ("a crash", "an emptied disk", "shrinking")
    },
}
