"""The files and signatures with which members approve a change of rules."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from cluster.disk.durable import write_file
from quarkparsec.chain.members.proposals import SIGNABLE_BYTES, Proposal
from quarkparsec.chain.revisions import SUMMARIES
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.codec.text import as_utf8
from quarkparsec.crypto.signatures import SIGNATURE_BYTES
from quarkparsec.errors import InvalidInput, Rejected


def read_signature(value: str) -> str:
    """A wallet's signature in hexadecimal, or for `@file`, the one in that file. Raises InvalidInput."""
    text = _read(Path(value[1:]).expanduser()) if value.startswith("@") else value
    try:
        return data(parse_data(text.strip(), size=SIGNATURE_BYTES))
    except InvalidInput as error:
        raise InvalidInput(f"--signature: {error}") from error


def write_proposal(
    text: str, path: Path | None, threshold: int, then: str, revision: int = 0
) -> None:
    """Write a proposal to a new file, and say what to do with it. In the command `then`, {} stands for that file.

    A long one gets a second file with its summary, if the chain's `revision` allows that.
    Raises InvalidInput, OSError.
    """
    proposal = Proposal.read(text)
    path = path or Path(f"proposal-{proposal.number}.txt")
    summary, beside = proposal.summary(revision), path.parent / f"{path.stem}-summary.txt"
    files = {path: text} | ({beside: summary} if summary else {})
    for each, content in files.items():
        if each.exists() and _read(each) != content:
            raise InvalidInput(
                f"{each} exists, and says something else; move it away, or choose another --output"
            )
    # Without a last line end, a tool that signs the whole file gets the same text as a shell's $(cat …).
    for each, content in files.items():
        write_file(each, content.encode())
    name = shlex.quote(str(path))
    click.echo(
        f"Nothing has changed yet: {threshold} members must approve {path}. "
        "Each reads it, and signs it, such as with\n\n"
        f'  cast wallet sign --interactive "$(cat {name})"\n\n'
        f"Then run\n\n  quarkparsec {then.format(name)} --signature 0x… --signature 0x…"
    )
    if len(text) > SIGNABLE_BYTES:
        advice = (
            f"A member can sign {beside} instead, after comparing its last line with `sha256sum {name}`."
            if summary
            else f"From revision {SUMMARIES} of the rules on, members can sign a summary instead."
        )
        click.echo(
            f"\nThe proposal has {len(text):,} bytes, too many for some hardware wallets. {advice}"
        )


def read_proposal(path: Path, status: Mapping[str, Any]) -> Proposal:
    """The proposal in a file, if the chain with this `admin_status` can record it. Raises InvalidInput, Rejected."""
    try:
        proposal = Proposal.read(_read(path))
    except InvalidInput as error:
        raise InvalidInput(f"{path}: {error}") from error
    ours = status["network"]["genesisHash"]
    if data(proposal.genesis_hash) != ours:
        raise Rejected(
            f"{path} is a proposal for another chain, {data(proposal.genesis_hash)}; this one is {ours}"
        )
    due = int(status["rules"].get("nextProposal", "0x1"), 16)
    if proposal.number < due:
        raise Rejected(
            f"{path} is proposal {proposal.number}, and that number is used up: this or another change has been "
            "recorded with it. A new change needs a new proposal"
        )
    if proposal.number > due:
        raise Rejected(
            f"{path} is proposal {proposal.number}, but this cluster's next one is {due}"
        )
    return proposal


def _read(path: Path) -> str:
    try:
        return as_utf8(path.read_bytes()).decode(errors="replace")
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
