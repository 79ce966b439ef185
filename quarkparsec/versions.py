"""The versions of this release, and which others it works with.

Two processes work together if neither is too old for the other, and both write the same rows: replicas copy each
other's rows as they are. Data format 6 is format 5 with blocks in execution order (`chain.rules`), shorter rows and
pruning. Formats 7 to 13 add revisions 1 to 7 of the rules.

Every database stores its format number, the *mark*, and raises it only when it stores a block that needs a later
format. A chain makes no such block while one of its processes is too old for it. From then on, its master refuses
processes that are too old. Data of format 2 is migrated (`quarkparsec.maintenance.migration`). Any other format is
refused and left unchanged.

What a change means for these numbers:

    a new message, or a new last field with a default    nothing; but expect peers that don't know it
    the next release will rely on such an addition       raise PROTOCOL; that release raises PROTOCOL_MIN to it
    a new revision of the rules                          raise PROTOCOL, UPGRADED_PROTOCOL and DATA_FORMAT,
                                                         and store a chain of the new format in tests/releases
    any other change of a message, or of its meaning     raise PROTOCOL, and PROTOCOL_MIN to the same number
    rows or files that the last release would misread    raise DATA_FORMAT, add a migration, and store a chain of
                                                         the new format in tests/releases

After the last two, a cluster can't be upgraded while it runs. tests/wire/test_envelope_shapes.py checks the messages.
"""

from typing import Final, NamedTuple

from quarkparsec.errors import Incompatible

RELEASE: Final = "0.12.0"

PROTOCOL: Final = 14
PROTOCOL_MIN: Final = 13
"""The oldest protocol that a peer may speak: that of the last release, from which a running cluster is upgraded."""

UPGRADED_PROTOCOL: Final = 14
"""The oldest protocol of a process that knows the latest revision of the rules."""

DATA_FORMAT: Final = 13
"""The format of databases, root logs and backups with the latest revision of the rules."""

TRUE_BLOCKS_FORMAT: Final = 6
"""The format of databases, root logs and backups with blocks in execution order, under revision 0.

Each revision adds one.
"""

FIRST_FORMAT: Final = 5
"""The format of databases, root logs and backups that have no block in execution order yet, and of the other files in
a data directory."""

FORMAT_ROW: Final = b"m:schema"
"""The key under which every database stores its format number. No release may move it."""
FORMAT_MARK: Final = b"%d" % DATA_FORMAT
TRUE_BLOCKS_MARK: Final = b"%d" % TRUE_BLOCKS_FORMAT
FIRST_MARK: Final = b"%d" % FIRST_FORMAT
"""The mark of a new database. Root chains and root logs of release 0.1.0 have that format, but no mark."""
MIGRATED_MARK: Final = b"2"
"""The mark of the one earlier format that this release migrates."""


class Versions(NamedTuple):
    """The versions that a process sends to its peers in the handshake."""

    release: str
    protocol: int
    protocol_min: int
    data_format: int

    def conflict(self, peer: Versions) -> str | None:
        """Return why this process can't work with `peer` and which of them to upgrade, or None if they are
        compatible."""
        if peer.protocol < self.protocol_min or self.protocol < peer.protocol_min:
            kind, theirs, ours = "protocol version", peer.protocol, self.protocol
        elif peer.data_format != self.data_format:
            kind, theirs, ours = "data format", peer.data_format, self.data_format
        else:
            return None
        return (
            f"the peer runs release {peer.release} with {kind} {theirs}, and this process "
            f"release {self.release} with {kind} {ours}. They can't work together: "
            f"upgrade {'the peer' if theirs < ours else 'this process'}"
        )


OUR_VERSIONS: Final = Versions(RELEASE, PROTOCOL, PROTOCOL_MIN, FIRST_FORMAT)

ONLY_UPGRADED: Final = OUR_VERSIONS._replace(protocol_min=UPGRADED_PROTOCOL)
"""The versions of a master whose chain may have the latest revision of the rules."""

TRUE_BLOCKS_MARKS: Final = frozenset(
    b"%d" % data_format for data_format in range(TRUE_BLOCKS_FORMAT, DATA_FORMAT + 1)
)
"""The marks of all formats that allow blocks in execution order, and shorter rows."""


def check_format(what: str, mark: bytes) -> None:
    """Raise Incompatible unless this release reads the format `mark`. `what` names the data in the message."""
    if mark == FIRST_MARK or mark in TRUE_BLOCKS_MARKS:
        return
    if mark == MIGRATED_MARK:
        raise Incompatible(
            f"{what} has data format 2, from an older release. It isn't damaged: put the folders of the master "
            f"and of all slaves into one data directory, and start the cluster there once, which migrates them"
        )
    writer = "an older" if mark.isdigit() and int(mark) < DATA_FORMAT else "a newer"
    raise Incompatible(
        f"{what} has data format {mark.decode(errors='replace')}, from {writer} release; "
        f"release {RELEASE} reads only formats {FIRST_FORMAT} to {DATA_FORMAT}. "
        f"It isn't damaged, and was left as it is: run the release that wrote it"
    )
