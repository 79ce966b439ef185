"""Reads and edits genesis files in our own format.

An unknown, missing or malformed field raises InvalidInput with its path.
"""

from collections.abc import Mapping
from mmap import mmap
from typing import Any, Final, get_args

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.chain_ids import CHAIN_ID_MAX
from quarkparsec.chain.fork import FORKS
from quarkparsec.chain.genesis.accounts import (
    READING,
    Alloc,
    Entries,
    Wanted,
    read_account,
    read_named_accounts,
    sum_up,
    write_account,
)
from quarkparsec.chain.genesis.definition import (
    USUAL_CONFIRMATIONS,
    ContractCalls,
    ContractKey,
    Genesis,
    Migration,
    Shuffle,
    edited_since,
)
from quarkparsec.chain.genesis.fields import FIELDS
from quarkparsec.chain.genesis.format_2 import current_genesis
from quarkparsec.chain.genesis.values import (
    COMMENT,
    Fields,
    load_in_parts,
    load_object,
    number_of,
    one_of,
    read_address,
    read_data,
    read_flag,
    read_list,
    read_number,
    read_text,
)
from quarkparsec.chain.members.quorum import ChainMember, Members, usual_threshold
from quarkparsec.chain.rules import USUAL_PERMISSIONS, AllowList, Permissions
from quarkparsec.codec.json_parts import PART_BYTES
from quarkparsec.codec.json_text import genesis_limits, read_typed_json
from quarkparsec.codec.quantities import data
from quarkparsec.codec.text import plain_json, with_line
from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.primitives.progress import Track, untracked
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Epoch,
    Gas,
    Hash32,
    Recipient,
    Wei,
    home_key,
    is_shard_count,
    shard_of,
)

_CONTRACT_FIELDS: Final = ("name", "code", "nonce", "has_storage", "balance", "storage")

_read_count: Final = number_of(63)
_ENCODER: Final = msgspec.json.Encoder(decimal_format="number")


def parse_genesis(text: bytes, known: Alloc | None = None, track: Track = untracked) -> Genesis:
    """Read a genesis file. Raises InvalidInput with the path of the bad field.

    If the accounts of exactly this text have been read before, pass them as `known`, and they aren't read again.
    """
    file = _load_large(text if known is None else without_accounts(text)).only(FIELDS)
    for name in ("alloc", "well_known"):
        file.get(name, bool)  # they may be empty, but not missing
    well_known, everywhere = _read_well_known(file.inner("well_known"))
    members: Members = file.get("members", _read_members, ())
    genesis = Genesis(
        chain_id=file.get("chain_id", read_number),
        fork=file.get("fork", one_of(FORKS)),
        shard_count=file.get("shard_count", _read_count),
        timestamp=file.get("timestamp", number_of(64)),
        gas_limit=Gas(file.get("gas_limit", _read_count)),
        transaction_gas_limit=Gas(file.get("transaction_gas_limit", _read_count)),
        base_fee=Wei(file.get("base_fee", read_number)),
        coinbase=file.get("coinbase", read_address),
        min_epoch_ms=file.get("min_epoch_ms", _read_count),
        full_epoch_ms=file.get("full_epoch_ms", _read_count, 0),
        heartbeat_ms=file.get("heartbeat_ms", _read_count),
        confirmations=file.get("confirmations", _read_count, USUAL_CONFIRMATIONS),
        history_ms=file.get("history_ms", _read_count),
        archive=file.get("archive", read_flag),
        contract_calls=file.get("contract_calls", one_of(get_args(ContractCalls))),
        contract_key=file.get("contract_key", one_of(get_args(ContractKey))),
        shuffle=file.get("shuffle", one_of(get_args(Shuffle))),
        extra_data=file.get("extra_data", read_data),
        well_known=well_known,
        everywhere=everywhere,
        development=file.get("development", read_flag, False),
        migration=_read_migration(file.inner("migrated")),
        permissions=_read_permissions(file),
        members=members,
        threshold=file.get(
            "threshold", _read_count, usual_threshold(len(members)) if members else 0
        ),
        producer=file.get("producer", read_address, None),
        owner=file.get("owner", read_address, None),
        spread_contracts=file.get("spread_contracts", read_flag, False),
        children_at_home=file.get("children_at_home", read_flag, False),
        live_spreading=file.get("live_spreading", read_flag, False),
        collect_base_fee=file.get("collect_base_fee", read_flag, False),
        start_block=file.get("start_block", _read_count, 0),
        base_fee_doubling_s=file.get("base_fee_doubling_s", _read_count, 0),
        min_base_fee=file.get("min_base_fee", _read_count, 0),
        fixed_base_fee=file.get("fixed_base_fee", _read_count, 0),
        alloc=known or sum_up(_read_alloc(file, track), track),
    )
    _check(genesis)
    if known is None:
        _check_accounts(genesis)
    return genesis


def parse_accounts(text: bytes, track: Track = untracked) -> Entries:
    """Parse only the accounts of a genesis file that has already been validated."""
    return _read_alloc(_load_large(text), track)


def parse_some_accounts(text: bytes | mmap, wanted: Wanted, track: Track = untracked) -> Entries:
    """Parse the accounts that the `wanted` shard keys need from a validated file. Plain JSON isn't copied."""
    is_plain = (
        text[:2] in (b"{\n", b"{\r", b'{"', b"{ ")
        and text.find(b"//") < 0
        and text.find(b"/*") < 0
    )
    file = Fields(load_in_parts(text)) if is_plain else _load_large(text[:])
    return _read_alloc(file, track, wanted)


# --- changing a file without reading its accounts


def raw_fields(text: bytes) -> dict[str, msgspec.Raw]:
    """Return the top-level fields of a genesis file, with their values still encoded. Raises InvalidInput."""
    text = plain_json(text)
    try:
        return read_typed_json(text, dict[str, msgspec.Raw], genesis_limits(text))
    except MALFORMED as error:
        load_object(text)  # its error says more, but it accepts NaN
        raise InvalidInput(f"genesis: {with_line(error, text)}") from error


def encode_file(fields: Mapping[str, object]) -> bytes:
    """Return the formatted JSON of a genesis file with `fields`."""
    return msgspec.json.format(_ENCODER.encode(fields)) + b"\n"


def with_fields(text: bytes, changes: Mapping[str, object]) -> bytes:
    """Return the genesis file `text` with the top-level fields in `changes` set. Raises InvalidInput."""
    return encode_file({**raw_fields(text), **changes})


def without_producer(text: bytes) -> bytes:
    """Return the genesis file `text` without its producer, owner, members and threshold. Raises InvalidInput."""
    fields = raw_fields(text)
    keys = ("producer", "owner", "members", "threshold")
    kept = {name: value for name, value in fields.items() if name not in keys}
    return text if len(kept) == len(fields) else encode_file(kept)


def without_accounts(text: bytes) -> bytes:
    """Return the genesis file `text` with an empty `alloc`. Raises InvalidInput."""
    return with_fields(text, {"alloc": {}})


def with_first_block(text: bytes, genesis: Genesis, block_0: RootBlock, first: RootBlock) -> bytes:
    """Return the genesis file `text` with the record of a migration in block `first`.

    `genesis` is the parsed `text`.
    """
    migrated = {
        "first_block": first.number,
        "first_hash": data(first.hash),
        "digest": data(genesis.digest),
        "block_0": data(block_0.encode()),
    }
    return with_fields(current_genesis(text), {"migrated": migrated})


def for_new_chain(text: bytes) -> bytes:
    """Return the genesis file `text` without any record of a migration. Raises InvalidInput."""
    fields = raw_fields(text)
    return text if fields.pop("migrated", None) is None else encode_file(fields)


def plain_fields(text: bytes) -> dict[str, Any]:
    """Return the parsed JSON of the genesis file `text`, without accounts and migration. Raises InvalidInput."""
    return _load(for_new_chain(without_accounts(text))).entries


def write_well_known(contract: Mapping[str, object], entry: GenesisEntry) -> dict[str, object]:
    """Return the JSON of a predeploy, with the name and flags of `contract` and the state of `entry`."""
    kept = {name: contract[name] for name in ("name", "has_storage") if name in contract}
    return {**kept, "nonce": hex(entry.nonce), **write_account(entry)}


# --- parsing and validation


def _load(text: bytes) -> Fields:
    return Fields(load_object(current_genesis(plain_json(text))))


def _load_large(text: bytes) -> Fields:
    """Parse the top level of a genesis file. Large objects stay unparsed, because they would take too much memory."""
    text = current_genesis(plain_json(text))
    return Fields(load_in_parts(text) if is_large_json(text) else load_object(text))


def is_large_json(text: bytes) -> bool:
    """Return whether the plain JSON `text` is worth parsing in parts, and well-formed enough for that."""
    try:
        return len(text) > PART_BYTES and bool(
            read_typed_json(text, dict[str, msgspec.Raw], genesis_limits(text))
        )
    except MALFORMED:  # `load_object` says why, or is more lenient
        return False


def _read_alloc(file: Fields, track: Track, wanted: Wanted | None = None) -> Entries:
    return read_named_accounts(file.names_in("alloc", READING, track), track, wanted)


def _read_permissions(file: Fields) -> Permissions:
    usual = USUAL_PERMISSIONS
    return Permissions(
        file.get("code_size_limit", _read_count, usual.code_size_limit),
        file.get("senders", _read_allowed, usual.senders),
        file.get("deployers", _read_allowed, usual.deployers),
        denied_senders=file.get("denied_senders", _read_allowed, usual.denied_senders),
        sender_roles=file.get("sender_roles", read_flag, False),
        deployer_roles=file.get("deployer_roles", read_flag, False),
        role_admins=file.get("role_admins", _read_allowed, usual.role_admins),
    )


def _read_members(value: object) -> Members:
    listed = (Fields(item).only(("address", "label", "approver")) for item in read_list(value))
    return tuple(
        sorted(
            ChainMember(
                member.get("address", read_address),
                member.get("label", read_text),
                approver=member.get("approver", read_address, None),
            )
            for member in listed
        )
    )


def _read_allowed(value: object) -> AllowList:
    return frozenset(map(read_address, read_list(value)))


def _read_well_known(section: Fields) -> tuple[Entries, frozenset[Recipient]]:
    """Parse the predeploys. Returns their accounts, and the addresses of those that have no storage."""
    contracts, everywhere = {}, set()
    for text in section.entries:
        if text == COMMENT:
            continue
        recipient = section.key(text, read_address)
        if recipient in contracts:
            raise section.error(text, "this contract appears twice")
        contract = section.inner(text).only(_CONTRACT_FIELDS)
        for name in ("name", "code"):
            contract.get(name, read_text)
        contracts[recipient] = read_account(contract, home_key(recipient), nonce=1)
        if not contract.get("has_storage", read_flag, True):
            everywhere.add(recipient)
    return contracts, frozenset(everywhere)


def _read_migration(migrated: Fields) -> Migration | None:
    if not migrated.only(("first_block", "first_hash", "digest", "block_0")).entries:
        return None
    return Migration(
        migrated.get("block_0", lambda value: RootBlock.decode(read_data(value))),
        Epoch(migrated.get("first_block", _read_count)),
        migrated.get("first_hash", _read_hash),
        migrated.get("digest", _read_hash),
    )


def _read_hash(value: object) -> Hash32:
    found = read_data(value)
    if len(found) != 32:
        raise InvalidInput(f"expected 32 bytes, got {len(found)}")
    return Hash32(found)


def _check_accounts(genesis: Genesis) -> None:
    """Raise InvalidInput for mistakes that only show when every account is read."""
    entries, count = genesis.alloc.entries, genesis.shard_count
    if twice := genesis.well_known.keys() & entries.keys():
        raise InvalidInput(
            f"genesis: alloc.{data(min(twice))}: a predeploy must not be in alloc; give it its balance in well_known"
        )
    taken = set()
    for name in sorted(name for name in entries if len(name) != RECIPIENT_BYTES):
        recipient, shard = (
            Recipient(name[:RECIPIENT_BYTES]),
            shard_of(entries[name].shard_key, count),
        )
        first = entries.get(recipient)
        keys = [home_key(recipient)] if first is None else [home_key(recipient), first.shard_key]
        is_taken = (recipient, shard) in taken or recipient in genesis.well_known
        if is_taken or shard in [shard_of(key, count) for key in keys]:
            raise InvalidInput(
                f"genesis: alloc.{data(name)}: shard {shard} can hold only one account of {data(recipient)}, "
                "and that is another one; choose more shards, or another key"
            )
        taken.add((recipient, shard))


def _check(genesis: Genesis) -> None:
    """Raise InvalidInput for values that are out of range or contradict each other."""
    rules_error = genesis.rules.fault()
    conditions = (
        (
            0 < genesis.chain_id <= CHAIN_ID_MAX,
            f"chain_id must be between 1 and {CHAIN_ID_MAX}, which wallets accept",
        ),
        (is_shard_count(genesis.shard_count), "shard_count must be a power of two"),
        (not rules_error, rules_error),
        (
            genesis.base_fee or not genesis.rules.least_base_fee,
            "a base_fee of 0 makes gas free, so there can be no min_base_fee or fixed_base_fee",
        ),
        (
            genesis.permissions.role_admins
            or all(
                genesis.key_of_contract(contract) is not None
                for contract in genesis.permissions.role_lists
            ),
            "sender_roles and deployer_roles need their contracts in alloc, or role_admins",
        ),
        (genesis.history_ms >= 1, "history_ms must be at least 1"),
        (len(genesis.extra_data) <= 32, "extra_data must have at most 32 bytes"),
        (genesis.supply < 1 << 256, "alloc holds more than 2^256 wei"),
        (
            genesis.archive or not genesis.development,
            "a development chain must be an archive, because it may go back to any block",
        ),
        (
            genesis.migration is None or genesis.first_block > 0,
            "migrated.first_block must be positive",
        ),
    )
    for holds, reason in conditions:
        if not holds:
            raise InvalidInput(f"genesis: {reason}")
    if genesis.migration is not None and genesis.migration.digest != genesis.digest:
        raise edited_since(genesis.migration.block_0, genesis)
