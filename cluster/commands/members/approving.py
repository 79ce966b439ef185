"""The files and signatures with which members approve a change of rules."""

import re
import shlex
import time
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import click

from cluster.command_line.options import ValueType
from cluster.disk import bounded
from cluster.disk.durable import write_file
from quarkparsec.chain.members.proposals import SIGNABLE_BYTES, Proposal, find_expiry_error
from quarkparsec.chain.revisions import SUMMARIES
from quarkparsec.codec.durations import parse_duration_ms
from quarkparsec.codec.plurals import counted
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.codec.text import as_utf8
from quarkparsec.codec.times import TIME_MAX_S
from quarkparsec.crypto.signatures import SIGNATURE_BYTES
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.jsonrpc.answers.cluster import ClusterState


class Expiry(ValueType[int]):
    """A time in the future, in seconds since 1970."""

    name = "DURATION|DATE"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        now_s = int(time.time())
        try:
            time_s = _parse_time(value, now_s)
        except ValueError:
            examples = "12h, 7d, 2031-01-31 or 2031-01-31T12:00+01:00"
            self.fail(f"{value!r} is not a duration or a date, such as {examples}", param, ctx)
        if not now_s < time_s <= TIME_MAX_S:
            self.fail(f"{value} must be in the future, and before the year 10000", param, ctx)
        return time_s


expires_option: Final = click.option(
    "--expires",
    type=Expiry(),
    help="When the proposal expires: in 12h or 7d, or at a date, in UTC unless it names a zone.",
    show_default="never",
)


def _parse_time(text: str, now_s: int) -> int:
    """Convert `text`, a duration from `now_s` or an ISO 8601 date, to a Unix time. Raises ValueError."""
    if days := re.fullmatch(r"([0-9]{1,9})d", text):
        return now_s + int(days[1]) * 86_400
    with suppress(InvalidInput):
        return now_s + int(parse_duration_ms(text) // 1_000)
    moment = datetime.fromisoformat(text)
    return int(moment.replace(tzinfo=moment.tzinfo or UTC).timestamp())


def read_signature(value: str) -> str:
    """Return the signature in `value`, which is hexadecimal or `@file`, in hexadecimal. Raises InvalidInput."""
    text = _read(Path(value[1:]).expanduser(), bounded.TOKEN) if value.startswith("@") else value
    try:
        return data(parse_data(text.strip(), size=SIGNATURE_BYTES))
    except InvalidInput as error:
        raise InvalidInput(f"--signature: {error}") from error


def write_proposal(
    text: str, path: Path | None, threshold: int, next_command: str, revision: int = 0
) -> None:
    """Write the proposal `text` to `path`, by default proposal-N.txt, and print how to sign and submit it.

    `next_command` is the command that submits it, in which {} stands for the file. A long proposal gets a second file
    with its summary, if the chain's `revision` allows that. Raises InvalidInput, OSError.
    """
    proposal = Proposal.read(text)
    path = path or Path(f"proposal-{proposal.number}.txt")
    summary, summary_path = proposal.summary(revision), path.parent / f"{path.stem}-summary.txt"
    files = {path: text} | ({summary_path: summary} if summary else {})
    for target, content in files.items():
        if target.exists() and _read(target) != content:
            raise InvalidInput(
                f"{target} exists with different contents; move it away, or choose another --output"
            )
    # Without a last line end, a tool that signs the whole file gets the same text as a shell's $(cat …).
    for target, content in files.items():
        write_file(target, content.encode())
    name = shlex.quote(str(path))
    click.echo(
        f"Nothing has changed yet: {counted(threshold, 'member')} must approve {path}. "
        "Each reads it, and signs it, with its approver's key if it has one, such as with\n\n"
        f'  cast wallet sign --interactive "$(cat {name})"\n\n'
        f"Then run\n\n  quarkparsec {next_command.format(name)} --signature 0x… --signature 0x…"
    )
    if len(text) > SIGNABLE_BYTES:
        advice = (
            f"A member can sign {summary_path} instead, after comparing its last line with `sha256sum {name}`."
            if summary
            else f"From revision {SUMMARIES} of the rules on, members can sign a summary instead."
        )
        click.echo(
            f"\nThe proposal has {len(text):,} bytes, too many for some hardware wallets. {advice}"
        )


def read_proposal(path: Path, status: ClusterState) -> Proposal:
    """Read the proposal in `path`, and check its chain, number and expiry against `status`.

    Raises InvalidInput, Rejected.
    """
    text = _read(path)
    try:
        proposal = Proposal.read(text)
    except InvalidInput as error:
        raise InvalidInput(f"{path}: {error}") from error
    genesis_hash = status.network.genesis_hash
    if data(proposal.genesis_hash) != genesis_hash:
        raise Rejected(
            f"{path} is a proposal for another chain, {data(proposal.genesis_hash)}; this one is {genesis_hash}"
        )
    expected = int(status.rules["nextProposal"], 16)
    if proposal.number < expected:
        raise Rejected(
            f"{path} is proposal {proposal.number}, and that number is used up: this or another change has been "
            "recorded with it. A new change needs a new proposal"
        )
    if proposal.number > expected:
        raise Rejected(
            f"{path} is proposal {proposal.number}, but this cluster's next one is {expected}"
        )
    if reason := find_expiry_error(proposal.change, int(time.time())):
        raise Rejected(f"{path}: {reason}")
    return proposal


def _read(path: Path, kind: bounded.FileKind = bounded.PROPOSAL) -> str:
    try:
        return as_utf8(bounded.read_file(path, kind)).decode(errors="replace")
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
