"""The draft of a genesis file that is translated from another node's format, and what the user is told about it."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from quarkparsec.chain.fork import FEATURES, Fork
from quarkparsec.chain.genesis.accounts import Entries, read_account, write_account, write_contract
from quarkparsec.chain.genesis.file import write_well_known
from quarkparsec.chain.genesis.system_contracts import HISTORY, SYSTEM_CONTRACTS
from quarkparsec.chain.genesis.values import (
    COMMENT,
    Fields,
    named,
    number_of,
    read_address,
    read_data,
    read_number,
    read_word,
)
from quarkparsec.chain.permissions.roles import ROLE_CONTRACTS
from quarkparsec.chain.rules import CODE_SIZE_LIMIT_MAX, PRICE_MAX, TRANSACTION_GAS_MIN
from quarkparsec.codec.quantities import data
from quarkparsec.limits import (
    CODE_BYTES_MAX,
    SUPPLY_MAX,
)
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import SLOT_BYTES, Recipient, ShardKey, Slot

_NAMES_MAX: Final = 20
"""The most ignored fields that the report lists by name."""

_LOWERED_SUPPLY_MAX: Final = 1 << 255
"""The highest sum of balances after they had to be lowered.

The other half of the range is left for a faucet, and for hardhat_setBalance.
"""

_USUAL_TRANSACTION_GAS: Final = 30_000_000
"""The most gas of a transaction if a file has no usable gas limit. A block gets the template's."""


class Translation:
    """The draft of a translated genesis file. It starts as a template, and takes values from the foreign file."""

    def __init__(
        self,
        template: Mapping[str, Any],
        *,
        as_before_0_4: bool = False,
        as_before_0_7: bool = False,
        is_base: bool = False,
    ) -> None:
        self.is_base: Final = is_base
        """Whether the result becomes a new genesis file.

        Otherwise the foreign file itself defines a chain, whose hash must be the same in all releases.
        """
        self.as_before_0_4: Final = as_before_0_4
        """Whether to ignore what releases before 0.4 ignored, so that their chains keep their hashes."""
        self.as_before_0_7: Final = as_before_0_4 or as_before_0_7
        """Whether to leave out fixed and lowest base fees and allow-lists, for the same reason."""
        self.fields: Final[dict[str, Any]] = {**template, "extra_data": "0x"}
        self.contracts: Final[dict[Recipient, GenesisEntry]] = {}
        """Contracts that replace the other node's precompiled contracts."""
        self.minted: Final[dict[Recipient, int]] = {}
        """The wei that the other node adds to balances when the chain starts."""
        self.taken: Final[list[str]] = []
        self.chosen: Final[list[str]] = []
        self.changed: Final[list[str]] = []
        self._left_out: Final[list[str]] = []
        self._warnings: Final[list[str]] = []

    def take(self, name: str, value: object, words: str) -> None:
        """Set the field `name` to a value from the foreign file, and list `words` as "taken" in the report."""
        self.fields[name] = value
        self.taken.append(words)

    def choose(self, name: str, value: object, words: str) -> None:
        """Set the field `name`, which the foreign file lacks, and list `words` as "chosen" in the report."""
        self.fields[name] = value
        self.chosen.append(words)

    def leave_out(self, names: Iterable[str]) -> None:
        """List `names` in the report as fields that don't apply."""
        self._left_out.extend(map(named, names))

    def warn(self, words: str) -> None:
        """Add a warning to the report, on a line of its own: a balance, a permission or a price isn't carried
        over."""
        self._warnings.append(f"Warning: {words}")

    def may_correct(self, theirs: str, ours: str) -> bool:
        """Return whether the translation may follow the other node in a way that changes the genesis hash.

        That is only allowed for a new file (`new-genesis --base`), because a running chain must keep its hash.
        Otherwise, warn that the other node's behaviour, `theirs`, differs from `ours`.
        """
        if not self.is_base:
            self.warn(f"{theirs}, but {ours}; `new-genesis --base FILE` carries that over")
        return self.is_base

    def take_price(self, name: str, wei: int, words: str) -> None:
        """Set the lowest or the fixed base fee, the field `name`, to `wei`, capped at PRICE_MAX. 0 sets nothing."""
        if wei > PRICE_MAX:
            self.warn(
                f"{words} of {wei:,} wei is lowered to {PRICE_MAX:,}, the most that is possible"
            )
            wei = PRICE_MAX
        if wei:
            self.take(name, hex(wei), f"{words} of {wei:,} wei")

    def take_timestamp(self, fields: Fields, name: str) -> None:
        """Take the time of block 0 from the field `name` of `fields`. It defaults to 0."""
        seconds = fields.get(name, number_of(64), 0)
        note = self.take if name in fields.entries else self.choose
        note("timestamp", hex(seconds), f"the timestamp {seconds}")

    def take_gas_limit(self, wanted: int) -> None:
        """Give each shard the gas limit `wanted`, as far as possible, and derive that of a transaction.

        The fork must have been set. If `wanted` is 0 or too low for a payment, the template's limit stays.
        """
        fork = self.fields["fork"]
        limit = min(wanted, gas_limit_max(fork))
        usual = min(read_number(self.fields["gas_limit"]), gas_limit_max(fork))
        if not wanted:
            limit = usual
            self.chosen.append(f"a gas limit of {limit:,} for each shard")
        elif wanted < TRANSACTION_GAS_MIN:
            limit = usual
            self.changed.append(
                f"the gas limit is raised from {wanted:,}, which is too low for a payment, to {limit:,}"
            )
        elif limit < wanted:
            self.changed.append(lowered_gas(wanted, limit))
        else:
            self.taken.append(f"a gas limit of {limit:,} for each shard")
        self.fields["gas_limit"] = hex(limit)
        per_transaction = min(limit, FEATURES[fork].transaction_gas_max)
        if wanted < TRANSACTION_GAS_MIN:
            per_transaction = min(per_transaction, _USUAL_TRANSACTION_GAS)
        self.choose(
            "transaction_gas_limit",
            hex(per_transaction),
            f"a gas limit of {per_transaction:,} for a transaction",
        )

    def take_code_size_limit(self, wanted: int) -> None:
        """Set the code size limit to `wanted`, or to the nearest value that a chain can have."""
        limit = self.fields["code_size_limit"] = max(
            CODE_BYTES_MAX, min(wanted, CODE_SIZE_LIMIT_MAX)
        )
        if limit == wanted:
            self.taken.append(f"a code size limit of {limit:,} bytes")
        else:
            self.changed.append(
                f"the code size limit from {wanted:,} to {limit:,} bytes, the nearest that is possible"
            )

    def take_accounts(self, entries: dict[Recipient, GenesisEntry]) -> None:
        """Write `entries`, which this modifies, into the draft's `alloc`.

        An account at a predeploy's address is merged into the predeploy if it has the same code, or only a balance.
        Otherwise it replaces the predeploy.
        """
        contracts = sum(bool(entry.code) for entry in entries.values())
        self.taken.append(f"accounts: {len(entries):,}, of which {contracts:,} with code")
        self._add_built_in(entries)
        self._lower_balances(entries)
        self._take_system_contracts(entries)
        well_known = {}
        for text, contract in self.fields["well_known"].items():
            entry = entries.get(read_address(text))
            if entry is None:
                well_known[text] = contract
            elif entry.code == read_data(contract["code"]):
                well_known[text] = write_well_known(contract, entries.pop(read_address(text)))
            elif not (entry.code or entry.nonce or entry.storage):
                well_known[text] = {
                    **contract,
                    "balance": hex(entries.pop(read_address(text)).balance),
                }
        self.fields["well_known"] = well_known
        self.fields["alloc"] = {
            data(name): (write_contract if name in self.contracts else write_account)(entry)
            for name, entry in entries.items()
        }

    def _add_built_in(self, entries: dict[Recipient, GenesisEntry]) -> None:
        """Add the `minted` amounts and the replacement `contracts` to `entries`."""
        for recipient, wei in self.minted.items():
            entry = entries.get(recipient) or GenesisEntry(ShardKey(0), 0, 0, b"", {})
            entries[recipient] = entry._replace(balance=entry.balance + wei)
        for recipient, entry in self.contracts.items():
            had = entries[recipient].balance if recipient in entries else 0
            entries[recipient] = entry._replace(balance=entry.balance + had)

    def _lower_balances(self, entries: dict[Recipient, GenesisEntry]) -> None:
        """Cap the balances at a power of two if their sum exceeds 256 bits, which geth allows."""
        balances = [entry.balance for entry in entries.values()]
        if sum(balances) <= SUPPLY_MAX:
            return
        bits = next(
            bits
            for bits in range(255, 0, -1)
            if sum(min(balance, 1 << bits) for balance in balances) <= _LOWERED_SUPPLY_MAX
        )
        highest = [name for name, entry in entries.items() if entry.balance > 1 << bits]
        for name in highest:
            entries[name] = entries[name]._replace(balance=1 << bits)
        more = f" and of {len(highest) - 1:,} more" if highest[1:] else ""
        self.warn(
            f"the balance of {data(highest[0])}{more} is lowered to 2^{bits} wei, "
            "because all together must stay below 2^256"
        )

    def _take_system_contracts(self, entries: dict[Recipient, GenesisEntry]) -> None:
        """Remove the history contract's code from `entries`, as it is built in, and report the other system
        contracts."""
        found = [
            contract
            for contract in SYSTEM_CONTRACTS
            if contract.address in entries and entries[contract.address].code
        ]
        if HISTORY in found:
            history = entries[HISTORY.address]
            entries[HISTORY.address] = history._replace(nonce=0, code=b"", storage={})
            self.leave_out(["the history contract of EIP-2935 (it is built in)"])
        if idle := ", ".join(contract.eip for contract in found if contract is not HISTORY):
            self.changed.append(
                f"the system contracts of {idle} keep their code, but get no system calls"
            )

    def take_alloc(self, alloc: Fields, funded: Entries | None = None) -> None:
        """Parse and take the accounts in `alloc`, as Ethereum's nodes write them. Private keys are dropped.

        The accounts in `funded` are added unless `alloc` has them.
        """
        entries = self.read_alloc(alloc, read_address)
        if added := {name: entry for name, entry in (funded or {}).items() if name not in entries}:
            self.chosen.append(f"ether for {len(added)} development accounts that the file lacks")
        self.take_accounts(entries | added)

    def read_alloc(
        self, alloc: Fields, read_name: Callable[[str], Recipient]
    ) -> dict[Recipient, GenesisEntry]:
        """Parse the accounts in `alloc`, with `read_name` for their addresses.

        A role contract keeps its zero slots, because they revoke roles.
        """
        entries: dict[Recipient, GenesisEntry] = {}
        others: dict[str, None] = {}
        for text in alloc.entries:
            if text.lower() == "comment":
                continue
            recipient = alloc.key(text, read_name)
            if recipient in entries:
                raise alloc.error(text, "this account appears twice")
            account = in_lower_case(alloc.inner(text))
            others |= dict.fromkeys(account.entries)
            account.entries.pop("shard_key", None)
            entry = entries[recipient] = read_account(account, ShardKey(0))
            if recipient in ROLE_CONTRACTS:
                names = account.inner("storage").entries.keys() - {COMMENT}
                empty = {Slot(read_word(slot).to_bytes(SLOT_BYTES)): 0 for slot in sorted(names)}
                entries[recipient] = entry._replace(storage={**empty, **entry.storage})
        known = ("balance", "nonce", "code", "storage", "comment")
        self.leave_out(f"{name} of accounts" for name in others if name not in known)
        for name in others:
            if name != "balance" and ("balance" in name or name == "wei"):
                self.warn(
                    f"the money in the accounts' field {named(name)} is left out; only balance counts"
                )
        return entries

    def report(self, source: str) -> list[str]:
        """Return the lines that tell the user what was taken from `source`, chosen, changed and ignored."""
        fields, rest = self.fields, len(self._left_out) - _NAMES_MAX
        chosen = [
            f"{fields['shard_count']} shards",
            *self.chosen,
            f"{len(fields['well_known'])} well-known contracts",
        ]
        left_out = [*self._left_out[:_NAMES_MAX], *([f"{rest:,} more"] if rest > 0 else ())]
        lines = {
            "taken": self.taken,
            "chosen": chosen,
            "changed": self.changed,
            "doesn't apply": left_out,
        }
        return [
            f"Read {source}:",
            *(f"  {label:15}{'; '.join(notes)}" for label, notes in lines.items() if notes),
            *self._warnings,
        ]


def in_lower_case(fields: Fields) -> Fields:
    """Return `fields` with lower-case names, because geth and Besu ignore their case. Raises InvalidInput."""
    lowered = {}
    for name, value in fields.entries.items():
        if name.lower() in lowered:
            raise fields.error(name, "this field appears twice")
        lowered[name.lower()] = value
    return Fields(lowered, fields.path)


def gas_limit_max(fork: Fork) -> int:
    """Return the highest gas limit of a shard's block under `fork`."""
    return FEATURES[fork].block_gas_max


def lowered_gas(wanted: int, limit: int) -> str:
    """Return the note for the user that the gas limit `wanted` was lowered to `limit`."""
    return f"the gas limit is lowered from {wanted:,} to {limit:,}, the most that a shard can have"
