"""The folder `evidence` in a data directory. While it has a file against the producer, the cluster follows nobody.

A file against a member stops nothing: one member must not be able to halt the others.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from cluster.disk import bounded
from cluster.disk.durable import make_folder, write_file
from quarkparsec.errors import InvalidInput
from quarkparsec.network.evidence import Evidence, MemberEvidence
from quarkparsec.types import Recipient

EVIDENCE_FOLDER: Final = "evidence"

_OF_MEMBER: Final = re.compile(r"member-0x([0-9a-f]{40})\.json")


class EvidenceFiles:
    """The folder of one data directory."""

    def __init__(self, data_dir: Path) -> None:
        self._folder: Final = data_dir / EVIDENCE_FOLDER
        self._known: dict[Path, Evidence | None] = {}
        """What each file against a producer says, without its blocks; None if it can't be read."""

    def save(self, evidence: Evidence) -> None:
        """Write the evidence to a file in the folder. Raises OSError."""
        make_folder(self._folder)
        path = self._folder / f"block-{evidence.block}.json"
        if path.exists():  # against a former producer
            path = path.with_stem(f"{path.stem}-{evidence.signer}")
        write_file(path, evidence.encode())

    def save_against_member(self, evidence: MemberEvidence) -> None:
        """Write the evidence to a file in the folder. Raises OSError."""
        make_folder(self._folder)
        write_file(self._folder / f"member-{evidence.signer}.json", evidence.encode())

    def accused_members(self) -> set[Recipient]:
        """The members against whom the folder has a file."""
        names = (_OF_MEMBER.fullmatch(each.name) for each in self._folder.glob("member-*.json"))
        return {Recipient(bytes.fromhex(each[1])) for each in names if each}

    def accusation(self, stops: Callable[[Evidence], bool]) -> str:
        """What the first file says that `stops` this cluster, and what to do; "" if there is none."""
        paths = (it for it in self._folder.glob("*.json") if not _OF_MEMBER.fullmatch(it.name))
        self._known = {
            it: self._known[it] if it in self._known else _read(it) for it in sorted(paths)
        }
        for path, evidence in self._known.items():
            if evidence is None or stops(evidence):
                return (
                    f"{evidence or 'there is evidence against the producer'}. The proof is in "
                    f"{EVIDENCE_FOLDER}/{path.name}: `quarkparsec verify` checks it on any node, and moving it away "
                    "lets this one go on, after a rewind if its last blocks are of a history that ends"
                )
        return ""


def _read(path: Path) -> Evidence | None:
    try:
        return replace(Evidence.decode(bounded.read_file(path, bounded.JSON_TEXT)), batch=b"")
    except (InvalidInput, OSError):
        return None
