"""The folder `evidence` in a data directory. While it has a file against the producer, the cluster follows nobody.

A file against a member stops nothing: one member must not be able to halt the others.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from cluster.disk.durable import make_folder, write_file
from cluster.disk.json_files import read_json_text
from quarkparsec.errors import InvalidInput
from quarkparsec.following.evidence import Evidence
from quarkparsec.following.member_evidence import MemberEvidence
from quarkparsec.types import Recipient

EVIDENCE_FOLDER: Final = "evidence"

_OF_MEMBER: Final = re.compile(r"member-0x([0-9a-f]{40})\.json")


class EvidenceFiles:
    """The folder of one data directory."""

    def __init__(self, data_dir: Path) -> None:
        self._folder: Final = data_dir / EVIDENCE_FOLDER
        self._known = "", ""
        """The name of the file that was read last, and what it says."""

    def save(self, evidence: Evidence) -> None:
        """Write the evidence to a file in the folder. Raises OSError."""
        make_folder(self._folder)
        write_file(self._folder / f"block-{evidence.block}.json", evidence.encode())

    def save_against_member(self, evidence: MemberEvidence) -> None:
        """Write the evidence to a file in the folder. Raises OSError."""
        make_folder(self._folder)
        write_file(self._folder / f"member-{evidence.signer}.json", evidence.encode())

    def accused_members(self) -> set[Recipient]:
        """The members against whom the folder has a file."""
        names = (_OF_MEMBER.fullmatch(each.name) for each in self._folder.glob("member-*.json"))
        return {Recipient(bytes.fromhex(each[1])) for each in names if each}

    def accusation(self) -> str:
        """What the first file says, and what to do; "" if there is none."""
        paths = (
            each for each in self._folder.glob("*.json") if not _OF_MEMBER.fullmatch(each.name)
        )
        path = min(paths, default=None)
        if path is None:
            return ""
        if path.name != self._known[0]:
            try:
                reason = str(Evidence.decode(read_json_text(path)))
            except (InvalidInput, OSError):
                reason = "there is evidence against the producer"
            advice = (
                "`quarkparsec verify` checks it on any node, and moving it away lets this one go on, "
                "after a rewind if its last blocks are of a history that ends"
            )
            self._known = (
                path.name,
                f"{reason}. The proof is in {EVIDENCE_FOLDER}/{path.name}: {advice}",
            )
        return self._known[1]
