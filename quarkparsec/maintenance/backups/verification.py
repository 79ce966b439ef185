"""`backup --verify` for a repository: rehearses the restores that together cover every block that it promises.

A timeline promises the blocks from its oldest full backup on, except for its gaps. A restore begins with the last
full backup before its target. So each full backup is rolled forward to the next one, and the latest to the timeline's
end.

The cluster may be running. Files that expire meanwhile, and certificates that arrive meanwhile, are no damage.
"""

from collections.abc import Callable, Iterator
from typing import Final, NamedTuple, Protocol

from quarkparsec.errors import Corrupt, InvalidInput, QuarkparsecError, Rejected
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import Manifest
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.restore_plan import (
    RestorePlan,
    RestoreTarget,
    read_head_certificates,
)
from quarkparsec.maintenance.backups.roll_forward import RestoreOverrides, check_reaches_certified
from quarkparsec.maintenance.backups.timelines import current_timelines, warnings_of_further

CATCH_UP_S: Final = 12
"""How long a timeline may take to store a block that another timeline has a certificate of: a little more than the
lag that a running cluster promises."""

ATTEMPTS_MAX: Final = 3
"""How often the latest full backup is rehearsed, if it keeps expiring meanwhile."""

_EARLIER_TARGET: Final = RestoreOverrides(unsigned=True, before_certified=True)
"""Whoever restores an earlier block, or an abandoned timeline, is asked for these. They say nothing about damage."""


class NoKey(InvalidInput):
    """None of the operator's private keys decrypts a file."""


class Rehearsal(NamedTuple):
    """The result of a restore that is thrown away."""

    reached: str
    """A description of the restored chain and its last block."""
    notes: list[str]


class Rehearse(Protocol):
    """Restores `plan` into temporary databases. `is_current`: its target is what a restore takes by default.

    Raises QuarkparsecError.
    """

    def __call__(
        self, plan: RestorePlan, allowed: RestoreOverrides, *, is_current: bool
    ) -> Rehearsal: ...


class Verification:
    """One verification of a repository. Its lists are filled by `run`."""

    def __init__(
        self, repository: Repository, rehearse: Rehearse, sleep: Callable[[float], None]
    ) -> None:
        self._repository: Final = repository
        self._rehearse: Final = rehearse
        self._sleep: Final = sleep
        self.reached: Final[list[str]] = []
        """What a restore reaches, for each current timeline that it accepts."""
        self.spans: Final[list[tuple[int, int, int]]] = []
        """The timeline, the first block and the last block of each rehearsal that has succeeded."""
        self.notes: Final[list[str]] = []
        self.failures: Final[list[QuarkparsecError]] = []

    def run(self, wanted: int | None, *, is_latest_only: bool = False) -> None:
        """Verify the timeline `wanted`, or else all. With `is_latest_only`, rehearse only the default restore.

        Raises InvalidInput, Incompatible, Unavailable.
        """
        repository = self._repository
        repository.check_exists()
        current = current_timelines(repository, wanted)
        self.notes.extend(warnings_of_further(repository, current[-1]))
        if len(current) > 1:
            self.notes.append(
                f"Warning: the timelines {', '.join(map(str, current))} were written at the same time, "
                "so a restore needs --timeline"
            )
        others = [] if wanted or is_latest_only else repository.timelines()
        refusals = list[Rejected]()
        for timeline in dict.fromkeys(reversed([*others, *current])):
            try:
                self._verify_end(timeline, is_current=timeline in current)
            except Corrupt as damage:
                self.failures.append(damage)
            except (Rejected, NoKey) as refusal:
                refusals += self._note_refusal(timeline, refusal, is_current=timeline in current)
            if not is_latest_only:
                self._verify_earlier(timeline)
        # A restore needs only one of the current timelines.
        if not self.reached:
            self.failures[:0] = refusals
        else:
            self.notes.extend(f"Warning: {refusal}" for refusal in refusals)

    def promises(self) -> Iterator[str]:
        """Yield a line for each stretch of blocks that has been restored."""
        merged: list[list[int]] = []
        for timeline, first, last in sorted(self.spans):
            if merged and merged[-1][0] == timeline and first <= merged[-1][2] + 1:
                merged[-1][2] = max(last, merged[-1][2])
            else:
                merged.append([timeline, first, last])
        for timeline, first, last in merged:
            yield f"timeline {timeline} restores each block from {first} to {last}"

    def _note_refusal(
        self, timeline: int, refusal: Rejected | NoKey, *, is_current: bool
    ) -> list[Rejected]:
        """Return `refusal` in a list if it concerns a current `timeline`, and otherwise warn of it.

        Without the key of a current timeline, nothing can be verified, so that is raised.
        """
        if not is_current:
            self.notes.append(f"Warning: timeline {timeline} isn't verified: {refusal}")
            return []
        if isinstance(refusal, NoKey):
            raise refusal
        return [refusal]

    def _verify_end(self, timeline: int, *, is_current: bool) -> None:
        """Rehearse a restore of the last block of `timeline`. Raises Corrupt, NoKey, Rejected."""
        allowed = RestoreOverrides() if is_current else _EARLIER_TARGET
        for attempts_left in reversed(range(ATTEMPTS_MAX)):
            plan = self._plan_end(timeline, waits=is_current)
            try:
                check_reaches_certified(plan, allowed)
                if not is_current and (shortened := self._before_gap(plan)):
                    plan = shortened
                plan.check_is_complete()
                rehearsal = self._rehearse(plan, allowed, is_current=is_current)
            except Corrupt:
                if attempts_left and self._has_expired(plan):
                    continue
                raise
            self.spans.append((timeline, plan.full.block.number, plan.last))
            if is_current:
                self.reached.append(rehearsal.reached)
                self.notes.extend(rehearsal.notes)
            elif plan.full.is_guessed:
                self.notes.append(
                    f"Warning: the manifest of {self._repository}/{plan.full_path} is lost"
                )
            return

    def _plan_end(self, timeline: int, *, waits: bool) -> RestorePlan:
        """Plan the restore of the last block of `timeline`, which must have all blocks that are certified by now.

        A running cluster stores those within seconds. If this `waits`, it gives that time.
        """
        binding = read_head_certificates(self._repository)
        certified = max((held[-1].number for held in binding.values() if held), default=0)
        for _ in range(CATCH_UP_S if waits else 0):
            head = self._repository.head(timeline)
            if head is None or head.last.number >= certified:
                break
            self._sleep(1)
        return RestorePlan(self._repository, RestoreTarget(timeline=timeline), binding=binding)

    def _verify_earlier(self, timeline: int) -> None:
        """Rehearse a restore from each full backup of `timeline` but the latest, up to the block of the next one."""
        repository, folder = self._repository, layout.full_folder(timeline)
        self.failures.extend(
            Corrupt(
                f"the full backup {repository}/{folder}/{name.stem} is damaged: its file is missing or cut short, "
                "or its manifest can't be read"
            )
            for name in repository.broken_full_backups(timeline)
        )
        fulls, head = repository.full_backups(timeline), repository.head(timeline)
        for index in reversed(range(len(fulls) - 1)):
            full, later = fulls[index], fulls[index + 1 :]
            # A full backup may be ahead of the block files.
            last = min(later[0].block.number, head.last.number if head else later[0].block.number)
            target = RestoreTarget(max(last, full.block.number), None, timeline, full.block.number)
            try:
                self._verify_span(target, later)
            except NoKey as error:
                self.notes.append(
                    f"Warning: the blocks from {full.block.number} to {last} aren't verified: {error}"
                )
            except (Corrupt, Rejected) as damage:
                if self._is_listed(timeline, full):
                    self.failures.append(damage)

    def _verify_span(self, target: RestoreTarget, later: list[Manifest]) -> None:
        """Rehearse a restore of `target` that uses none of the full backups `later`. Raises Corrupt, NoKey,
        Rejected."""
        plan = RestorePlan(self._repository, target, {full.stem for full in later}, binding={})
        plan = self._before_gap(plan) or plan
        plan.check_is_complete()
        self._rehearse(plan, _EARLIER_TARGET, is_current=False)
        self.spans.append((plan.timeline, plan.full.block.number, plan.last))

    def _before_gap(self, plan: RestorePlan) -> RestorePlan | None:
        """If a gap that head.json records cuts `plan` short, warn of that, and return a plan that ends before it."""
        reached = plan.reachable()
        if reached >= plan.last or plan.head is None or reached >= plan.head.gap_end:
            return None
        self.notes.append(
            f"Warning: timeline {plan.timeline} has a gap after block {reached}, up to its next full backup"
        )
        return plan.ending_with(reached)

    def _has_expired(self, plan: RestorePlan) -> bool:
        """Return whether the full backup of `plan` has gone since. Retention deletes that before any of its
        blocks."""
        return not (plan.full.is_guessed or self._is_listed(plan.full_timeline, plan.full))

    def _is_listed(self, timeline: int, full: Manifest) -> bool:
        """Return whether `timeline` still has the manifest of `full`."""
        return full.stem in (name.stem for name in self._repository.manifest_names(timeline))
