"""Recognises the format of a genesis file, and turns it into ours."""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple

from quarkparsec.chain.fork import FORKS
from quarkparsec.chain.genesis import ethereum, quarkchain
from quarkparsec.chain.genesis.accounts import Entries
from quarkparsec.chain.genesis.file import (
    encode_file,
    for_new_chain,
    plain_fields,
    raw_fields,
    with_fields,
)
from quarkparsec.chain.genesis.translation import Translation, gas_limit_max, lowered_gas
from quarkparsec.chain.genesis.values import Fields, load_object, one_of, read_number, read_text
from quarkparsec.codec.json_text import unpacked_json
from quarkparsec.codec.text import plain_json
from quarkparsec.errors import InvalidInput

UNPACKED_BYTES_MAX: Final = 512 * 2**20
"""The size of a compressed file after decompression. This is enough for five million accounts."""

_GZIP_IN_HEX: Final = re.compile(rb'\s*"?0x(1f8b(?:[0-9a-f]{2})*+)"?\s*')
"""Matches gzip data in hexadecimal, as anvil_dumpState returns it."""

_OURS: Final = frozenset({"chain_id", "shard_count", "well_known", "universal"})
_OF_ETHEREUM: Final = frozenset({"config", "gaslimit", "difficulty"})
_OF_OTHERS: Final = _OF_ETHEREUM | {"genesis", "quarkchain", "accounts"}
_ADDRESS: Final = re.compile(r"(?:0x)?[0-9a-f]{40}")


class Imported(NamedTuple):
    """A genesis file in our format, for a new chain. It hasn't been checked yet."""

    text: bytes
    report: list[str]
    """Lines for the user: what was taken, chosen, changed and left out."""
    is_foreign: bool = False


def import_genesis(
    text: bytes,
    template: Mapping[str, Any],
    shards: int | None = None,
    read_file: quarkchain.ReadFile = lambda _: None,
    *,
    funded: Entries | None = None,
    as_before_0_4: bool = False,
    as_before_0_7: bool = False,
    is_base: bool = False,
) -> Imported:
    """Translate a genesis file or a state dump of any supported format into ours. Raises InvalidInput.

    `template` supplies the fields that a foreign file lacks. `shards` overrides the shard count. `read_file` reads
    the files that a configuration of pyquarkchain names. The accounts in `funded` are added to a state dump that
    lacks them. `as_before_0_4` and `as_before_0_7` read the file as older releases did. With `is_base`, the result
    becomes a new file, so it needn't keep the hash that earlier releases gave `text`.
    """
    text, names = _plain_json_and_names(text)
    if "jsonrpc" in names:  # the whole answer to anvil_dumpState
        text, names = _plain_json_and_names(
            Fields(load_object(text)).get("result", read_text).encode(errors="replace")
        )
    if names & _OURS or not (names & _OF_OTHERS or any(map(_ADDRESS.fullmatch, names))):
        return _import_own_format(text, shards)
    file = Fields(load_object(text))
    draft = Translation(
        template, as_before_0_4=as_before_0_4, as_before_0_7=as_before_0_7, is_base=is_base
    )
    if "quarkchain" in names:
        source = "a configuration of pyquarkchain"
        quarkchain.translate_config(file, draft, read_file)
    elif names & _OF_ETHEREUM:
        source = "a genesis file of geth, Besu or subnet-evm"
        ethereum.translate_genesis(file, draft)
    elif "blockchain" in names:
        source = "a network configuration of Besu"
        ethereum.translate_genesis(file.inner("genesis"), draft)
    elif "accounts" in names and not names & {"engine", "params"}:
        source = "a state dump of anvil"
        ethereum.translate_dump(file, draft, funded)
    elif not names & _OF_OTHERS:
        source = "a state dump of forge"
        ethereum.translate_allocations(file, draft, funded)
    else:
        raise InvalidInput(
            "genesis: the file has none of these formats: QuarkParsec, geth, Besu, anvil, forge, pyquarkchain"
        )
    if shards is not None:
        draft.fields["shard_count"] = shards
    return Imported(encode_file(draft.fields), draft.report(source), is_foreign=True)


def _import_own_format(text: bytes, shards: int | None) -> Imported:
    """Prepare a file in our own format for a new chain: set `shards`, and lower a gas limit that is too high."""
    changes: dict[str, object] = {} if shards is None else {"shard_count": shards}
    report = []
    with suppress(InvalidInput):  # the parser will name the field
        file = Fields(plain_fields(text))
        wanted, most = (
            file.get("gas_limit", read_number),
            gas_limit_max(file.get("fork", one_of(FORKS))),
        )
        if wanted > most:
            per_transaction = min(most, file.get("transaction_gas_limit", read_number))
            changes |= {"gas_limit": hex(most), "transaction_gas_limit": hex(per_transaction)}
            report.append(f"Note: {lowered_gas(wanted, most)}")
    return Imported(for_new_chain(with_fields(text, changes) if changes else text), report)


def _plain_json_and_names(text: bytes) -> tuple[bytes, set[str]]:
    """Return `text` as decompressed JSON without comments, and the names of its fields in lower case."""
    text = plain_json(_unpacked(text))
    return text, {name.lower() for name in raw_fields(text)}


def _unpacked(text: bytes) -> bytes:
    """Return `text`, decompressed if it is gzip data, raw or in hexadecimal. Raises InvalidInput."""
    if found := _GZIP_IN_HEX.fullmatch(text):
        text = bytes.fromhex(found[1].decode())
    try:
        return unpacked_json(text, UNPACKED_BYTES_MAX)
    except InvalidInput as error:
        raise InvalidInput(f"genesis: {error}") from error
