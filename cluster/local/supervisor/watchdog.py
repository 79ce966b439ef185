"""Process supervisor: runs child processes and restarts those that exit.

quarkparsec/primitives/restarts.py decides how soon. At the end the children get SIGTERM, and SIGKILL if they are
still there after a while. If this process dies before it can stop them, they are killed.

Gateways stop first, then masters, because one may have a gateway. So running requests still find their shards.
Members of etcd stop one by one: a leader hands over before it ends, and would wait for one that is ending, too.
A port that several gateway processes share is opened here, and stays open while they are restarted.
A child that refuses another release's data isn't restarted. An etcd member that keeps crashing is rebuilt.
"""

import asyncio
import contextlib
import io
import sys
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from types import TracebackType
from typing import IO, Final, NamedTuple, Self

from rich.console import Console

from cluster import ROOT
from cluster.command_line.progress import PRINTED, REPORT_VARIABLE, STOP_NOTICE, parse_progress
from cluster.configuration.cluster_file import GatewayConfig
from cluster.configuration.more_gateways import LAUNCHER_VARIABLE
from cluster.disk.faults import takes_writes
from cluster.gateway.port.shared_port import SharedPort
from cluster.local.console.start_progress import StartProgress
from cluster.local.directory.layout import DataDirectory
from cluster.local.supervisor.log_files import LogFile, print_record, uncaught_exception
from cluster.local.supervisor.readiness import StartFailures
from cluster.runtime import exit_status
from cluster.runtime.exit_status import ProcessExit, explain
from cluster.runtime.logs import LogOptions
from cluster.runtime.signals import tied_environment
from quarkparsec.limits import STALL_MS
from quarkparsec.primitives.restarts import CrashLoop, Restarts

STOP_TIMEOUT_MS: Final = 10_000
"""A process that neither stops nor says what it waits for in this time is killed. Nothing acknowledged is lost."""

ETCD_STOP_MS: Final = 1_000
"""The next etcd member is stopped after this at the latest, so that those that hang are awaited together."""

LOG_POLL_MS: Final = 250
"""How often the launcher looks for new lines in the logs of its processes."""


class Child(NamedTuple):
    """A process to run: its name, and its arguments for `python -m cluster`."""

    name: str
    arguments: tuple[str, ...]
    shares: GatewayConfig | None = None
    """The gateway whose port it serves together with other processes."""
    repair: tuple[str, ...] = ()
    """Extra arguments for the one start that follows a crash loop."""


def etcd_child(name: str) -> Child:
    """Return the child process for the etcd member `name`."""
    return Child(name, ("etcd", "--name", name), repair=("--rebuild",))


class Watchdog:
    """Supervises the processes of one cluster, as an async context manager."""

    def __init__(
        self,
        console: Console,
        directory: DataDirectory,
        children: list[Child],
        logs: LogOptions,
        launcher: str = "run",
    ) -> None:
        """`launcher` is the command that this process runs, which the children name in their advice."""
        self._launcher: Final = launcher
        self._console: Final = console
        self._directory: Final = directory
        self._first: Final = children
        self._logs: Final = logs
        self.progress: Final = StartProgress(console)
        self.failures: Final = StartFailures(
            {child.name: child.arguments[0] for child in children}
        )
        self._is_stopping = False
        self._ports: Final[dict[GatewayConfig | None, SharedPort]] = {}
        self._tasks: Final[dict[Child, asyncio.Task[None]]] = {}
        self._files: Final[dict[Child, LogFile]] = {}
        self.refusal: Final[asyncio.Future[str]] = asyncio.get_running_loop().create_future()
        """The message of the first child that has refused its data."""

    async def __aenter__(self) -> Self:
        for gateway in {child.shares for child in self._first if child.shares}:
            self._ports[gateway] = SharedPort(gateway)
        self._following = asyncio.create_task(self._follow_logs())
        await self.keep_only(self._first)
        return self

    async def stop_all_but(self, children: list[Child]) -> None:
        """Stop every running child that isn't in `children`."""
        for child in self._tasks.keys() - children:
            self._tasks[child].cancel()
            await asyncio.wait([self._tasks[child]])
            del self._tasks[child], self._files[child]

    async def keep_only(self, children: list[Child]) -> None:
        """Make `children` the set of running processes: stop the others, and start the new ones."""
        await self.stop_all_but(children)
        for child in children:
            if child not in self._tasks:
                self._files[child] = LogFile(self._log(child), self._logs)
                self._tasks[child] = asyncio.create_task(self._supervise(child))

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._following.cancel()  # warnings about disconnects are expected from here on
        children = self._tasks.items()
        self._is_stopping = True
        while self._ports:  # or new clients would wait in the queue instead of being refused
            self._ports.popitem()[1].close()
        for first in ("gateway", "master"):
            await _cancel([task for child, task in children if child.arguments[0] == first])
        for child, task in children:
            if child.arguments[0] == "etcd":
                task.cancel()
                await asyncio.wait([task], timeout=ETCD_STOP_MS / 1000)
        await _cancel([*self._tasks.values()])

    async def over(self) -> None:
        """Wait until every child has exited for good."""
        await asyncio.gather(*self._tasks.values())

    async def _follow_logs(self) -> None:
        """Copy new important lines of the children's logs to the console, until the task is cancelled."""
        while True:
            await asyncio.sleep(LOG_POLL_MS / 1000)
            # In a thread, or a log's hanging disk would keep processes from being restarted.
            for line in await asyncio.to_thread(_new_lines, [*self._files.values()]):
                print_record(self._console, line)

    async def _supervise(self, child: Child) -> None:
        """Run `child`, and restart it with backoff until it is removed, refuses its data, or the launcher stops."""
        restarts, crash_loop, repair = Restarts(), CrashLoop(), tuple[str, ...]()
        loop = asyncio.get_running_loop()
        while True:
            started = loop.time()
            try:
                ended = await self.run(child._replace(arguments=(*child.arguments, *repair)))
            except OSError as error:  # no memory for a process
                ended = ProcessExit(exit_status.FAILED, explain(error, self._directory.path))
            if ended.status == exit_status.REMOVED:
                self._directory.forget_slave(child.name)
                self._console.print(f"{child.name} was removed from the cluster")
                return
            if ended.status == exit_status.INCOMPATIBLE:
                self._warn(f"{child.name} {ended.describe()}. It isn't restarted")
                if not self.refusal.done():
                    self.refusal.set_result(ended.reason)
                return
            if self._is_stopping:
                return
            lived_ms = (loop.time() - started) * 1000
            delay_ms = restarts.delay_ms(lived_ms, is_own_fault=ended.is_own_fault)
            if child.repair:
                is_excused = await self._has_outside_cause(ended)
                is_looping = crash_loop.is_found(lived_ms, has_outside_cause=is_excused)
                repair = child.repair if is_looping else ()
            self._report_restart(child, ended, delay_ms)
            self.failures.take(child.name, ended)
            await asyncio.sleep(delay_ms / 1000)

    async def _has_outside_cause(self, ended: ProcessExit) -> bool:
        """Return whether a kill or the disk explains the exit `ended`, which then says nothing about the data."""
        if ended.status < 0 and not ended.is_own_fault:
            return True
        try:
            return not await _use_disk(lambda: takes_writes(self._directory.path))
        except OSError:  # the disk hangs
            return True

    def _report_restart(self, child: Child, ended: ProcessExit, delay_ms: int) -> None:
        when = f" in {delay_ms} ms" if delay_ms else ""
        where = f". See {self._log(child)}" if ended.is_own_fault else ""
        self._warn(f"{child.name} {ended.describe()}. Restarting it{when}{where}")

    def _warn(self, message: str) -> None:
        self._console.print(message, style="yellow", markup=False, highlight=False, soft_wrap=True)

    async def run(self, child: Child) -> ProcessExit:
        """Run a process once, and wait for its end. Raises OSError if it can't be started."""
        environment = {**tied_environment(), "PYTHONPATH": str(ROOT), REPORT_VARIABLE: "1"}
        environment[LAUNCHER_VARIABLE] = self._launcher
        port = self._ports.get(child.shares)
        environment |= port.environment if port else {}
        log = await self._open_log(child)
        with log or contextlib.nullcontext():
            log_start = log.tell() if log else None
            process = await asyncio.create_subprocess_exec(
                *self._command(child),
                stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.PIPE,
                stderr=log,
                env=environment,
                pass_fds=port.descriptors if port else (),
                process_group=0,  # Ctrl-C in the terminal is for the launcher alone; why no session: leveldb.py
            )
        try:
            pid_file = self._directory.run / f"{child.name}.pid"
            with contextlib.suppress(OSError):  # nothing depends on this file
                await _use_disk(lambda: _write_pid(pid_file, process.pid))
            reason = await self._read_output(child, process)
            status = await process.wait()
            error = "" if log_start is None else uncaught_exception(self._log(child), log_start)
            return ProcessExit(status, reason, error)
        except asyncio.CancelledError:
            await self._stop(child, process)
            raise
        finally:
            self.progress.end(child.name)

    async def _stop(self, child: Child, process: asyncio.subprocess.Process) -> None:
        """Terminate the `process` of `child`, and print what it has to say meanwhile. Kill it if it hangs."""
        with contextlib.suppress(ProcessLookupError):
            process.terminate()
        ended, notices = asyncio.create_task(process.wait()), asyncio.Event()
        reading = asyncio.create_task(self._read_output(child, process, notices.set))
        try:
            while not (await asyncio.wait([ended], timeout=STOP_TIMEOUT_MS / 1000))[0]:
                if not notices.is_set():
                    with contextlib.suppress(ProcessLookupError):
                        process.kill()
                    await ended
                notices.clear()
            await asyncio.wait([reading], timeout=LOG_POLL_MS / 1000)
        finally:
            ended.cancel()
            reading.cancel()

    async def _open_log(self, child: Child) -> IO[bytes] | None:
        """Open the log file of `child`. If its disk fails, return None, which stands for this process's stderr."""
        try:
            return await _use_disk(lambda: self._log(child).open("ab"))
        except OSError as error:
            reason = error.strerror or str(error)
        self._warn(
            f"{self._log(child)} can't be opened: {reason}. {child.name} logs here until its next start"
        )
        return None

    async def _read_output(
        self,
        child: Child,
        process: asyncio.subprocess.Process,
        on_notice: Callable[[], None] = lambda: None,
    ) -> str:
        """Forward a process's progress reports, contracts' console output, and notices of its stop. Returns the rest
        of its standard output, which is the reason for its exit."""
        reason, rest = "", b""
        while process.stdout is not None and (
            piece := await process.stdout.read(io.DEFAULT_BUFFER_SIZE)
        ):
            *lines, rest = (rest + piece).split(b"\n")
            for line in (raw_line.decode(errors="replace") + "\n" for raw_line in lines):
                if line.startswith(PRINTED):
                    self._console.out(f"console.log: {line[1:-1]}", highlight=False)
                elif line.startswith(STOP_NOTICE):
                    self._warn(line[1:-1])
                    on_notice()
                elif (progress := parse_progress(line)) is None:
                    reason += line
                else:
                    self.progress.take(child.name, progress)
        return (reason + rest.decode(errors="replace")).strip()

    def _command(self, child: Child) -> list[str]:
        config, mistake = self._directory.config_to_start_with()
        if mistake:
            self._warn(
                f"{mistake}. Until that is fixed, {child.name} gets the last valid contents"
            )
        options = ["--config", str(config), "--log-level", self._logs.level]
        options += ["--log-format", self._logs.format]
        return [sys.executable, "-P", "-m", "cluster", *child.arguments, *options]

    def _log(self, child: Child) -> Path:
        return self._directory.logs / f"{child.name}.log"


async def _use_disk[Result](work: Callable[[], Result]) -> Result:
    """Run `work` in a thread of its own, which may hang for ever. Raises OSError, also if it hangs."""
    thread = ThreadPoolExecutor(1, "launcher-disk")
    outcome, is_late = thread.submit(work), True
    thread.shutdown(wait=False)
    awaited = asyncio.wrap_future(outcome)
    try:
        await asyncio.wait([awaited], timeout=STALL_MS / 1000)
        if is_late := not awaited.done():
            raise TimeoutError("its disk hangs")
        return awaited.result()
    finally:
        if is_late:
            awaited.cancel()
            outcome.add_done_callback(_close_unwanted)


def _close_unwanted[Result](outcome: Future[Result]) -> None:
    """Close a file that was opened after its caller had given up."""
    has_result = not outcome.cancelled() and outcome.exception() is None
    if has_result and isinstance(file := outcome.result(), io.IOBase):
        file.close()


def _new_lines(files: list[LogFile]) -> list[str]:
    return [line for file in files for line in file.follow()]


async def _cancel(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        if not task.cancelling():  # a second time, it would stop waiting for its process
            task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


def _write_pid(path: Path, pid: int) -> None:
    """Overwrite a pid file in place. So a reader never finds it emptied, and a full disk still has room for it."""
    with path.open("r+b" if path.exists() else "wb") as file:
        file.write(b"%d\n" % pid)
        file.truncate()
