"""The folder `evidence` in a data directory. While it has a file against the producer, the cluster follows nobody.

A file against a member stops nothing: one member must not be able to halt the others.
"""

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
        """Return the members against whom the folder has a file."""
        names = (_OF_MEMBER.fullmatch(path.name) for path in self._folder.glob("member-*.json"))
        return {Recipient(bytes.fromhex(match[1])) for match in names if match}

    def find_accusation(self, stops: Callable[[Evidence], bool]) -> str | None:
        """Return a message about the first evidence file that is unreadable or `stops` this cluster, with advice;
        None if there is none."""
        paths = (
            path for path in self._folder.glob("*.json") if not _OF_MEMBER.fullmatch(path.name)
        )
        self._known = {
            path: self._known[path] if path in self._known else _read(path)
            for path in sorted(paths)
        }
        for path, evidence in self._known.items():
            if evidence is None or stops(evidence):
                return (
                    f"{evidence or 'there is evidence against the producer'}. The proof is in "
                    f"{EVIDENCE_FOLDER}/{path.name}: `quarkparsec verify` checks it on any node, and moving it away "
                    "lets this node continue, after a rewind if its last blocks are orphaned"
                )
        return None


def _read(path: Path) -> Evidence | None:
    try:
        return replace(Evidence.decode(bounded.read_file(path, bounded.JSON_TEXT)), batch=b"")
    except InvalidInput, OSError:
        return None
