"""Logs when a member stops signing, and when it signs again."""

from __future__ import annotations

import logging
from typing import Final

from quarkparsec.wire.members import Certification

log = logging.getLogger("network")


class MemberLog:
    """What has been said so far. A cluster that is cut off can't tell who signs, and that ends no warning."""

    def __init__(self) -> None:
        self._trouble = ""
        self._missing: Final[set[bytes]] = set()

    def follow(self, now: Certification | None) -> None:
        """Log what has changed."""
        if now is None:
            return
        if now.trouble and now.trouble != self._trouble:
            log.warning(
                "this cluster's member doesn't sign: %s; see docs/how-to/members.md", now.trouble
            )
        self._trouble = now.trouble
        for each in now.members:
            if each.is_missing and each.address not in self._missing:
                self._missing.add(each.address)
                log.warning(
                    "the member %s doesn't sign; ask its operator to look at it", each.label
                )
            elif each.is_missing is False and each.address in self._missing:
                self._missing.remove(each.address)
                log.info("the member %s signs again", each.label)
