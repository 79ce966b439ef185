"""Translates the cluster configuration of pyquarkchain, with its allocations. All functions raise InvalidInput.

There, a user has an account in each shard, with several tokens. Here, wallets see one account and one currency. So
each recipient gets the sum of its balances in the genesis token, at its home.
"""

from collections.abc import Callable, Iterator
from typing import Any, Final

from quarkparsec.chain.genesis.accounts import read_account, read_long_address
from quarkparsec.chain.genesis.translation import Translation
from quarkparsec.chain.genesis.values import (
    Fields,
    named,
    number_of,
    read_list,
    read_number,
    read_text,
)
from quarkparsec.codec.json_text import genesis_limits, read_exact_json
from quarkparsec.codec.text import plain_json
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import Recipient, ShardKey

ReadFile = Callable[[str], bytes | None]
"""Returns the contents of a file that the configuration names, or None if there is no such file."""

_GRANT: Final = 10**24
"""What pyquarkchain gives each account in the files of GENESIS_DIR, in each of its shards."""

_NO_FOLDER: Final = ("", "/dev/null")
"""How configurations say that there is no GENESIS_DIR."""

_NOTHING: Final = GenesisEntry(ShardKey(0), 0, 0, b"", {})


def translate_config(file: Fields, draft: Translation, read_file: ReadFile) -> None:
    """Translate the file that pyquarkchain's `--cluster_config` takes into `draft`."""
    config = file.inner("QUARKCHAIN")
    section = "SHARD_LIST" if "SHARD_LIST" in config.entries else "CHAINS"
    listed = config.get(section, read_list)
    chains = [Fields(item, f"QUARKCHAIN.{section}.{number}") for number, item in enumerate(listed)]
    if not chains:
        raise config.error(section, "there is no chain")
    if "BASE_ETH_CHAIN_ID" in config.entries:
        chain_id = config.get("BASE_ETH_CHAIN_ID", read_number) + 1
        draft.take("chain_id", chain_id, f"chain id {chain_id}, that of its first chain")
    else:
        chain_id = config.get("NETWORK_ID", read_number)
        draft.take("chain_id", chain_id, f"chain id {chain_id}, its network id")
    shards = sum(chain.get("SHARD_SIZE", number_of(16), 1) for chain in chains)
    draft.fields["shard_count"] = min(SHARDS_MAX, 1 << max(0, shards - 1).bit_length())
    draft.chosen.append(f"the fork {draft.fields['fork']}")
    draft.chosen.append("a base fee as in EIP-1559")
    first = chains[0].inner("GENESIS")
    draft.take_timestamp(first, "TIMESTAMP")
    draft.take_gas_limit(first.get("GAS_LIMIT", read_number, 0))
    draft.leave_out(["consensus, rewards, ports and slaves"])
    balances = _Balances(config.get("GENESIS_TOKEN", read_text, "QKC"))
    for chain in chains:
        balances.read(chain.inner("GENESIS").inner("ALLOC"))
    if (folder := file.get("GENESIS_DIR", read_text, "")) not in _NO_FOLDER:
        _add_genesis_dir(balances, folder, len(chains), shards, read_file)
    for token in sorted(balances.other_tokens):
        draft.warn(
            f"the balances in {named(token)} are left out, because a chain has only one currency"
        )
    if balances.is_joined:
        draft.changed.append("an account's balances in several shards are added up at its home")
    draft.take_accounts(balances.entries)


class _Balances:
    """The accounts of all of pyquarkchain's shards, merged by recipient."""

    def __init__(self, token: str) -> None:
        self.entries: Final[dict[Recipient, GenesisEntry]] = {}
        self.other_tokens: Final[set[str]] = set()
        self.is_joined = False
        self._token: Final = token

    def read(self, alloc: Fields) -> None:
        """Add the ALLOC of one chain. An account is a number, a map of tokens, or has code and storage, too."""
        for text, value in alloc.entries.items():
            recipient = alloc.key(text, read_long_address).recipient
            if not isinstance(value, dict):
                self.add(recipient, _NOTHING._replace(balance=alloc.get(text, read_number)))
                continue
            account = alloc.inner(text)
            tokens = account.inner("balances") if "balances" in value else account
            self.other_tokens.update(tokens.entries.keys() - {self._token, "code", "storage"})
            entry = read_account(account, ShardKey(0), nonce=int("code" in value))
            if entry.code and self.entries.get(recipient, _NOTHING).code:
                raise alloc.error(text, "another shard has a contract at this address, too")
            self.add(recipient, entry._replace(balance=tokens.get(self._token, read_number, 0)))

    def add(self, recipient: Recipient, entry: GenesisEntry) -> None:
        """Merge `entry` into the account of `recipient`: the balances are added, and existing code is kept."""
        known = self.entries.get(recipient, _NOTHING)
        self.is_joined |= recipient in self.entries
        kept = known if known.code else entry
        self.entries[recipient] = kept._replace(balance=known.balance + entry.balance)


def _add_genesis_dir(
    balances: _Balances, folder: str, chains: int, shards: int, read_file: ReadFile
) -> None:
    """Add the accounts listed in `folder`, the GENESIS_DIR. Those for load tests get a grant for every shard."""
    grants = {f"{folder}/alloc/{number}.json": _GRANT for number in range(chains)}
    grants[f"{folder}/loadtest.json"] = shards * _GRANT
    texts = {path: text for path in grants if (text := read_file(path)) is not None}
    if not texts:
        raise InvalidInput(
            f"genesis: GENESIS_DIR: {named(folder)} has neither alloc/0.json nor loadtest.json; "
            "correct the path, or set it to null"
        )
    for path, text in texts.items():
        for item in _items(path, text):
            address = item.get("address", lambda value: read_long_address(read_text(value)))
            balances.add(address.recipient, _NOTHING._replace(balance=grants[path]))


def _items(path: str, text: bytes) -> Iterator[Fields]:
    """Parse `text`, the JSON list in the file at `path`, and return its objects."""
    try:
        items: list[Any] = read_list(read_exact_json(plain_json(text), genesis_limits(text)))
    except (ValueError, ArithmeticError, RecursionError, InvalidInput) as error:
        raise InvalidInput(f"genesis: {named(path)}: {error}") from error
    return (Fields(item, f"{named(path)}.{number}") for number, item in enumerate(items))
