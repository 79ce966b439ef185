"""The chain that `--genesis` names: a new one, or the one in the data directory with perhaps other settings."""

import time
from contextlib import suppress
from pathlib import Path
from typing import Final

import click
import msgspec
from msgspec.structs import replace

from cluster.command_line.options import check_shards_max
from cluster.configuration.genesis_file import (
    TESTNET,
    check_timestamp,
    import_file,
    is_included,
    read_genesis,
    start_warnings,
)
from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.chain.genesis.definition import SETTINGS
from quarkparsec.chain.genesis.file import plain_fields, with_fields, without_producer
from quarkparsec.chain.genesis.format_2 import ADDED_CONTRACTS, EARLIER_RULES, current_genesis
from quarkparsec.chain.genesis.values import Fields, read_number
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import CHOSEN_TIME_S_MAX
from quarkparsec.primitives.progress import Track

_SETTINGS: Final = (*SETTINGS, "confirmations", "full_epoch_ms")

_UNUSABLE: Final = (
    "Warning: all ether of the included testnet belongs to an account whose key nobody has, so nobody can pay for "
    "gas. Make a chain of your own instead:\n"
    "  quarkparsec new-genesis --chain-id 4242 --faucet --fund YOUR_ADDRESS=1000 --output chain.json\n"
    "  quarkparsec run --genesis chain.json --data-dir another-folder"
)


def new_chain(path: Path, shards: int | None, *, dev: bool, track: Track) -> tuple[bytes, Genesis]:
    """Import the genesis file at `path` for a new chain, and return its text and its parsed form. Prints notes on the
    conversion, and warnings. Raises InvalidInput."""
    check_shards_max(shards or 1)
    text, report, is_foreign = import_file(path, shards, dev=dev)
    text = for_development(text, max(int(time.time()), _time_of_accounts(text))) if dev else text
    genesis = parse_genesis(text, track=track)
    check_shards_max(genesis.shard_count)
    try:
        if not dev:  # tests move the time on purpose
            check_timestamp(genesis, "`new-genesis --base FILE --timestamp SECONDS` corrects that")
    except InvalidInput as error:  # earlier releases accepted such files
        click.echo(f"Warning: {error}", err=True)
    for line in report:
        click.echo(line)
    for warning in start_warnings(genesis):
        click.echo(warning, err=True)
    if is_foreign and not any(genesis.coinbase):
        click.echo("Tips go to the zero address, whose key nobody has")
    if path.resolve() == TESTNET.resolve() and not dev:
        click.echo(_UNUSABLE, err=True)
    return text, genesis


def continue_chain(
    stored: Path, held: Genesis, path: Path, shards: int | None, track: Track
) -> tuple[bytes | None, list[str]]:
    """Check that the genesis file at `path` describes the existing chain `held`, and adopt its changeable settings.

    Returns the new text for the file `stored` (None if it stays), and the notes to print. `shards` replaces the
    number of shards at `path`. Raises InvalidInput if that is another chain.
    """
    held_text = read_genesis(stored)

    def read(**as_before: bool) -> bytes:
        text, _, is_foreign = import_file(
            path,
            shards,
            plain_fields(held_text),
            dev=held.development,
            **as_before,
        )
        text = with_fields(text, {"shard_count": held.shard_count}) if is_foreign else text
        return for_development(text, held.timestamp) if held.development else text

    text = read()
    if text == held_text:
        return None, []
    wanted = parse_genesis(text, track=track)
    earlier = _earlier_versions(wanted) if is_included(path) else []
    if wanted.digest != held.digest:
        older = dict.fromkeys((read(as_before_0_7=True), read(as_before_0_4=True)))
        older.pop(text, None)
        for older_text in older:
            with suppress(InvalidInput):  # then no release has made a chain of it
                earlier.append(parse_genesis(older_text, track=track))
    if all(version.digest != held.digest for version in (wanted, *earlier)):
        nearest = min((_differences(held, version) for version in (wanted, *earlier[:1])), key=len)
        raise InvalidInput(
            f"{stored.parent} holds another chain than {path}: {nearest}. "
            "Start it without --genesis to keep that chain, or choose another --data-dir"
        )
    settings = {name: getattr(wanted, name) for name in _SETTINGS}
    changes = {name: value for name, value in settings.items() if value != getattr(held, name)}
    # An update of the node must not undo the operator's settings.
    if is_included(path):
        return None, []
    notes = [
        f"{name} is now {str(value).lower()}, as {path} says" for name, value in changes.items()
    ]
    if wanted.digest != held.digest and (ignored := _differences(held, wanted)):
        # An older release has made the chain, or the file was edited where that release didn't look.
        notes.append(
            f"the chain keeps its own rules and accounts, whatever {path} says: {ignored}. "
            "Use quarkparsec change-rules to change its rules"
        )
    return with_fields(current_genesis(held_text), changes) if changes else None, notes


def for_development(text: bytes, now_s: int) -> bytes:
    """Turn the genesis file `text` into that of a development chain that starts at `now_s`, and makes blocks only on
    demand."""
    chosen = {
        "development": True,
        "archive": True,
        "timestamp": hex(now_s),
        "min_epoch_ms": 0,
        "heartbeat_ms": 0,
    }
    return with_fields(without_producer(text), chosen)


def _time_of_accounts(text: bytes) -> int:
    """Return the timestamp of the block from which a state dump was taken, which contracts may have stored; else
    0."""
    file = Fields(plain_fields(text))
    if "start_block" not in file.entries:
        return 0
    return min(file.get("timestamp", read_number), CHOSEN_TIME_S_MAX)


def _earlier_versions(included: Genesis) -> list[Genesis]:
    """Return the versions that an `included` genesis file had in earlier releases."""
    contracts = {
        name: contract
        for name, contract in included.well_known.items()
        if name not in ADDED_CONTRACTS
    }
    fewer = replace(
        included,
        well_known=contracts,
        everywhere=included.everywhere - ADDED_CONTRACTS,
        producer=None,
        spread_contracts=False,
    )
    return [fewer, *(replace(fewer, **rules) for rules in EARLIER_RULES)]


def _differences(held: Genesis, wanted: Genesis) -> str:
    """Describe the fields in which two chains differ, with both values if they are short."""
    ours, theirs = _rules(held), _rules(wanted)
    return "; ".join(
        f"its {name} is {value}, not {theirs[name]}"
        if isinstance(value, int | str)
        else f"its {name} differs"
        for name, value in ours.items()
        if value != theirs[name]
    )


def _rules(genesis: Genesis) -> dict[str, object]:
    """Return what the hash of `genesis` covers, by the names of the file's fields."""
    rules = msgspec.structs.asdict(genesis)
    for name in (*_SETTINGS, "migration", "start_block", "base_fee_doubling_s"):
        del rules[name]
    well_known = genesis.well_known, rules.pop("everywhere")
    del rules["permissions"]
    permissions = genesis.permissions._asdict()
    return rules | permissions | {"alloc": genesis.alloc.summary.digest, "well_known": well_known}
