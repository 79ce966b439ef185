"""An outbox whose client hasn't read what was written."""

import asyncio
from typing import cast

from cluster.gateway.port.outbox import Outbox
from cluster.limits import UNREAD_NOTIFICATION_BYTES_MAX
from quarkparsec.jsonrpc.quotas import MemoryBudget

ROOM_BYTES = 4 * UNREAD_NOTIFICATION_BYTES_MAX


class Client:
    """A client that hasn't read yet what was written; an `asyncio.Transport`."""

    def __init__(self) -> None:
        self.unread = b""
        self.is_gone = False

    def write(self, data: bytes) -> None:
        self.unread += data

    def get_extra_info(self, name: str) -> None:
        return None

    def get_write_buffer_size(self) -> int:
        return len(self.unread)

    def is_closing(self) -> bool:
        return self.is_gone

    def abort(self) -> None:
        self.is_gone = True


def outbox_to(client: Client, budget: MemoryBudget | None = None) -> Outbox:
    transport = cast("asyncio.Transport", client)
    return Outbox(transport, budget or MemoryBudget(ROOM_BYTES), "home")
