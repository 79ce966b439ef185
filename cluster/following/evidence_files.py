"""The folder `evidence` in a data directory. While it has a file, the cluster follows nobody."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from cluster.disk.durable import make_folder, write_file
from cluster.disk.json_files import read_json_text
from quarkparsec.errors import InvalidInput
from quarkparsec.following.evidence import Evidence

EVIDENCE_FOLDER: Final = "evidence"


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

    def accusation(self) -> str:
        """What the first file says, and what to do; "" if there is none."""
        path = min(self._folder.glob("*.json"), default=None)
        if path is None:
            return ""
        if path.name != self._known[0]:
            try:
                reason = str(Evidence.decode(read_json_text(path)))
            except (InvalidInput, OSError):
                reason = "there is evidence against the producer"
            advice = "`quarkparsec verify` checks it on any node, and moving it away lets this one go on"
            self._known = (
                path.name,
                f"{reason}. The proof is in {EVIDENCE_FOLDER}/{path.name}: {advice}",
            )
        return self._known[1]
