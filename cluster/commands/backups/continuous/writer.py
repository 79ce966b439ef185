"""The process that writes a continuous backup: `python -m … CONFIG SETTINGS MASTER HAS_BEGUN`.

The leading master starts it. In each round, it stores the new blocks, starts a full backup if one is due, and reports
(cluster/backups/writer_link.py).
"""

from __future__ import annotations

import asyncio
import select
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Any, Final, cast

import msgspec
from msgspec.structs import replace

from cluster.access.former_secrets import cluster_mark, former_marks
from cluster.backups.encryption import Recipients
from cluster.backups.place import open_place
from cluster.backups.writer_link import ROUND_MS, WriterReport, child_environment, command_of
from cluster.bus.identity import Identity
from cluster.commands.backups.bus_client import BusClient
from cluster.commands.backups.continuous.child import child_process, format_error
from cluster.configuration.cluster_file import Backup, load_secrets
from cluster.runtime import exit_status
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.errors import PrunedHistory, QuarkparsecError, Unavailable
from quarkparsec.maintenance.backups.block_writer import BlockWriter, StoredEnd
from quarkparsec.maintenance.backups.layout import Manifest
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.retention import FullBackupRetries, is_full_due, reaches_head
from quarkparsec.maintenance.backups.settings import parse_period_s
from quarkparsec.maintenance.backups.timelines import KeptBlocks
from quarkparsec.network.block_range import BlockRange
from quarkparsec.network.range_assembly import read_range
from quarkparsec.root.topology import Topology
from quarkparsec.shard.queries.query import Query, Result, ShardQuery
from quarkparsec.shard.queries.table import encode_query, read_response
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import BackupStatus
from quarkparsec.wire.members import ReadCertificate
from quarkparsec.wire.network import NetworkQuery, ReadSignedRoots, ShowSuccession, SignedRoots
from quarkparsec.wire.queries import BusMessage, Encoded, QueryRequest, Response
from quarkparsec.wire.root_queries import ChainEnds, ReadChainEnds, ReadRootBlock

RETRY_MS: Final = 1_000
"""The pause after a failed round."""

QUIET_FAILURES: Final = 2
"""How many consecutive failed rounds aren't reported. Starts, moves and splits cause brief failures."""

LISTING_S: Final = 30
"""How often the full backups are listed. A lifecycle rule or a clean-up job may have deleted them."""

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
        # Before Python 3.12, `asyncio.run` would turn the whole result into text, which costs more than reading it.
        with closing(asyncio.new_event_loop()) as loop:
            return loop.run_until_complete(read_range(reader, first, count))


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

    async def request_all(self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        ends = self._client.request_master(self._master, ReadChainEnds(), ChainEnds)
        topology, results = Topology.decode(ends.topology), []
        for query in cast("Sequence[ShardQuery[Any, Result]]", queries):
            request = QueryRequest(query.shard_id, topology.shard_count, encode_query(query))
            answer = self._client.request_leader(topology, request, Response)
            results.append(read_response(query, answer.value))
        return results


class FullBackups:
    """The full backups of the timeline that is being written. At most one is being made."""

    def __init__(self, repository: Repository, settings: Backup, command: list[str]) -> None:
        """Create the scheduler.

        `command`, followed by a timeline's number, starts the process for one full backup.
        """
        self._repository: Final = repository
        self._settings: Final = settings
        self._command: Final = command
        self._retries: Final = FullBackupRetries()
        self._opening = 0
        """The `StoredEnd.opening` for which the manifests were read; 0 if they must be read again."""
        self._process: subprocess.Popen[bytes] | None = None
        self.manifests: list[Manifest] = []
        self._listed_s = 0.0
        self.needed_from: int | None = None
        """The first block that the full backup in progress may need; None if none is in progress."""
        self.fault = ""
        """Why the last full backup failed; empty if it didn't."""

    def poll(self, end: StoredEnd, *, may_start: bool) -> None:
        """Collect the result of a finished full backup, and start a new one if it is due and `may_start`.

        Raises QuarkparsecError, OSError.
        """
        is_other_timeline = end.opening != self._opening
        if self._process is not None and (is_other_timeline or self._process.poll() is not None):
            self._collect_result(self._process)
        if end.opening != self._opening or time.monotonic() >= self._listed_s + LISTING_S:
            self.manifests = self._repository.full_backups(end.timeline)
            self._opening, self._listed_s = end.opening, time.monotonic()
        settings, every_s = self._settings, parse_period_s(self._settings.every)
        if (
            may_start
            and self._process is None
            and self._retries.allows(time.monotonic())
            and is_full_due(
                self.manifests, end.head, settings.public_keys, every_s, int(time.time())
            )
        ):
            self._process = subprocess.Popen(
                [*self._command, str(end.timeline)],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                env=child_environment(),
            )
            self.needed_from = end.head.last.number

    def close(self) -> None:
        """Terminate the full backup in progress, if there is one."""
        if self._process is not None:
            self._process.terminate()
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(DRAFT_DELETION_S)
            self._process.kill()

    def _collect_result(self, process: subprocess.Popen[bytes]) -> None:
        """Stop `process` if it still runs, record its outcome, and mark the manifests to be read again."""
        if process.poll() is None:
            self.close()
        output = process.communicate()[0].decode(errors="replace")
        self._process, self.needed_from, self._opening, self.fault = None, None, 0, ""
        if process.returncode:
            self.fault = f"its full backup: {output or f'the process has exited with status {process.returncode}'}"
        self._retries.note(time.monotonic(), has_failed=bool(process.returncode))


def run_writer(
    identity: Identity, settings: Backup, master: str, full_command: list[str], *, has_begun: bool
) -> None:
    """Store new blocks in rounds until standard input is closed, then catch up once more. Raises InvalidInput."""
    repository = Repository(open_place(settings.to, identity.folder))
    encrypt = Recipients(settings.recipients).encrypt if settings.recipients else None
    with (
        closing(BusClient(identity)) as client,
        closing(FullBackups(repository, settings, full_command)) as full_backups,
    ):
        chain = ChainReader(identity.genesis, client, master)
        writer = BlockWriter(
            identity.genesis,
            repository,
            chain,
            partial(_cluster_marks, identity),
            encrypt,
            has_begun=has_begun,
            is_plain_on_purpose=settings.is_plain_on_purpose,
        )
        failures, is_last = 0, False
        while True:
            next_s = time.monotonic() + ROUND_MS / 1000
            try:
                end = writer.store_next(int(time.time()))
                full_backups.poll(end, may_start=not is_last)
            except (QuarkparsecError, OSError) as error:
                failures, is_behind = failures + 1, False
                next_s = time.monotonic() + RETRY_MS / 1000
                report = WriterReport(BackupStatus(fault=format_error(error)))
            else:
                report, failures, is_behind = _report_of(end, full_backups), 0, end.is_behind
            if not 0 < failures <= QUIET_FAILURES:
                _send_report(report)
            if is_last and not is_behind:
                return
            pause_s = 0 if is_behind else max(0, next_s - time.monotonic())
            is_last = bool(select.select([sys.stdin], [], [], pause_s)[0])


def _cluster_marks(identity: Identity) -> list[str]:
    """Return the marks of the cluster's current and former secrets, by which it recognizes its own timelines."""
    held = load_secrets(identity.folder / identity.config.secret)
    return [*map(cluster_mark, held), *former_marks(identity.folder)]


def _report_of(end: StoredEnd, full_backups: FullBackups) -> WriterReport:
    """Build the report for the master: the backup's status, and the first block that must not be pruned."""
    last, full = end.head.last.number, next(reversed(full_backups.manifests), None)
    status = BackupStatus(
        end.timeline,
        last,
        full_block=full.block.number if full else None,
        full_made_s=full.made_s if full else 0,
        gap_end=0 if reaches_head(full_backups.manifests, end.head) else end.head.gap_end,
        fault=full_backups.fault,
    )
    return WriterReport(
        status, last + 1 if full_backups.needed_from is None else full_backups.needed_from
    )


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
