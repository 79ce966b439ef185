"""Where a transaction goes, and which shard key its frames have.

A transaction goes to its sender's shard. That shard involves others if necessary. The gateway adds the key of the
transaction's frames:

1. A call or a payment has the key of its recipient: the contract's key, or the recipient's home key if it isn't a
   contract. If the contract's code is portable, the shard takes the sender's key instead.
2. A creation has the key that `chain.contract_keys` chooses. The same applies to a call of a contract that can run
   in every shard, because it has no storage. Under `any_key`, a key that the access list requests (`chain.creation`)
   comes first.
3. A transaction that names a key keeps it. There is one exception: if any contract can call any other, a call runs
   where its contract lives, whatever key it names.

That key is a guess from what the gateway knows. The executing shard corrects it (`shard.lanes.frame_keys`).

The master's directory (root/directory.py) knows the keys of contracts. A gateway asks once about each recipient that
passes its Bloom filter of the directory (root/contract_filter.py), and caches the answer. Without a filter, it asks
about all. A block that creates a contract makes both outdated:

4. Such a block removes the recipient from the cache, and adds it to the filter. If the gateway has missed blocks, it
   empties the cache and drops the filter.
5. If a block arrives before the directory's answer, the answer is used once but not cached.
6. A contract that an admitted transaction will create can be called and named at once, in the nonce order of its
   creator, before a block contains it.

The directory doesn't know which contracts are anchors. The gateway reads the code of each once, to see that.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.contract_keys import ContractKeys, listed
from quarkparsec.chain.creation import create_address, requested_key
from quarkparsec.chain.decoded_fields import fields_of
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import rules_in_force
from quarkparsec.chain.transaction import AccessList, Transaction
from quarkparsec.limits import LOCATION_CACHE_MAX, SUBMITTED_CACHE_MAX
from quarkparsec.primitives.cache import Cache, ExpiringCache
from quarkparsec.root.contract_filter import ContractFilter
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.state.account import delegate_of, is_portable
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import Epoch, Hash32, Recipient, ShardKey, home_key, shard_of
from quarkparsec.wire.queries import Submission
from quarkparsec.wire.root_queries import Location

ADMITTED_S: Final = 120
"""A gateway forgets a transaction's shards after one or two such periods in which nobody has asked for it. A search
then asks more slaves. Otherwise, a gateway with little load would grow for hours, to remember what nobody needs."""


class Placement:
    """One gateway's cache of contract locations, and the routing decisions that it makes from them."""

    def __init__(self, genesis: Genesis) -> None:
        self._any_key: Final = genesis.contract_calls == "any_key"
        self._contract_keys: Final = ContractKeys.of(genesis)
        self._genesis: Final = genesis
        self._everywhere = genesis.everywhere | PRECOMPILES[genesis.fork]
        """The contracts that can run in every shard, such as precompiles."""
        self._head = Epoch(0)
        """The number of the last root block that arrived."""
        self._locations: Cache[Recipient, Location] = Cache(LOCATION_CACHE_MAX)
        self._filter: ContractFilter | None = None
        self._expected: Cache[Recipient, Location] = Cache(SUBMITTED_CACHE_MAX)
        """Contracts of admitted transactions that aren't in a block yet."""
        self._is_anchor: Cache[Recipient, bool] = Cache(LOCATION_CACHE_MAX)
        self._admitted: Final = ExpiringCache[Hash32, tuple[Recipient, ShardKey | None, ShardKey]](
            SUBMITTED_CACHE_MAX
        )
        """By transaction: its sender, the key that it names for that account, and the key of its frames."""

    # --- decisions

    def recipients_of(self, sent: Iterable[Transaction | CallMessage]) -> list[Recipient]:
        """Return the recipients whose locations are needed to route the transactions or calls in `sent`."""
        recipients: list[Recipient] = []
        for message in sent:
            if message.to is not None and message.to not in self._everywhere:
                recipients.append(message.to)
            else:
                recipients += self._key_candidates(message)
        return list(dict.fromkeys(recipients))

    def submissions(
        self,
        transactions: Iterable[Transaction],
        locations: Mapping[Recipient, Location],
        shard_count: int,
    ) -> list[Submission]:
        """Choose the shard and the frame key of each of `transactions`. Later ones may call contracts that earlier
        ones create.
        """
        known = self._with_expected(locations)
        created: dict[Recipient, bool] = {}
        submissions = []
        for transaction in transactions:
            to, key, sender = transaction.to, transaction.to_key, transaction.sender
            if to == sender and key is not None:
                frame_key, runs_code = key, False  # even if its account at home delegates to code
            elif to is not None and to not in self._everywhere:
                frame_key, runs_code = (
                    known[to] if key is None else self._call_location(known[to], key)
                )
            elif key is not None or (
                self._any_key and (key := requested_key(transaction)) is not None
            ):
                frame_key, runs_code = key, True
            else:
                anchors = self._anchors(to, transaction.data, created)
                frame_key = self._chosen_key(sender, transaction.access_list, anchors, known)
                runs_code = True
            shard_id = shard_of(transaction.origin_key, shard_count)
            fields = fields_of(transaction)
            submissions.append(
                Submission(shard_id, transaction.raw, sender, frame_key, runs_code, fields)
            )
            if to is None:
                contract = _created_by(transaction)
                known[contract] = Location(frame_key, True)
                created[contract] = not is_portable(transaction.data)
        return submissions

    def mentions_of(self, sent: Iterable[Transaction | CallMessage]) -> list[Sequence[Recipient]]:
        """Return, for each creation in `sent` that mentions addresses, those addresses, best first. A creation takes
        the key of an *anchor* among them: a contract whose code isn't portable.
        """
        creations = [
            message
            for message in sent
            if message.to is None or message.to in self._contract_keys.deployers
        ]
        return [
            mentioned
            for creation in creations
            if (mentioned := self._mentioned(creation.to, creation.data))
        ]

    def key_of_call(
        self,
        to: Recipient | None,
        key: ShardKey | None,
        sender: Recipient,
        access_list: AccessList,
        locations: Mapping[Recipient, Location],
        data: bytes = b"",
    ) -> ShardKey:
        """Return the shard key under which an unsigned call runs. `key` is the one that the call names, if any.

        The call runs on committed state. So it uses a contract's present location, not the one that an admitted
        creation will give it.
        """
        if to is not None and to not in self._everywhere:
            return self._call_location(locations[to], key).shard_key
        if key is not None:
            return key
        known = locations if to in locations else self._with_expected(locations)
        return self._chosen_key(sender, access_list, self._anchors(to, data, {}), known)

    # --- what the gateway knows

    def known(self, recipients: Iterable[Recipient]) -> dict[Recipient, Location]:
        """Return the locations of those `recipients` that the Bloom filter or the cache can answer. The others need
        the directory.
        """
        if self._filter is None:
            return self._locations.get_all(recipients)
        may_have, allocated = self._filter.may_have, self._genesis.key_of_contract
        users, others = {}, []
        for recipient in recipients:
            if may_have(recipient) or allocated(recipient) is not None:
                others.append(recipient)
            else:
                users[recipient] = Location(home_key(recipient), False)
        return users | self._locations.get_all(others) if others else users

    @property
    def needs_filter(self) -> bool:
        """Whether to ask the master for its filter. A development chain's directory is in the same process."""
        return not self._genesis.development and (self._filter is None or self._filter.is_outgrown)

    def learn_filter(self, contracts: ContractFilter) -> None:
        """Adopt the master's Bloom filter of `contracts`, unless it is older than the head."""
        if contracts.epoch >= self._head:
            self._filter = contracts

    def learn(self, locations: Mapping[Recipient, Location], asked_at: Epoch) -> None:
        """Cache the directory's answer, if root block `asked_at` is still the last one."""
        if asked_at == self._head:
            self._locations.put_all(locations)

    def is_anchor(self, contract: Recipient) -> bool | None:
        """Return whether creations that mention `contract` take its key, or None if its code must be read first."""
        return self._is_anchor.get(contract)

    def learn_code(self, contract: Recipient, code: bytes) -> None:
        """Record from its `code` whether `contract` is an anchor. Empty code is ignored: the creation may be in a
        later block.
        """
        if code:
            self._is_anchor.put(contract, not is_portable(code) and delegate_of(code) is None)

    def take(self, block: RootBlock) -> None:
        """Apply a new root `block`: invalidate the locations of the contracts that it creates, and update the Bloom
        filter.
        """
        if block.number != self._head + 1:
            self._locations = Cache(LOCATION_CACHE_MAX)
        if self._filter is not None and block.number == self._filter.epoch + 1:
            self._filter.take(block)
        elif self._filter is not None and block.number > self._filter.epoch:
            self._filter = None
        self._head = block.number
        self._admitted.expire(block.header.timestamp // ADMITTED_S)
        rules = rules_in_force(block.next_rules, self._genesis.rules)
        self._everywhere = self._genesis.everywhere | PRECOMPILES[rules.fork]
        if rules.history_since:
            self._everywhere |= {HISTORY_ADDRESS}
        for summary in block.summaries:
            for address in summary.created:
                self._locations.pop(address.recipient)
                self._expected.pop(address.recipient)

    def go_back(self, block: RootBlock) -> None:
        """Rewind a development chain to `block`, and forget the expected creations, which may never happen now."""
        self._expected = Cache(SUBMITTED_CACHE_MAX)
        self._is_anchor = Cache(LOCATION_CACHE_MAX)
        self.take(block)

    def remember(self, admitted: Iterable[tuple[Transaction, ShardKey]]) -> None:
        """Remember admitted transactions, each with the key of its frames."""
        keys = {}
        for transaction, frame_key in admitted:
            keys[transaction.hash] = transaction.sender, transaction.from_key, frame_key
            if transaction.to is None:
                contract = _created_by(transaction)
                self._expected.put(contract, Location(frame_key, True))
                self._is_anchor.put(contract, not is_portable(transaction.data))
        self._admitted.put_all(keys)

    def keys_of(self, transaction_hash: Hash32) -> Sequence[ShardKey]:
        """Return the shard keys of a transaction's sender and frames, or () unless this gateway has recently admitted
        it.
        """
        admitted = self._admitted.get(transaction_hash)
        if admitted is None:
            return ()
        sender, from_key, frame_key = admitted
        return home_key(sender) if from_key is None else from_key, frame_key

    # --- internals

    def _call_location(self, location: Location, key: ShardKey | None) -> Location:
        """Return where a call to a recipient at `location` runs. `key` is the one that the call names, if any."""
        if key is None or (location.is_contract and self._any_key):
            return location
        return Location(key, location.is_contract)

    def _key_candidates(self, sent: Transaction | CallMessage) -> list[Recipient]:
        """Return the recipients whose key `sent` may take, if it is a creation or calls a contract that runs in every
        shard.
        """
        named = [
            recipient
            for recipient in listed(sent.access_list)
            if recipient not in self._everywhere
        ]
        return [*named, *self._mentioned(sent.to, sent.data)]

    def _mentioned(self, to: Recipient | None, data: bytes) -> Sequence[Recipient]:
        found = self._contract_keys.mentioned(to, data)
        return [recipient for recipient in found if recipient not in self._everywhere]

    def _anchors(
        self, to: Recipient | None, data: bytes, created: Mapping[Recipient, bool]
    ) -> Iterator[Recipient]:
        """Yield the anchors that a creation mentions. `created` says which contracts of the same batch are
        anchors.
        """
        for recipient in self._mentioned(to, data):
            if created.get(recipient) or self.is_anchor(recipient):
                yield recipient

    def _chosen_key(
        self,
        sender: Recipient,
        access_list: AccessList,
        anchors: Iterable[Recipient],
        known: Mapping[Recipient, Location],
    ) -> ShardKey:
        def key_of_contract(recipient: Recipient) -> ShardKey | None:
            location = known.get(recipient)
            return location.shard_key if location is not None and location.is_contract else None

        return self._contract_keys.choose(sender, access_list, anchors, key_of_contract)

    def _with_expected(self, locations: Mapping[Recipient, Location]) -> dict[Recipient, Location]:
        """Return `locations`, completed with the contracts that admitted transactions will create."""
        others = [recipient for recipient, found in locations.items() if not found.is_contract]
        return {**locations, **self._expected.get_all(others)}


def _created_by(transaction: Transaction) -> Recipient:
    return create_address(transaction.sender, transaction.nonce)
