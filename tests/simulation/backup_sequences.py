"""Generated sequences of a place's troubles and of an operator's commands, against one model.

The model knows only the *promise*: the history and the last block that a cluster has reported as stored. It checks:

1. The promise can be restored with each key, unless files were destroyed and the cluster hasn't had time to notice.
2. Only a command that gives blocks up changes which history a restore takes.
3. No cluster changes another history's files, and nothing plain gets into an encrypted place.
4. `--verify` passes on a sound place, and if it passes, the blocks that it names can be restored.
5. Once the troubles are over, the cluster recovers by itself, and has left no failed copies.
6. Pruning that waits for the backup causes no gap.
"""

import re
from random import Random

from quarkparsec.errors import InvalidInput, QuarkparsecError, Unavailable
from quarkparsec.maintenance.backups.layout import parse_full_name
from quarkparsec.maintenance.backups.ownership import BehindBackup
from quarkparsec.maintenance.backups.repository import PlaceFull, Repository
from quarkparsec.maintenance.backups.retention import unverified_files
from quarkparsec.maintenance.backups.timelines import current_ends
from tests.maintenance.backups.worlds import (
    Keys,
    MemoryFiles,
    Running,
    empty_chain,
    restore,
    verify,
)
from tests.serializability.violation import Violation, require

STEPS = 30
ALL_KEYS = Keys("alice", "bob", "carol")


class TroubledFiles(MemoryFiles):
    """A bucket that may be full, lose requests and answers, and that notes the order of its writes."""

    can_be_unmounted = False

    def __init__(self, chance):
        super().__init__()
        self.failure_rate, self.quota, self.written = 0, None, []
        self.loses_manifests = False
        self.before = self.after = lambda: self._maybe_fail(chance)

    def _maybe_fail(self, chance):
        if self.failure_rate and chance.random() < self.failure_rate:
            raise Unavailable("the place is away")

    def write(self, path, contents):
        if self.quota is not None and self.used() + len(contents) > self.quota:
            raise PlaceFull("the place is full")
        if path.endswith((".qpblocks", ".qpbackup")):
            is_encrypted = any(other.endswith(".age") for other in self.contents)
            require(not is_encrypted, "a plain file is written into an encrypted place")
        if self.loses_manifests and "/full/" in path and path.endswith(".json"):
            raise Unavailable("a full backup can't be read back")
        self.written.append(path)
        super().write(path, contents)

    def used(self):
        return sum(map(len, self.contents.values()))

    def copy(self):
        """A place with these files, but without troubles."""
        files = MemoryFiles()
        files.contents = dict(self.contents)
        return files


class Sequence:
    """One seed's life of a place and of the cluster that writes to it."""

    def __init__(self, seed):
        self.chance = chance = Random(seed)
        self.files, self.chain, self.now_s, self.clusters = (
            TroubledFiles(chance),
            empty_chain(),
            0,
            0,
        )
        self.keys = chance.choice([None, Keys("alice", "bob")])
        self.keep, self.takes_over, self.prunes = chance.randint(1, 3), 0, chance.random() < 0.4
        self.running, self.snapshot, self.is_behind = None, None, False
        self.promise = None
        """The timeline and the last block that were reported as stored."""
        self.abandoned = {}
        """The files of the timelines that the cluster has left."""
        self.is_damaged = False
        """Whether files were destroyed since the cluster last had time to mend that."""
        self.calm_rounds = 0
        """How many rounds in a row the place has answered."""
        self.is_pristine = True
        """Whether no file was ever destroyed, and no block pruned early."""
        self.start()
        self.recover()

    def run(self):
        troubles = [self.outage, self.fill_up, self.break_read_back]
        troubles += [self.destroy, self.destroy, self.expire_by_age, self.prune_early]
        commands = [
            self.start,
            self.change_keys,
            self.change_keep,
            self.take_snapshot,
            self.verify,
        ]
        disasters = [self.lose_data, self.go_back_to_snapshot, self.restore_earlier, self.rewind]
        for _ in range(STEPS):
            kind = self.chance.choices(
                [troubles, commands, disasters, [self.recover]], [3, 3, 2, 2]
            )[0]
            self.chance.choice(kind)()
            for _ in range(self.chance.randrange(4)):
                self.round()
            self.check_promise()
        self.recover()

    # --- the cluster

    def start(self):
        """Kill the cluster, and start it again."""
        self.started_s = self.now_s
        every_s = self.chance.choice([15, 10**6, 10**6])
        options = {"every_s": every_s, "keep": self.keep, "takes_over": self.takes_over}
        self.running = Running(self.files, self.chain, self.keys, full_bytes=2_000, **options)

    def round(self, *, grows=True):
        """Let the chain grow and prune, and run one round. Returns its status, or None if it has failed."""
        self.now_s += 3
        self.chain.grow(self.chance.randrange(3) * grows, after_s=1 + self.clusters)
        if self.prunes and self.chance.random() < 0.2:
            allowed = min(self.chain.head, self.running.housekeeper.report()[1] - 1)
            self.chain.oldest = max(self.chain.oldest, allowed)
        try:
            status = self.running.round(self.now_s)
        except Unavailable, BehindBackup, InvalidInput:
            return None
        require(not self.is_behind, "a cluster that is behind its backup has taken the place over")
        require(
            not (status.gap_end and self.is_pristine),
            "pruning has taken a block that the backup needs",
        )
        self.calm_rounds = 0 if self.files.failure_rate else self.calm_rounds + 1
        if self.calm_rounds > 12 and not self.is_damaged:
            copies = unverified_files(Repository(self.files), status.timeline)
            # An earlier process's file is kept until it can get its manifest.
            is_troubled = self.files.loses_manifests or self.files.quota is not None
            since_s = self.started_s if is_troubled else 0
            copies = [name for name in copies if parse_full_name(name).made_s > since_s]
            require(len(copies) <= 1, "a failed copy is left")
        if self.promise and status.timeline != self.promise[0]:
            self.abandoned[self.promise[0]] = self.files.of_timeline(self.promise[0])
            self.abandoned.pop(status.timeline, None)  # it was deleted, and its number is free
            self.promise = None
        if status.full_block is not None and not status.gap_end:
            self.promise = status.timeline, self.chain.block(status.block)
        return status

    def recover(self):
        """End all troubles, and give the cluster time. Its operator only does what its refusal asks for."""
        self.files.failure_rate, self.files.quota, self.files.loses_manifests = 0, None, False
        repository = Repository(self.files)
        if self.keys is None and repository.is_encrypted():
            self.keys = Keys("alice")
            self.start()
        self.calm_rounds = 0
        for _ in range(24):
            status = self.round(grows=False)
            if isinstance(refusal := self.running.writer.failure, BehindBackup):
                is_unsure = "may be behind" in str(refusal) and not self.is_pristine
                require(
                    self.is_behind or is_unsure,
                    "a cluster is refused although it has the stored blocks",
                )
                self.takes_over = int(re.search(r"--backup-take-over (\d+)", str(refusal))[1])
                self.is_behind = False
                self.start()
        require(status and not status.fault, "the backup doesn't recover")
        require(
            self.promise and self.promise[1].number == self.chain.head,
            "the backup doesn't recover",
        )
        self.is_damaged = False
        for key in self.keys.texts if self.keys else ():
            self.check_restores(*self.promise, Keys(key))
        require(
            len(repository.full_backups(status.timeline)) <= self.keep, "old backups don't expire"
        )

    # --- the model

    def check_promise(self):
        for timeline, files in self.abandoned.items():
            present = self.files.of_timeline(timeline)
            require(present.items() <= files.items(), "an abandoned timeline is written to")
            require(present == files or not self.is_pristine, "an abandoned timeline loses files")
        if self.promise and not self.is_damaged:
            self.check_restores(*self.promise, ALL_KEYS, may_have_gap=not self.is_pristine)

    def check_restores(self, timeline, block, keys, *, may_have_gap=False):
        """Check that `block` can be restored. That needs no option, unless a gap or a later timeline follows it."""
        files, target = self.files.copy(), {"block": block.number} if may_have_gap else {}
        is_latest = Repository(files).timelines()[-1] == timeline
        require(
            is_latest or not self.is_behind,
            "a cluster that is behind its backup has taken the place over",
        )
        if not (is_latest and self.is_pristine):
            target["timeline"] = timeline
        try:
            restored = restore(files, self.chain, keys=keys, **target)
        except QuarkparsecError as error:
            raise Violation(f"a stored block can't be restored: {error}") from error
        is_there = restored.chain.hash_of(block.number) == block.hash
        require(is_there, "a stored block can't be restored: the restored chain lacks it")

    # --- troubles

    def outage(self):
        self.files.failure_rate = self.chance.choice([0.03, 0.2, 1])

    def break_read_back(self):
        self.files.loses_manifests = True
        for _ in range(12):
            self.round()

    def fill_up(self):
        self.files.quota = self.files.used() + self.chance.choice([0, 1_500, 4_000])

    def destroy(self):
        """Delete a file, or damage a record."""
        if self.chance.random() < 0.5:  # so that there are many files to choose from
            self.recover()
            for _ in range(8):
                self.round()
        kind = self.chance.choice(["", ".qpblocks"])
        if (
            paths := [path for path in sorted(self.files.contents) if kind in path]
        ) and not self.is_behind:
            path = self.chance.choice(paths)
            self.lose([path])
            if path.endswith(".json") and self.chance.random() < 0.5:
                self.files.contents[path] = b"{"
                for timeline in self.abandoned:
                    self.abandoned[timeline] = self.files.of_timeline(timeline)
            self.verify()

    def expire_by_age(self):
        """Delete the files that were written first, as a lifecycle rule does."""
        by_age = [*dict.fromkeys(reversed(self.files.written))][::-1]
        never_replaced = [path for path in self.files.contents if path not in by_age]
        self.lose(never_replaced + by_age[: self.chance.randrange(len(by_age) + 1)])

    def lose(self, paths):
        if not self.is_behind:  # nobody would notice what the place then lacks
            self.is_damaged, self.is_pristine = True, False
            for path in paths:
                self.files.contents.pop(path, None)

    def prune_early(self):
        """Prune all but the head, as after --backup-wait."""
        self.chain.oldest, self.is_pristine = self.chain.head, False

    # --- commands

    def change_keys(self):
        self.keys = self.chance.choice([None, Keys("alice"), Keys("alice", "bob"), Keys("carol")])
        self.start()

    def change_keep(self):
        self.keep = self.chance.randint(1, 3)
        self.start()

    def take_snapshot(self):
        self.snapshot = self.chain.copy(self.chain.head, self.chain.mark)
        self.snapshot.oldest, self.snapshot.note.noted = self.chain.oldest, self.chain.note.noted

    def verify(self):
        files = self.files.copy()
        try:
            verified = verify(files, self.chain, keys=ALL_KEYS)
        except InvalidInput:
            require(self.is_damaged, "a sound place isn't verified")
            return
        is_sound = self.is_pristine and self.promise
        require(
            not (verified.failures and is_sound),
            f"a sound place isn't verified: {verified.failures}",
        )
        repository = Repository(files)
        for timeline in (
            () if verified.failures else {timeline for timeline, _, _ in verified.spans}
        ):
            fulls, head = repository.full_backups(timeline), repository.head(timeline)
            for block in range(fulls[0].block.number, head.last.number + 1) if fulls else ():
                if block > head.gap_end and self.chance.random() < 0.5:
                    try:
                        restore(files, self.chain, keys=ALL_KEYS, timeline=timeline, block=block)
                    except QuarkparsecError as error:
                        raise Violation(f"a verified block can't be restored: {error}") from error

    # --- disasters

    def replace_cluster(self, chain, *, is_told):
        """Start `chain` in the cluster's place. Unless it `is_told`, it is behind if it lacks the promised block."""
        block = self.promise[1]
        has_block = chain.head >= block.number and chain.blocks[block.number].root == block
        self.chain, self.clusters, self.is_behind = (
            chain,
            self.clusters + 1,
            not (is_told or has_block),
        )
        self.start()

    def lose_data(self):
        self.recover()
        self.replace_cluster(self.chain.copy(0, f"cluster {self.clusters}"), is_told=False)

    def go_back_to_snapshot(self):
        self.recover()
        snapshot, self.snapshot = self.snapshot, None
        # A former cluster would only go on with its own timeline, and a restore would ask which one to take.
        if snapshot and snapshot.mark == self.chain.mark:
            self.replace_cluster(snapshot, is_told=False)

    def restore_earlier(self):
        self.recover()
        repository = Repository(self.files)
        first = repository.full_backups(self.promise[0])[-1].block.number
        chain = self.chain.copy(
            self.chance.randint(first, self.chain.head), f"cluster {self.clusters}"
        )
        ends = current_ends(repository, repository.timelines())
        chain.note.write(chain.note.read().giving_up(ends.values()))
        self.replace_cluster(chain, is_told=True)

    def rewind(self):
        self.recover()
        chain = self.chain.rewound(
            self.chance.randint(self.chain.oldest, self.chain.head), self.chain.mark
        )
        chain.oldest = self.chain.oldest
        self.replace_cluster(chain, is_told=True)


def run_sequence(seed):
    Sequence(seed).run()
