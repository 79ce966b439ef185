"""The genesis file of a cluster, and beside it a summary of its accounts.

A genesis file may hold a million accounts, which take half a minute to read. So the first process that has read them
saves a summary (`AllocSummary`) together with the other fields and the hash of the file. As long as the file does not
change, later starts read the summary only.
"""

import contextlib
import hashlib
import mmap
import time
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from cluster import GENESIS_FILES
from cluster.configuration.cluster_file import GatewayConfig
from cluster.disk import bounded
from cluster.disk.durable import write_file
from quarkparsec.chain.genesis import (
    Alloc,
    AllocSummary,
    Entries,
    Genesis,
    parse_accounts,
    parse_genesis,
)
from quarkparsec.chain.genesis.accounts import Wanted
from quarkparsec.chain.genesis.file import (
    parse_some_accounts,
    plain_fields,
    without_accounts,
    without_producer,
)
from quarkparsec.chain.genesis.importing import Imported, import_genesis
from quarkparsec.codec.json_text import GENESIS_LIMITS, read_typed_json
from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.limits import MINED_BLOCKS_MAX, START_BLOCK_MAX
from quarkparsec.primitives.progress import Track, untracked

DEVNET: Final = GENESIS_FILES / "devnet.json"
TESTNET: Final = GENESIS_FILES / "testnet.json"

DEVNET_CHAIN_ID: Final = 20_803

LARGE_GENESIS_BYTES: Final = 500_000
"""Some thousand accounts. A smaller file is stored in a fraction of a second."""

FUTURE_S_MAX: Final = 86_400
"""How far a new chain's timestamp may be ahead of the clock. This allows for any time zone."""


class Summary(msgspec.Struct, frozen=True):
    """All that a running chain needs of its genesis file."""

    sha256: bytes
    """The hash of the genesis file that the summary is for."""
    fields: bytes
    """The genesis file without its accounts."""
    alloc: AllocSummary

    def genesis(self, path: Path, track: Track = untracked) -> Genesis:
        """Return the parsed genesis, which reads its accounts from `path` only if they are needed. Raises
        InvalidInput."""
        read, read_some = (
            partial(self._read_accounts, path, track),
            partial(self._read_some_accounts, path, track),
        )
        return parse_genesis(self.fields, Alloc(self.alloc, read, track, read_some))

    def _read_accounts(self, path: Path, track: Track) -> Entries:
        text = read_genesis(path)
        self._check_unchanged(path, text)
        return parse_accounts(text, track)

    def _read_some_accounts(self, path: Path, track: Track, wanted: Wanted) -> Entries:
        """Read the `wanted` accounts. The file is memory-mapped, so the slaves of a host share one copy."""
        try:
            with path.open("rb") as file:
                text = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
        except (OSError, ValueError) as error:
            raise InvalidInput(f"cannot read {path}: {error}") from error
        with text:
            self._check_unchanged(path, text)
            return parse_some_accounts(text, wanted, track)

    def _check_unchanged(self, path: Path, text: bytes | mmap.mmap) -> None:
        if hashlib.sha256(text).digest() != self.sha256:
            raise InvalidInput(
                f"{path} has changed since this process started; restore it, or restart the cluster"
            )


def load_genesis(path: Path, track: Track = untracked) -> Genesis:
    """Read a cluster's genesis file. Raises InvalidInput."""
    held = load_summary(path)
    if held is not None:
        return held.genesis(path, track)
    text = read_genesis(path)
    genesis = parse_genesis(text, track=track)
    summary = summary_of(text, genesis)
    with contextlib.suppress(OSError):  # the next start will take as long as this one
        save_summary(path, summary)
    return summary.genesis(path, track) if is_large(path) else genesis  # that frees the accounts


def takes_unprotected(genesis: Genesis, gateway: GatewayConfig) -> bool:
    """Return whether `gateway` accepts transactions without a chain id. By default, only development chains and the
    devnet do."""
    if isinstance(gateway.allow_unprotected_txs, bool):
        return gateway.allow_unprotected_txs
    return genesis.development or genesis.chain_id == DEVNET_CHAIN_ID


def is_large(path: Path) -> bool:
    """Return whether the genesis file at `path` is so large that reading and storing its accounts is slow."""
    with contextlib.suppress(OSError):  # reading the accounts will say what is wrong
        return path.stat().st_size >= LARGE_GENESIS_BYTES
    return False


def save_genesis(path: Path, text: bytes, genesis: Genesis) -> None:
    """Write the genesis file of a cluster. `genesis` is the parsed `text`. Raises OSError."""
    write_file(path, text)
    save_summary(path, summary_of(text, genesis))


def read_genesis(path: Path) -> bytes:
    """Return the contents of a genesis file. Raises InvalidInput."""
    try:
        return bounded.read_file(path, bounded.GENESIS_TEXT)
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error


# --- the files that users name


def usual_template() -> dict[str, Any]:
    """Return the devnet's fields, which are the defaults for what another client's genesis file leaves out."""
    return plain_fields(without_producer(read_genesis(DEVNET)))


def import_file(
    path: Path,
    shards: int | None = None,
    template: dict[str, Any] | None = None,
    *,
    dev: bool = False,
    as_before_0_4: bool = False,
    as_before_0_7: bool = False,
    is_base: bool = False,
) -> Imported:
    """Convert a genesis file or state dump of any known format. Missing fields come from `template`, by default the
    devnet.

    With `dev`, the devnet's accounts are added to a state dump. `as_before_0_4` and `as_before_0_7` read the file as
    older releases did. `is_base` reads it as the base of a new genesis file. Raises InvalidInput.
    """

    def read_named(name: str) -> bytes | None:
        places = (path.parent / name, Path(name))  # pyquarkchain itself looks in the latter
        return next((read_genesis(candidate) for candidate in places if candidate.is_file()), None)

    template = template or usual_template()
    funded = parse_accounts(read_genesis(DEVNET)) if dev and not as_before_0_4 else None
    return import_genesis(
        read_genesis(path),
        template,
        shards,
        read_named,
        funded=funded,
        as_before_0_4=as_before_0_4,
        as_before_0_7=as_before_0_7,
        is_base=is_base,
    )


def check_timestamp(genesis: Genesis, advice: str) -> None:
    """Raise InvalidInput, with `advice`, if `genesis` is dated in the future: block times can never go back."""
    now = int(time.time())
    if genesis.timestamp > now + FUTURE_S_MAX:
        is_ms = now // 2 < genesis.timestamp // 1000 < 2 * now
        raise InvalidInput(
            f"genesis: timestamp: {genesis.timestamp} "
            f"{'seems to be in milliseconds' if is_ms else 'is more than a day in the future'}, "
            f"and no block could have an earlier time. It counts seconds since 1970, now {now}; {advice}"
        )


def start_warnings(genesis: Genesis) -> list[str]:
    """Return a warning if a new chain can't be advanced to its `start_block`."""
    if genesis.empty_until == genesis.start_block:
        return []
    return [
        f"Warning: the accounts are from block {genesis.start_block:,}, but the chain begins at block 0, so "
        "contracts that have stored block numbers may fail. A new chain can be advanced to at most block "
        f"{START_BLOCK_MAX:,}, or with --dev to {MINED_BLOCKS_MAX:,}"
    ]


def is_included(path: Path) -> bool:
    """Return whether `path` is one of the genesis files that come with the node."""
    return path.resolve().parent == GENESIS_FILES.resolve()


# --- the summary


def summary_of(text: bytes, genesis: Genesis) -> Summary:
    """Build the summary of a genesis file. `genesis` is the parsed `text`."""
    return Summary(hashlib.sha256(text).digest(), without_accounts(text), genesis.alloc.summary)


def load_summary(path: Path) -> Summary | None:
    """Load the summary of the genesis file at `path`. Returns None if it is missing or doesn't match the file."""
    with contextlib.suppress(OSError, *MALFORMED), path.open("rb") as file:
        held = read_typed_json(
            bounded.read_file(path.with_suffix(".summary"), bounded.GENESIS_TEXT),
            Summary,
            GENESIS_LIMITS,
        )
        bounded.checked_path(path, bounded.GENESIS_TEXT)
        if held.sha256 == hashlib.file_digest(file, "sha256").digest():
            return held
    return None


def save_summary(path: Path, summary: Summary) -> None:
    """Write `summary` beside the genesis file at `path`. Raises OSError."""
    write_file(path.with_suffix(".summary"), msgspec.json.encode(summary))
