"""What an operator may expect of a chain and of its cluster, after the commands so far."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple


class Edit(NamedTuple):
    """An account enters or leaves the deny-list. That says nothing about other accounts."""

    block: int
    account: int
    is_denied: bool


@dataclass
class Chain:
    """What a backup has."""

    shards: int
    paid: int = 0
    """The wei that the payee has got."""
    receipts: list[Any] = field(default_factory=list)
    edits: list[Edit] = field(default_factory=list)

    def denied(self, block: int) -> set[int]:
        """The accounts that may not send in a block."""
        last = {each.account: each.is_denied for each in sorted(self.edits) if each.block <= block}
        return {account for account, is_denied in last.items() if is_denied}

    def changing(self, head: int) -> set[int]:
        """The accounts with an edit that is still to come."""
        return {each.account for each in self.edits if each.block > head}


@dataclass
class Shape:
    """What a data directory keeps from one start to the next."""

    slaves: int
    replicas: int = 1
    min_epoch_ms: int | None = None
    removed: set[str] = field(default_factory=set)
    """The slaves that have left, and must not return."""
