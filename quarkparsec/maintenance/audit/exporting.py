"""State export: turns the state of all shards after one block into the fields and accounts of a genesis file.

In QuarkParsec's format, every account keeps its shard key. geth's has one account for each recipient. So there, what
a user holds under other keys is added to the balance at home. In both, the coinbase gets the pending tips.

geth and Besu call Ethereum's system contracts in every block, and fail or log errors if those have no code. So a file
for them gets the ones that the chain lacks.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any, Final

from quarkparsec.chain.fees import base_fee_after
from quarkparsec.chain.fork import FEATURES, FORKS
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.genesis.accounts import write_account
from quarkparsec.chain.genesis.file import write_well_known
from quarkparsec.chain.genesis.system_contracts import (
    CONSOLIDATION_REQUESTS,
    DEPOSIT_ADDRESS,
    HISTORY,
    SYSTEM_CONTRACTS,
    WITHDRAWAL_REQUESTS,
)
from quarkparsec.chain.genesis.values import COMMENT, read_address
from quarkparsec.chain.permissions.roles import MINTER, REFILL_SLOT, ROLE_CONTRACTS
from quarkparsec.chain.rules import USUAL_PERMISSIONS, rules_in_force
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Corrupt, InvalidInput, PrunedHistory
from quarkparsec.maintenance.audit.all_accounts import AllAccounts
from quarkparsec.primitives.progress import Track
from quarkparsec.primitives.store import Reader
from quarkparsec.root.store import RootStore
from quarkparsec.state.account import Account, Spread, is_portable
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.history import value_as_of
from quarkparsec.state.stored import decode_account, read_code, read_oldest
from quarkparsec.state.tables import account_key
from quarkparsec.types import (
    Address,
    Recipient,
    ShardId,
    Slot,
    home_key,
    shard_of,
)

_OLD_FORKS: Final = (
    *("homestead", "eip150", "eip155", "eip158", "byzantium", "constantinople", "petersburg"),
    *("istanbul", "berlin", "london"),
)


class Export:
    """One export of the state. The shards must be at the head of the root chain."""

    def __init__(
        self,
        genesis: Genesis,
        chain: RootStore,
        shards: Mapping[ShardId, Reader],
        number: int | None,
        *,
        for_geth: bool,
    ) -> None:
        """`number`: the block to export, by default the head. Raises InvalidInput, PrunedHistory, Corrupt."""
        head = chain.head().number
        if number is not None and number > head:
            raise InvalidInput(f"there is no block {number:,}; the latest is {head:,}")
        # A split loses no history: each half keeps that of the accounts which it owns now.
        oldest = max(genesis.first_block, chain.oldest(), *map(read_oldest, shards.values()))
        if number is not None and number < oldest:
            raise PrunedHistory(
                f"the state of block {number:,} can't be exported: only those from block {oldest:,} on are kept whole"
            )
        self.block: Final = chain.require(head if number is None else number)
        self.count = 0
        """The number of accounts that have been written."""
        self._genesis: Final = genesis
        self._rules: Final = rules_in_force(self.block.next_rules, genesis.rules)
        self._shards: Final = shards
        self._for_geth: Final = for_geth
        self._added: Final = Counter({self._rules.coinbase: self.block.fees_pending})
        """By recipient, the wei that still have to be added to its exported balance."""
        self._accounts: Final = AllAccounts(
            shards, self.block.number, self.block.spreading_under_way
        )
        self._written: Final[set[Recipient]] = set()
        """The predeploys that were written to the section `well_known`, and so are left out of `alloc`."""
        self._forks: Final = FORKS[: FORKS.index(self._rules.fork) + 1]
        self._system: Final = {
            contract.address: contract
            for contract in SYSTEM_CONTRACTS
            if for_geth and contract.since in self._forks
        }
        """The system contracts that the file needs, and that haven't been written yet."""
        self._added_eips: Final[list[str]] = []
        """The EIPs of the system contracts whose code had to be added."""
        self._has_minter = False
        self._supply = self._merged_accounts = self._lua_contracts = 0
        for recipient, account in self._accounts.under_other_keys() if for_geth else ():
            self._added[recipient] += account.balance
            self._merged_accounts += 1

    def fields(self, template: Mapping[str, Any]) -> dict[str, Any]:
        """Return all fields of the genesis file except `alloc`. `template` is the chain's own genesis file."""
        return self._fields_of_geth() if self._for_geth else self._own_fields(template)

    def accounts(self, track: Track) -> Iterator[tuple[str, object]]:
        """Yield the (address, fields) items of `alloc`. Raises Corrupt unless their balances add up to the supply."""
        for shard_id in track("exporting shards", list(self._shards)):
            for (
                recipient,
                account,
                code,
                storage,
                is_main,
                is_partition,
            ) in self._accounts.of_shard(shard_id):
                if recipient in self._written or (self._for_geth and not is_main):
                    continue
                if is_partition and not (account.balance or self._added[recipient]):
                    continue
                entry = self._count_entry(recipient if is_main else None, account, code, storage)
                fields = write_account(self._with_system_code(recipient, entry))
                if account.spread is Spread.STORAGE and entry.code and not self._for_geth:
                    fields["spread"] = True
                if not is_main:
                    yield data(Address(recipient, entry.shard_key).encode()), fields
                elif self._for_geth or not entry.code or entry.shard_key == home_key(recipient):
                    yield data(recipient), fields
                else:
                    yield data(recipient), {**fields, "shard_key": hex(entry.shard_key)}
        for recipient in dict.fromkeys((*+self._added, *self._system)):
            wei = self._added[recipient]
            self._supply, self.count = self._supply + wei, self.count + 1
            entry = GenesisEntry(home_key(recipient), 0, wei, b"", {})
            yield data(recipient), write_account(self._with_system_code(recipient, entry))
        if self._supply != self.block.supply:
            raise Corrupt(
                f"the accounts hold {self._supply} wei, but the block says {self.block.supply}"
            )

    def notes(self) -> Iterator[str]:
        """Yield notes for the operator on what the file omits or changes. Call this after `accounts`."""
        for change in self.block.upcoming:
            if change.block > self.block.number + 1:
                names = ", ".join(change.values)
                yield f"the file lacks the change of {names} that is scheduled for block {change.block:,}"
        if self._has_minter and self._for_geth:
            yield "in another node, a mint runs its recipient's code"
        elif self._has_minter and self.block.number and not self._rules.direct_mints:
            yield "on the new chain, a mint no longer runs its recipient's code"
        if self._for_geth:
            yield from self._notes_for_geth()

    def _notes_for_geth(self) -> Iterator[str]:
        if self.block.number:
            yield "the new chain begins at block 0, so contracts that have stored block numbers may fail"
        if self._added_eips:
            names = ", ".join(sorted(self._added_eips))
            empty = (
                "; the history contract has no hashes yet"
                if HISTORY.eip in self._added_eips
                else ""
            )
            yield f"the system contracts of {names} were added, because other nodes call them{empty}"
        if spread := len(self._accounts.spread_prefixes):
            yield f"the format doesn't say that {spread:,} contracts were spread"
        if not base_fee_after(self.block):
            yield "only Besu keeps gas free: geth ignores zeroBaseFee"
        if self._rules.code_size_limit != USUAL_PERMISSIONS.code_size_limit:
            yield "only Besu keeps the code size limit: geth ignores contractSizeLimit"
        if self._merged_accounts:
            yield f"{self._merged_accounts:,} accounts under other shard keys were added to those at home"
        if self._lua_contracts:
            yield f"{self._lua_contracts:,} contracts are in Lua, which no other node runs"
        yield from self._notes_on_dropped_rules()

    def _notes_on_dropped_rules(self) -> Iterator[str]:
        """Yield a note for each of the chain's rules that geth's format can't express."""
        if self._rules.senders or self._rules.deployers or self._rules.permissions.role_lists:
            yield "the format has no allow-lists, so everybody may send and deploy"
        if self._rules.denied_senders:
            yield "the format has no deny-list, so the denied senders may send"
        if self._rules.fixed_base_fee:
            yield "only Besu keeps a base fee fixed, at its --min-gas-price: geth ignores fixedBaseFee"
        elif self._rules.min_base_fee:
            yield "the format has no lowest base fee"
        if self._rules.collect_base_fee:
            yield "the format can't pay the base fee to the coinbase, so that is burned"

    # --- the fields

    def _own_fields(self, template: Mapping[str, Any]) -> dict[str, Any]:
        """Return the fields of a genesis file in our own format: `template`, updated with the rules in force."""
        rules = self._rules
        fields = {
            name: value
            for name, value in template.items()
            if name not in ("alloc", "development", "producer", "owner", *rules.named_only)
            and name not in USUAL_PERMISSIONS._fields
        }
        fields |= {
            "fork": rules.fork,
            "shard_count": self.block.shard_count,
            "timestamp": hex(self.block.header.timestamp),
            "start_block": self.block.number,
            "gas_limit": hex(rules.gas_limit),
            "transaction_gas_limit": hex(rules.transaction_gas_limit),
            "base_fee": hex(base_fee_after(self.block, rules)),
            "coinbase": data(rules.coinbase),
            "well_known": dict(self._predeploys(template["well_known"])),
        }
        if rules.spread_contracts or "spread_contracts" in fields:
            fields["spread_contracts"] = rules.spread_contracts
        if rules.permissions != USUAL_PERMISSIONS:
            fields["code_size_limit"] = rules.code_size_limit
            fields["senders"] = list(map(data, sorted(rules.senders)))
            fields["deployers"] = list(map(data, sorted(rules.deployers)))
        for name in ("denied_senders", "role_admins"):
            if accounts := getattr(rules, name):
                fields[name] = list(map(data, sorted(accounts)))
        flags = (
            "sender_roles",
            "deployer_roles",
            "children_at_home",
            "live_spreading",
            "collect_base_fee",
        )
        fields |= {name: True for name in flags if getattr(rules, name)}
        # A development chain ignores the doubling time in its genesis file, but the new chain will apply it.
        if seconds := (self._genesis if self._genesis.development else rules).base_fee_doubling_s:
            fields["base_fee_doubling_s"] = seconds
        for name in ("min_base_fee", "fixed_base_fee"):
            if wei := getattr(rules, name):
                fields[name] = hex(wei)
        return fields

    def _predeploys(self, section: Mapping[str, Any]) -> Iterator[tuple[str, object]]:
        """Yield the predeploys of `section` that still have their code. A development chain's user can replace it."""
        for name in (name for name in section if name != COMMENT):
            recipient = read_address(name)
            shard_id = shard_of(home_key(recipient), len(self._shards))
            reader = self._shards[shard_id]
            encoded = value_as_of(reader, account_key(recipient), self.block.number)
            account = None if encoded is None else decode_account(encoded)
            code = self._genesis.well_known[recipient].code
            if account and account.has_code and read_code(reader, account.code_hash) == code:
                storage = self._accounts.storage_in(shard_id, recipient)
                self._written.add(recipient)
                yield (
                    name,
                    write_well_known(
                        section[name], self._count_entry(recipient, account, code, storage)
                    ),
                )

    def _fields_of_geth(self) -> dict[str, Any]:
        rules, forks = self._rules, self._forks
        base_fee = base_fee_after(self.block, rules)
        config: dict[str, Any] = {
            "chainId": self._genesis.chain_id,
            **{f"{fork}Block": 0 for fork in _OLD_FORKS},
            "ethash": {},  # Besu requires a consensus engine, even if the merge ends it in block 0
            "terminalTotalDifficulty": 0,
            **{f"{fork}Time": 0 for fork in ("shanghai", *forks)},
            "blobSchedule": {  # geth refuses a fork without it
                fork: dict(
                    zip(
                        ("target", "max", "baseFeeUpdateFraction"),
                        FEATURES[fork].blobs,
                        strict=True,
                    )
                )
                for fork in forks
            },
        }
        if FEATURES[rules.fork].has_requests:  # Besu has no defaults for these
            config["depositContractAddress"] = data(DEPOSIT_ADDRESS)
            config["withdrawalRequestContractAddress"] = data(WITHDRAWAL_REQUESTS.address)
            config["consolidationRequestContractAddress"] = data(CONSOLIDATION_REQUESTS.address)
        if not base_fee:
            config["zeroBaseFee"] = True
        if rules.fixed_base_fee:
            config["fixedBaseFee"] = True
        if rules.code_size_limit != USUAL_PERMISSIONS.code_size_limit:
            config["contractSizeLimit"] = rules.code_size_limit
        return {
            "config": config,
            "timestamp": hex(self.block.header.timestamp),
            "gasLimit": hex(rules.gas_limit),
            "baseFeePerGas": hex(base_fee),
            "difficulty": "0x0",
            "coinbase": data(rules.coinbase),
            "extraData": data(self._genesis.extra_data),
        }

    # --- the accounts

    def _with_system_code(self, recipient: Recipient, entry: GenesisEntry) -> GenesisEntry:
        """Return `entry` with the code of the system contract at `recipient`, if there is one and `entry` has no
        code.
        """
        contract = self._system.pop(recipient, None)
        if contract is None or entry.code:
            return entry
        self._added_eips.append(contract.eip)
        return entry._replace(nonce=entry.nonce or 1, code=contract.code)

    def _count_entry(
        self, recipient: Recipient | None, account: Account, code: bytes, storage: dict[Slot, int]
    ) -> GenesisEntry:
        """Build the genesis entry of `account`, and add it to the export's totals.

        With `recipient`, its balance also gets what `_added` has for it: pending tips, or money under other shard
        keys.
        """
        balance = account.balance + (0 if recipient is None else self._added.pop(recipient, 0))
        self.count += 1
        self._supply += balance
        if recipient == MINTER and code == ROLE_CONTRACTS[MINTER]:
            self._has_minter = True
            storage.pop(REFILL_SLOT, None)  # the new chain counts its own refills
        if is_portable(code):
            self._lua_contracts += 1
        return GenesisEntry(account.shard_key, account.nonce, balance, code, storage)
