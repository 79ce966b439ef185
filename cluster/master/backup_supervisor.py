"""The leading master's part in the continuous backup: it keeps one writer running, and lets pruning wait for it.

The writer is a process of its own (cluster/commands/backups/continuous/). The master never touches the repository, so
one that hangs only shows as lag.
"""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.backups.writer_link import WriterReport, child_environment, command_of
from cluster.bus.identity import Identity
from cluster.command_line.progress import say_while_stopping
from cluster.master.used_place import UsedPlace
from cluster.runtime.driver import now_ms
from cluster.runtime.exit_status import explain
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED
from quarkparsec.maintenance.backups.settings import parse_bucket_url, parse_period_s
from quarkparsec.primitives.restarts import Restarts
from quarkparsec.root.health import NOBODY
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.store import RootStore
from quarkparsec.wire.health import BackupStatus, ClusterHealth

SILENCE_MS: Final = 30_000
"""After this long without a report from the writer, the backup's status shows an error."""

HANGING_MS: Final = 600_000
"""A writer that reports nothing for this long is killed. The next one starts once it has gone."""

FINISH_MS: Final = 30_000
"""How long a master that is stopped lets the writer store the last blocks. The service files allow a minute in
all."""

NOTICE_MS: Final = 5_000
"""How often that master says what it waits for. Its launcher would kill it after 10 s of silence."""

WARNING_INTERVAL_MS: Final = 60_000
"""While the backup fails, a further reason is logged after this time. Each attempt may name another file."""

log = logging.getLogger("backup")


class BackupSupervisor:
    """The continuous backup of one leading master. It does nothing if the cluster has none."""

    def __init__(
        self,
        identity: Identity,
        name: str,
        machine: RootMachine,
        chain: RootStore,
        before: ClusterHealth = NOBODY,
    ) -> None:
        """Call this before the machine starts. `before`: the previous leading master's last status."""
        self._settings: Final = None if identity.genesis.development else identity.config.backup
        self._identity: Final = identity
        self._name: Final = name
        self._machine: Final = machine
        self._chain: Final = chain
        self._status = BackupStatus()
        self._reported_ms = now_ms()
        self._writer: asyncio.subprocess.Process | None = None
        self._is_finishing = False
        self.left_undone: str | None = None
        """What the backup lacked when this master lost its leadership, if anything."""
        self._restore_fault = ""
        """Why a restore would fail, if the writer has found that at its end."""
        self._place: Final = UsedPlace(identity)
        self._has_begun = self._place.is_reported_in(before)
        """Whether the cluster is known to have written to this destination."""
        former = before.backup
        lag_s = former.lag_s if former and former.place in ("", self._place.digest) else 0
        self._lagging_since_ms: Final = now_ms() - 1_000 * lag_s
        """When the lag has begun, as far as is known without the repository."""
        self._warned_ms = -WARNING_INTERVAL_MS
        if self._settings:
            machine.window.wait_for_backup(parse_period_s(self._settings.wait))

    def status(self) -> BackupStatus | None:
        """Return the backup's status for clients, without paths; None if no backup is configured."""
        if not self._settings:
            return None
        status = replace(
            self._status,
            lag_s=self._lag_s(),
            place=self._place.digest if self._has_begun else "",
            is_encrypted=bool(self._settings.public_keys),
        )
        if not status.fault and now_ms() - self._reported_ms > SILENCE_MS:
            return replace(status, fault="its folder or bucket is slow, or hangs")
        # Every client of JSON-RPC may read this. The log has the names.
        folder, place = self._identity.folder, self._settings.to
        fault = status.fault.replace(
            str(parse_bucket_url(place) or folder / place), "<--backup-to>"
        )
        return replace(status, fault=fault.replace(str(folder), "<--data-dir>"))

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Keep a writer running. If the task is cancelled, as by Ctrl-C, that still stores the last blocks."""
        if not self._settings:
            yield
            return
        supervising = asyncio.create_task(self._supervise())
        try:
            yield
        except asyncio.CancelledError:
            await self._finish(supervising)
            raise
        finally:
            supervising.cancel()
            self._terminate_writer()
            if not self._is_finishing:
                self.left_undone = self._lack(self._machine.head.number)
                if self.left_undone:
                    log.warning("%s. The next leading master goes on with it", self.left_undone)

    async def _finish(self, supervising: asyncio.Task[None]) -> None:
        """Let the writer store the blocks up to the present head, and tell the operator if it doesn't."""
        self._is_finishing, head = True, self._machine.head.number
        if self._writer is not None and self._writer.stdin and self._writer.returncode is None:
            self._writer.stdin.close()
            deadline_ms = now_ms() + FINISH_MS
            while (left_ms := deadline_ms - now_ms()) > 0:
                await asyncio.wait([supervising], timeout=min(left_ms, NOTICE_MS) / 1000)
                if supervising.done():
                    break
                say_while_stopping(f"Waiting for the continuous backup to store block {head}…")
        # The gateways of this machine have stopped, but those of other hosts still return receipts.
        has_other_hosts = len({master.host for master in self._identity.config.masters}) > 1
        if lack := self._lack(self._machine.head.number if has_other_hosts else head):
            cause = f" ({self._status.fault})" if self._status.fault else ""
            warn_at_stop(f"{lack}{cause}", has_other_hosts=has_other_hosts)

    def _lack(self, head: int) -> str | None:
        """Return what a restore from the backup would lack of the chain up to block `head`; None if nothing."""
        status = self._status
        if not status.timeline:
            return f"the continuous backup hasn't been opened, and may lack any block up to {head}"
        if status.full_block is None:
            return f"timeline {status.timeline} of the continuous backup has no full backup yet"
        if status.gap_end:
            return (
                f"the continuous backup has a gap, so a restore ends before block {status.gap_end}"
            )
        if self._restore_fault:
            return f"the continuous backup can't be restored: {self._restore_fault}"
        first = max(status.block, status.full_block) + 1
        blocks = f"block {head}" if first == head else f"the blocks {first} to {head}"
        return f"the continuous backup lacks {blocks}" if first <= head else None

    def _lag_s(self) -> int:
        """Return the age of the oldest block that isn't backed up.

        Until the repository has been reached, its last block is unknown, so the lag goes on from that of the previous
        leading master.
        """
        stored, machine = self._status.block, self._machine
        if not self._status.timeline:
            return (now_ms() - self._lagging_since_ms) // 1_000
        if stored >= machine.head.number:
            return 0
        oldest = self._chain.header(max(stored + 1, self._chain.oldest()))
        return max(0, machine.clock.time_ms(now_ms()) // 1_000 - oldest.timestamp)

    async def _supervise(self) -> None:
        """Run the writer, and restart it with a back-off whenever it exits."""
        restarts = Restarts()
        self._has_begun |= self._place.is_noted()
        while True:
            started_ms = now_ms()
            try:
                reason = f"its process has exited with status {await self._run_writer()}"
            except OSError as error:
                reason = f"its process can't be started: {explain(error, None)}"
            if self._is_finishing:
                return
            self._update_status(replace(self._status, fault=self._status.fault or reason))
            await asyncio.sleep(restarts.delay_ms(now_ms() - started_ms, is_own_fault=True) / 1000)

    async def _run_writer(self) -> int:
        """Run the writer until it ends, and return its exit status. Raises OSError."""
        settings = msgspec.json.encode(self._settings).decode()
        writer = self._writer = await asyncio.create_subprocess_exec(
            *command_of("writer", self._identity.file, settings, self._name, int(self._has_begun)),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            env=child_environment(),
        )
        is_marked = False
        try:
            while writer.stdout is not None:
                async with asyncio.timeout(HANGING_MS / 1000):
                    line = await writer.stdout.readline()
                if not line:
                    break
                report = read_typed_json(line, WriterReport)
                self._reported_ms, self._restore_fault = now_ms(), report.restore_fault
                if report.status.timeline and not is_marked:
                    self._has_begun = is_marked = True
                    await asyncio.to_thread(self._place.note)
                if report.status.timeline:
                    self._machine.window.needed_from = report.needed_from
                    self._update_status(report.status)
                else:
                    fault, is_ahead = report.status.fault, report.status.is_ahead
                    self._update_status(replace(self._status, fault=fault, is_ahead=is_ahead))
        except (TimeoutError, ValueError, *MALFORMED):
            with suppress(ProcessLookupError):
                writer.kill()
        return await writer.wait()

    def _terminate_writer(self) -> None:
        """Terminate the writer, which then deletes its draft unless it hangs. The next leading master starts its
        own."""
        if self._writer is not None:
            with suppress(ProcessLookupError):
                self._writer.terminate()

    def _update_status(self, status: BackupStatus) -> None:
        """Store `status`, and log what has changed."""
        before, self._status = self._status, status
        if status.timeline != before.timeline and status.timeline:
            log.info(
                "the continuous backup is at block %d of timeline %d",
                status.block,
                status.timeline,
            )
        may_warn = not before.fault or now_ms() >= self._warned_ms + WARNING_INTERVAL_MS
        if status.fault != before.fault and status.fault and may_warn:
            self._warned_ms = now_ms()
            log.warning("the continuous backup has failed: %s; retrying", status.fault)
        elif before.fault and not status.fault:
            log.info("the continuous backup works again")
        if status.gap_end > before.gap_end:
            log.warning(
                "blocks up to %d were pruned before the continuous backup could store them; a new full backup "
                "is made, and no restore can end within that gap",
                status.gap_end,
            )
        if status.full_made_s != before.full_made_s and status.full_block is not None:
            log.info("the last verified full backup is of block %d", status.full_block)


def warn_at_stop(lack: str, *, has_other_hosts: bool) -> None:
    """Tell the operator who stops this master what the backup lacks."""
    log.warning("%s", lack)
    writer = "a majority of the hosts" if has_other_hosts else "the cluster"
    say_while_stopping(
        f"Warning: {lack}. The backup goes on only while {writer} runs, so keep the data directory"
    )
