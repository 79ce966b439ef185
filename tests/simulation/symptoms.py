"""The violation that each planted bug must cause, in its scenario."""

from typing import Final

from quarkparsec.errors import Corrupt, InvariantBroken
from quarkparsec.state.missing import KeysNeeded
from tests.plants import Symptom

STALE_COPY: Final = Symptom(r"borrowed account \w+ in a state that its lender never had")
OTHER_WRITES: Final = Symptom("returned changes that differ from the lenders' write sets")
OTHER_CREDITS: Final = Symptom(r"shipped other credits than shard \d+ took")
OTHER_REPLAY: Final = Symptom(r"another block \d+ comes out of a replay")
INCOMPLETE_LEG: Final = Symptom("a block holds a transaction that it can't hold: NeedKeys")
NEEDLESS_TURN: Final = Symptom("an ordinary transaction needs a turn")
LEFT_OUT: Final = Symptom("a shard that is there is left out")
NO_LIVENESS: Final = Symptom("no liveness")
OTHER_RESULT: Final = Symptom("a plain chain says")
NO_NONCE: Final = Symptom("has forgotten the nonce")
LOST_BLOCK: Final = Symptom("the root chain has a block that this shard has lost", Corrupt)
MISPLACED_CREDIT: Final = Symptom("needs entries of other shards", KeysNeeded)
LOST_FLAG: Final = Symptom(r"doesn't know that \w+ is spread")
STARVES: Final = Symptom("a transaction starves")

SYMPTOMS: Final = {
    "commits before persisting": Symptom("receipts are shown before the commit point"),
    "never syncs root blocks": Symptom("a commit is announced before it is durable"),
    "welcomes too early": Symptom(
        "a committed block is missing from this shard's database", Corrupt
    ),
    "continues without answers": Symptom(
        "no fee is credited twice, and no more is burned than exists", InvariantBroken
    ),
    "follows the clock backwards": Symptom("a root block is older than its parent"),
    "shows sealed blocks": Symptom("receipts are shown before the commit point"),
    "never syncs sealed blocks": Symptom("a block is committed that its shard can lose"),
    "skips replay": Symptom("a shard's last block is another"),
    "accepts old welcomes": LOST_BLOCK,
    "accepts other rounds": OTHER_CREDITS,
    "loses money": Symptom("money is lost or made"),
    "doesn't judge": OTHER_REPLAY,
    "always waits": LEFT_OUT,
    "forgets positions": STALE_COPY,
    "votes without a position": STALE_COPY,
    "commits twice": Symptom("aren't in their serial order"),
    "loses writes": OTHER_WRITES,
    "lends stale copies": STALE_COPY,
    "locks only for reading": NEEDLESS_TURN,
    "returns only the first writes": OTHER_WRITES,
    "doesn't update the loan": STALE_COPY,
    "commits without locks": STALE_COPY,
    "knows contracts too early": STALE_COPY,
    "releases when prepared": OTHER_REPLAY,
    "grants every lock": STALE_COPY,
    "leaves no references": OTHER_REPLAY,
    "omits legs": OTHER_REPLAY,
    "executes repeated submissions": OTHER_WRITES,
    "never rolls back": OTHER_REPLAY,
    "asks no homes": INCOMPLETE_LEG,
    "prepares too early": NEEDLESS_TURN,
    "ignores wounds": LEFT_OUT,
    "wounds prepared tickets": LEFT_OUT,
    "reuses ticket numbers": Symptom("a ticket number was used twice"),
    "forgets its term": NO_LIVENESS,
    "drops old destinations": MISPLACED_CREDIT,
    "debits twice": OTHER_REPLAY,
    "accepts old answers": OTHER_RESULT,
    "accepts old credits": OTHER_CREDITS,
    "accepts everything": MISPLACED_CREDIT,
    "ends without answers": OTHER_CREDITS,
    "gives stand-ins the home key": NEEDLESS_TURN,
    "answers before commits arrive": OTHER_WRITES,
    "leaves words out of legs": INCOMPLETE_LEG,
    "commits runs on stale copies": INCOMPLETE_LEG,
    "tells readers no position": STALE_COPY,
    "never asks again": Symptom("a committed transaction is unknown"),
    "counts every answer": Symptom("a committed transaction is unknown"),
    "ignores missed blocks": Symptom("a gateway looks for a contract where it isn't"),
    "remembers late answers": Symptom("a gateway looks for a contract where it isn't"),
    "serves the newest first": Symptom("a payment is passed over by"),
    "writes the topology first": Symptom("it isn't said where the shards are that there are"),
    "writes the topology afterwards": Symptom("it isn't said where the shards are that there are"),
    "splits again": Symptom("shards are split before they are swept"),
    "continues alone": Symptom("this is the database of shard", Corrupt),
    "divides too early": LOST_BLOCK,
    "ignores splits": Symptom("a shard is of another number of shards"),
    "hides its sweep": NO_LIVENESS,
    "forgets nonces": NO_NONCE,
    "forgets users": NO_NONCE,
    "sweeps nonces": NO_NONCE,
    "sweeps its own entries": Symptom("money is lost or made"),
    "loses its own entries": Symptom(r"the balance of \w+ is another"),
    "shows foreign money": Symptom(r"the balance of \w+ is another"),
    "owns both halves": Symptom("is in two shards"),
    "burns twice": Symptom("money is lost or made"),
    "shows everything": Symptom("two shards show a transaction"),
    "shows all blocks": Symptom("two shards show a transaction"),
    "starts as swept": Symptom("a sweep is elsewhere"),
    "loses the other half": Symptom("a split loses what waits in the pool"),
    "keeps the other half": Symptom("both halves have a transaction in their pools"),
    "sweeps half": OTHER_REPLAY,
    "hides the cursor": Symptom("a sweep is said to be elsewhere"),
    "forgets its place": Symptom("a sweep is elsewhere"),
    "splits at once": Symptom("shards are split before they are swept"),
    "adds repeated credits": OTHER_CREDITS,
    "keeps credits of failed calls": Symptom("tokens are lost or made"),
    "deletes touched rows": Symptom("tokens are lost or made"),
    "loses rows": Symptom("tokens are lost or made"),
    "wants no lane": OTHER_CREDITS,
    "omits slots of parts": OTHER_WRITES,
    "keeps references without the flag": LOST_FLAG,
    "sweeps the flag": LOST_FLAG,
    "returns no cleared slots": Symptom(r"the storage of \w+ is another"),
    "finds no originals": OTHER_RESULT,
    "deletes touched parts": Symptom("tokens are lost or made"),
    "a master reads the head before it owns the leader key": Symptom(
        "but the root chain ends at block", Corrupt
    ),
    "a master writes without the fence": Symptom("a master that doesn't lead writes to the log"),
    "a master begins the log again": Symptom("etcd has an older log than this master", Corrupt),
    "a replica without the last block is promoted": LOST_BLOCK,
    "a slow leader counts as lost": Symptom("a healthy leader is replaced"),
    "a leader counts itself only": Symptom("a committed block is on a minority of disks"),
    "a secondary attaches to a leader of an older topology": Symptom(
        "a replica turns to a former leader again"
    ),
    "a leader that has lost its disk begins its old stream again": Symptom(
        "a committed block is on a minority of disks"
    ),
    "replicas delete different garbage": Symptom("the replicas of a shard differ"),
    "enlists nobody": LEFT_OUT,
    "forgets skipped hashes": Symptom("a shard lacks the hash of a root block"),
    "lists by shard": Symptom("in another order than they ran"),
    "counts gas by shard": Symptom("another receipts root"),
    "hashes other transactions": Symptom("another transactions root"),
    "ignores recorded changes": Symptom("other rules than were recorded"),
    "forgets upcoming changes": Symptom("a recorded change is forgotten"),
    "gives up instead of taking a turn": Symptom("a transaction is given up"),
    "drops whatever a batch doesn't finish": Symptom("a valid transaction is dropped"),
    "gives no turns": STARVES,
    "keeps no gas for a turn": STARVES,
}
