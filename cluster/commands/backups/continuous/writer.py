"""The process that writes a continuous backup: `python -m … CONFIG SETTINGS MASTER HAS_BEGUN`.

The leading master starts it. In each round, it stores the new blocks, and reports (cluster/backups/writer_link.py).
A second thread does the housekeeping, and starts the full backups.
"""

import asyncio
import select
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Any, Final, cast

import msgspec
from msgspec.structs import replace

from cluster.access.former_secrets import cluster_mark, former_marks
from cluster.backups.block_note import BlockNoteFile
from cluster.backups.encryption import Recipients
from cluster.backups.place import open_place
from cluster.backups.writer_link import ROUND_MS, WriterReport, child_environment, command_of
from cluster.bus.identity import Identity
from cluster.commands.backups.bus_client import BusClient
from cluster.commands.backups.continuous.child import (
    PLACE_FULL_STATUS,
    child_process,
    format_error,
    one_line,
)
from cluster.configuration.cluster_file import Backup, load_secrets
from cluster.runtime import exit_status
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.errors import PrunedHistory, QuarkparsecError, Unavailable
from quarkparsec.maintenance.backups.block_writer import BlockWriter
from quarkparsec.maintenance.backups.housekeeping import QUIET_FAILURES, Housekeeper, Schedule
from quarkparsec.maintenance.backups.ownership import BehindBackup, Owner
from quarkparsec.maintenance.backups.repository import PlaceFull, Repository
from quarkparsec.maintenance.backups.restore_plan import RestorePlan, RestoreTarget
from quarkparsec.maintenance.backups.settings import parse_period_s
from quarkparsec.maintenance.backups.timelines import KeptBlocks
from quarkparsec.network.block_range import BlockRange
from quarkparsec.network.range_assembly import read_range
from quarkparsec.root.topology import Topology
from quarkparsec.shard.queries.query import Query, ShardQuery
from quarkparsec.shard.queries.table import encode_query, read_response
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import BackupStatus
from quarkparsec.wire.members import ReadCertificate
from quarkparsec.wire.network import NetworkQuery, ReadSignedRoots, ShowSuccession, SignedRoots
from quarkparsec.wire.queries import BusMessage, Encoded, QueryRequest, Response
from quarkparsec.wire.root_queries import ChainEnds, ReadChainEnds, ReadRootBlock

RETRY_MS: Final = 1_000
"""The pause after a failed round."""

HOUSEKEEPING_MS: Final = 250
"""How often the housekeeper looks for something to do."""

DRAFT_DELETION_S: Final = 5
"""How long a terminated full backup may take to delete its draft, before it is killed."""


class ChainReader:
    """The `BlockSource` of a running cluster. It queries only one master, so it fails once another one leads.

    Blocks are read over the bus, as a gateway reads them for a follower, so they need no port, token or budget of
    JSON-RPC.
    """

    def __init__(self, genesis: Genesis, client: BusClient, master: str) -> None:
        self._genesis: Final = genesis
        self._client: Final = client
        self._master: Final = master

    def kept(self) -> KeptBlocks:
        ends = self._client.request_master(self._master, ReadChainEnds(), ChainEnds)
        return KeptBlocks(
            max(ends.oldest, self._genesis.first_block), ends.head, ends.follows, ends.exempt
        )

    def block(self, number: int) -> RootBlock:
        found = self._client.request_master(self._master, ReadRootBlock(number, b""), Encoded)
        return RootBlock.decode(found.value)

    def certificate(self, block: int) -> Certificate | None:
        found = self._client.request_master(self._master, ReadCertificate(block), BusMessage)
        return Certificate.decode(found.value) if isinstance(found, Encoded) else None

    def block_range(self, first: int, count: int, *, is_signed: bool) -> BlockRange | None:
        reader = _RangeReader(self._client, self._master, is_signed=is_signed)
        return asyncio.run(read_range(reader, first, count))


class _RangeReader:
    """Implements `RangeReader`. Its methods block, because nothing else runs in their event loop."""

    def __init__(self, client: BusClient, master: str, *, is_signed: bool) -> None:
        self._client: Final = client
        self._master: Final = master
        self._is_signed: Final = is_signed

    async def ask_master(self, query: NetworkQuery | ShowSuccession) -> Message:
        request = replace(cast("ReadSignedRoots", query), is_signed=self._is_signed)
        try:
            return self._client.request_master(self._master, request, SignedRoots)
        except Unavailable as error:
            if isinstance(error, PrunedHistory) or not self._is_signed:
                raise
            return SignedRoots([], [], b"")  # the cluster can't sign, at least now

    async def request_all[Result](self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        ends = self._client.request_master(self._master, ReadChainEnds(), ChainEnds)
        topology, results = Topology.decode(ends.topology), []
        for query in cast("Sequence[ShardQuery[Any, Result]]", queries):
            request = QueryRequest(query.shard_id, topology.shard_count, encode_query(query))
            answer = self._client.request_leader(topology, request, Response)
            results.append(read_response(query, answer.value))
        return results


class FullBackupProcess:
    """Implements `FullBackupMaker` with a process for each full backup."""

    def __init__(self, command: list[str]) -> None:
        """`command`, followed by a timeline's number, starts that process."""
        self._command: Final = command
        self._process: subprocess.Popen[bytes] | None = None
        self._failure = ""
        """Why the last process couldn't be started."""

    def start(self, timeline: int) -> None:
        try:
            self._process = subprocess.Popen(
                [*self._command, str(timeline)],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                env=child_environment(),
            )
        except OSError as error:
            self._process, self._failure = (
                None,
                f"its process can't be started: {format_error(error)}",
            )

    def is_stored(self) -> bool:
        process = self._process
        if process is None:
            raise Unavailable(self._failure)
        if process.poll() is None:
            return False
        output, status = process.communicate()[0].decode(errors="replace"), process.returncode
        if status:
            kind = PlaceFull if status == PLACE_FULL_STATUS else Unavailable
            raise kind(output or f"the process has exited with status {status}")
        return True

    def cancel(self) -> None:
        if (process := self._process) is not None:
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(DRAFT_DELETION_S)
            process.kill()


def run_writer(
    identity: Identity, settings: Backup, master: str, full_command: list[str], *, has_begun: bool
) -> None:
    """Store new blocks in rounds until standard input is closed, then catch up once more. Raises InvalidInput."""
    repository = Repository(open_place(settings.to, identity.folder))
    encryption = Recipients(settings.public_keys) if settings.public_keys else None
    marks, note = partial(_cluster_marks, identity), BlockNoteFile(identity.folder)
    owner = Owner(identity.genesis, marks, note, has_begun, settings.take_over or 0)
    maker, stopping = FullBackupProcess(full_command), threading.Event()
    with closing(BusClient(identity)) as client:
        chain = ChainReader(identity.genesis, client, master)
        writer = BlockWriter(owner, repository, chain, encryption)
        schedule = Schedule(parse_period_s(settings.every), settings.keep)
        housekeeper = Housekeeper(writer, maker, schedule)
        # A daemon, because a place that hangs must not keep this process from ending.
        thread = threading.Thread(
            target=_keep_house, args=(housekeeper, stopping), name="housekeeping", daemon=True
        )
        thread.start()
        try:
            _store_in_rounds(writer, housekeeper, thread)
        finally:
            stopping.set()
            maker.cancel()


def _keep_house(housekeeper: Housekeeper, stopping: threading.Event) -> None:
    """Run `housekeeper` until `stopping` is set.

    The thread then lives on, because Linux would kill a full backup with it, before that has deleted its draft.
    """
    while not stopping.wait(HOUSEKEEPING_MS / 1000):
        housekeeper.step(int(time.time()), time.monotonic())
    threading.Event().wait()


def _store_in_rounds(
    writer: BlockWriter, housekeeper: Housekeeper, thread: threading.Thread
) -> None:
    """Run and report rounds. Once standard input is closed, go on only until all is stored, or a failure lasts.

    Raises Unavailable if the housekeeper's `thread` has failed.
    """
    failures, is_last = 0, False
    while thread.is_alive():
        began_s = time.monotonic()
        try:
            end = writer.store_next(int(time.time()))
        except (QuarkparsecError, OSError) as error:
            failures += 1
            # No start, move or split explains being behind, so that is reported at once.
            is_ahead = isinstance(error, BehindBackup)
            is_done = failures > QUIET_FAILURES or is_ahead
            pause_s = (ROUND_MS if is_ahead else RETRY_MS) / 1000
            if is_done:
                status = BackupStatus(fault=format_error(error), is_ahead=is_ahead)
                _send_report(WriterReport(status))
        else:
            failures, is_done = 0, not (end.is_behind or end.awaits_signature)
            pause_s = 0 if end.is_behind else began_s + ROUND_MS / 1000 - time.monotonic()
            status, needed_from = housekeeper.report()
            report = WriterReport(replace(status, fault=one_line(status.fault)), needed_from)
            _send_report(report)
            # Files may have gone since the last inspection, and the operator may delete the data directory next.
            if is_last and is_done and (fault := _restore_fault(writer.repository, end.timeline)):
                _send_report(replace(report, restore_fault=fault))
        if is_last and is_done:
            return
        is_last = bool(select.select([sys.stdin], [], [], max(0, pause_s))[0])
    raise Unavailable("its housekeeping has failed; the master's log has the reason")


def _restore_fault(repository: Repository, timeline: int) -> str | None:
    """Return why the names of the files show that `timeline` can't be restored; None if they don't, or can't be
    read."""
    try:
        RestorePlan(repository, RestoreTarget(timeline=timeline), binding={}).check_is_complete()
    except Unavailable:
        return None
    except QuarkparsecError as error:
        return format_error(error)
    return None


def _cluster_marks(identity: Identity) -> list[str]:
    """Return the marks of the cluster's current and former secrets, by which it recognizes its own timelines."""
    held = load_secrets(identity.folder / identity.config.secret)
    return [*map(cluster_mark, held), *former_marks(identity.folder)]


def _send_report(report: WriterReport) -> None:
    """Send `report` to the master, as a line of JSON on standard output."""
    sys.stdout.buffer.write(msgspec.json.encode(report) + b"\n")
    sys.stdout.flush()


def main(config: str, settings: str, master: str, has_begun: str) -> None:
    """Run the process."""
    try:
        with child_process(config, settings) as (identity, backup):
            full_command = command_of("full_backup", config, settings, master)
            run_writer(identity, backup, master, full_command, has_begun=has_begun == "1")
    except BrokenPipeError:
        sys.exit(exit_status.FAILED)
    except (QuarkparsecError, OSError) as error:
        _send_report(WriterReport(BackupStatus(fault=format_error(error))))
        sys.exit(exit_status.FAILED)


if __name__ == "__main__":
    main(*sys.argv[1:])
