"""Reads from a place through its troubles: waits while it is away, and resumes a download where it broke.

A restore may have run for hours when a connection breaks or its credentials expire.
"""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import BinaryIO, Final

from cluster.backups.place import Place
from quarkparsec.errors import Rejected, Unavailable

FIRST_ANSWER_S: Final = 30
"""How long a place may be unreachable before it has answered once. Its name may be mistyped."""

OUTAGE_S: Final = 3_600
"""How long a place that has answered may be unreachable, or refuse its credentials."""

PAUSE_S_MIN: Final = 0.5
"""The pause before the second attempt. Each later one is as long as the trouble has lasted."""

PAUSE_S_MAX: Final = 5.0
"""The longest pause, so that a restore goes on soon after the trouble."""


class PatientPlace:
    """Implements `Place` on another one. It repeats reads, and passes writes on."""

    def __init__(
        self, place: Place, say: Callable[[str], None], outage_s: float = OUTAGE_S
    ) -> None:
        """`say` tells the operator of each new trouble. One may last for `outage_s`."""
        self.place: Final = place
        self.can_be_unmounted: Final = place.can_be_unmounted
        self._say: Final = say
        self._outage_s: Final = outage_s
        self._has_answered = False
        self._failing_since_s: float | None = None
        self._said = ""

    def __str__(self) -> str:
        return str(self.place)

    def read(self, path: str, bytes_max: int) -> bytes | None:
        return self._repeat(lambda: self.place.read(path, bytes_max))

    def list(self, folder: str) -> Mapping[str, int]:
        return self._repeat(lambda: self.place.list(folder))

    def download(self, path: str, start: int = 0) -> Iterator[bytes]:
        while True:
            try:
                for piece in self.place.download(path, start):
                    if piece:
                        self._note_answer()
                        start += len(piece)
                        yield piece
            except (Unavailable, Rejected) as error:
                self._wait_after(error)
            else:
                return

    def write(self, path: str, contents: bytes) -> None:
        self.place.write(path, contents)

    def create(self, path: str, contents: bytes) -> None:
        self.place.create(path, contents)

    def delete(self, folder: str, names: Sequence[str]) -> None:
        self.place.delete(folder, names)

    def upload(self, path: str, file: BinaryIO) -> None:
        self.place.upload(path, file)

    def _repeat[Answer](self, request: Callable[[], Answer]) -> Answer:
        """Call `request` until it succeeds, or the patience ends."""
        while True:
            try:
                answer = request()
            except (Unavailable, Rejected) as error:
                self._wait_after(error)
            else:
                self._note_answer()
                return answer

    def _note_answer(self) -> None:
        if self._said:
            self._say(f"{self} answers again")
        self._has_answered, self._failing_since_s, self._said = True, None, ""

    def _wait_after(self, error: Unavailable | Rejected) -> None:
        """Pause before the next attempt, or raise `error` if waiting won't help or has lasted too long."""
        is_mistake = isinstance(error, Rejected) and not self._has_answered
        if is_mistake or isinstance(error.__cause__, PermissionError):
            raise error
        now_s = time.monotonic()
        if self._failing_since_s is None:
            self._failing_since_s = now_s
        waited_s = now_s - self._failing_since_s
        patience_s = self._outage_s if self._has_answered else min(FIRST_ANSWER_S, self._outage_s)
        if waited_s >= patience_s:
            raise error
        if waited_s and str(error) != self._said:  # a single broken connection isn't worth a line
            self._said = str(error)
            self._say(f"Waiting for up to {patience_s - waited_s:,.0f} s, because {error}")
        time.sleep(min(PAUSE_S_MAX, max(PAUSE_S_MIN, waited_s)))
