"""Logs when a member stops signing, and when it signs again."""

import logging
from typing import Final

from quarkparsec.wire.members import Certification

log = logging.getLogger("network")


class MemberLog:
    """The warnings logged so far. A disconnected cluster can't know who signs, so that clears no warning."""

    def __init__(self) -> None:
        self._trouble = ""
        self._missing: Final[set[bytes]] = set()

    def follow(self, now: Certification | None) -> None:
        """Log how the status `now` differs from the last one."""
        if now is None:
            return
        if now.trouble and now.trouble != self._trouble:
            log.warning(
                "this cluster's member doesn't sign: %s; see docs/runbook/members.md", now.trouble
            )
        self._trouble = now.trouble
        for member in now.members:
            if member.is_missing and member.address not in self._missing:
                self._missing.add(member.address)
                log.warning(
                    "the member %s doesn't sign; ask its operator to check it", member.label
                )
            elif member.is_missing is False and member.address in self._missing:
                self._missing.remove(member.address)
                log.info("the member %s signs again", member.label)
