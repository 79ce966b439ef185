"""The fields that a genesis file may have, and their meanings. The manual's table is written from them."""

from collections.abc import Mapping
from typing import Final

FIELDS: Final[Mapping[str, str]] = {
    "chain_id": """The chain id that wallets sign for: up to 2⁵² − 20. From 2²⁰ on, shard keys have no networks of
        their own.""",
    "fork": """The first rules of the EVM: `"osaka"`, `"prague"` or `"cancun"`.""",
    "shard_count": "The initial number of shards, a power of two.",
    "timestamp": """The time of block 0, in seconds since 1970. No block can be earlier, so if it is more than a day
        in the future, `new-genesis` refuses it and a first start warns.""",
    "gas_limit": """The gas limit of one shard's block, at most 100,000,000 (2²⁶ under Osaka). The limit of the
        cluster's block is this times the shard count.""",
    "transaction_gas_limit": """The gas limit of one transaction. `"0x1000000"` is Ethereum's (EIP-7825), and the
        most under Osaka. With a larger one, a single transaction can hold up its shard for longer.""",
    "base_fee": """Wei per gas in block 0. `"0x0"` makes gas free forever, so accounts without money can send
        transactions.""",
    "base_fee_doubling_s": """The seconds in which the base fee doubles while all shards are full, and halves while
        all are idle. If it is 0 or left out, and on a development chain, the fee moves with every block, and follows
        the fullest shard. Only a chain's first block reads it, and it isn't part of the hash.""",
    "min_base_fee": "The lowest base fee, in wei per gas. If it is left out, that is 0.001 gwei.",
    "fixed_base_fee": "The base fee of every block after block 0, in wei per gas. If it is left out, the fee moves.",
    "coinbase": """The account that receives the tips of every epoch: at its home, or wherever it lives if it is a
        contract.""",
    "collect_base_fee": """`true` [pays the base fee to the coinbase](../concepts/fees.md#collecting-the-base-fee),
        too. If it is left out, the base fee is burned.""",
    "min_epoch_ms": """The minimum time between the beginnings of two epochs. A busy chain waits
        [somewhat longer](scheduling.md#the-pace-of-epochs). Below 500, ethers 5 can miss events.""",
    "full_epoch_ms": """What replaces `min_epoch_ms` after a block that has used 80 % of a shard's gas, if it is
        shorter. So a slow pace leaves no slave idle while transactions wait. If it is 0 or left out, `min_epoch_ms`
        always holds. `new-genesis` sets it.""",
    "heartbeat_ms": """How often an idle chain makes a block; 0 means never.""",
    "confirmations": """How many blocks follow the last transaction, at most two a second, for clients that wait for
        confirmations. They also come without a heartbeat. If it is left out, that is 12.""",
    "history_ms": """For how long the state of a past epoch can be read, at least. An idle chain makes fewer epochs,
        and keeps them for longer.""",
    "archive": """`true` keeps the state of all epochs, which takes more disk space. Otherwise older states are
        pruned. `--keep-blocks` prunes them in any case.""",
    "contract_calls": """Which contracts a contract can call. `"any_key"`: all, as on Ethereum. `"same_key"`: only
        those with the same shard key.""",
    "contract_key": """Where new contracts live. `"home"`: under their creator's home key, so contracts end up on all
        shards; with `any_key`, beside a contract that their creation mentions. `"common"`: all under one key, and so
        in one shard, which has to run them all.""",
    "children_at_home": """`true` gives [a factory's children](../concepts/contracts.md#a-factorys-children) their own
        home keys, so that they end up on all shards. It has no effect with `same_key`. `new-genesis` sets it. If it
        is left out, they get the factory's key.""",
    "live_spreading": """`true` lets the node [spread an existing contract](../how-to/spreading.md) whose storage
        limits the chain. It has no effect with `same_key`. `new-genesis` sets it. If it is left out, it is
        `false`.""",
    "shuffle": """The order of a shard's own transactions within a block. With `"none"`, the highest tip comes
        first, and the earlier arrival if tips are equal. Once the calls of one contract fill half a block's gas,
        other transactions get ahead of them. With `"seeded"`, the order is random, except that a crowded shard takes
        the highest tips first.""",
    "extra_data": "Up to 32 bytes in block 0.",
    "code_size_limit": """Bytes of a new contract's code: from Ethereum's 24,576, which holds if this is left out, to
        122,880. Init code may have twice as many, within the 128 KiB of a transaction. A byte costs 200 gas, so
        Osaka's limit for a transaction allows about 75,000. Lua keeps the usual limit.""",
    "senders": "The addresses that may send transactions. If it is empty or left out, everybody may.",
    "deployers": "The addresses that may create contracts. If it is empty or left out, everybody may.",
    "denied_senders": "The addresses that may send nothing, even if they are among `senders`. May be left out.",
    "sender_roles": """`true` lets only `senders`, `role_admins` and the accounts with a role in the contract at
        `0x0200…0002` send transactions. May be left out.""",
    "deployer_roles": """`true` lets only `deployers` and the accounts with a role in the contract at `0x0200…0000`
        create contracts. May be left out.""",
    "role_admins": """The addresses that become admins of those two contracts and of the minter by calling them, and
        that may send whatever their role is. May be left out.""",
    "producer": "The address whose key signs the blocks. If it is left out, nobody can follow the chain.",
    "owner": "The address whose key can appoint another producer. May be left out.",
    "members": """The organisations that certify the blocks and approve changes of the rules, at most 64: each an
        object with an `address`, a `label` and perhaps an `approver`, the address that signs its approvals
        instead. Such a chain has no owner. May be left out.""",
    "threshold": """How many members must sign: more than half of them. If it is left out, the smallest such
        number.""",
    "alloc": """Recipient → `balance`, `nonce`, `code`, `storage` (slot → word), `spread` (for a contract) and
        `shard_key` (default: the home key), all optional. A user's further accounts under other keys have their
        24-byte addresses; a shard holds one account of a recipient.""",
    "well_known": """Recipient → `name`, `code`, and optionally `nonce`, `balance`, `storage` and `has_storage`:
        contracts that tools expect at these addresses.""",
    "development": """`true` lets everybody who reaches the JSON-RPC port change accounts and the time, and go back to
        earlier blocks. `quarkparsec run --dev` writes such a file. May be left out.""",
    "migrated": """Written by [a migration](../internals/specification/old-blocks.md#a-migrated-chain).
        It records a digest of the fields that can't be edited later.
        A new chain on one machine ignores this field.""",
    "spread_contracts": "`true` lets transactions create spread contracts. May be left out.",
    "start_block": """A new chain makes empty blocks up to this one before it runs a transaction, so that contracts
        from a dump or an export see no earlier block than they have stored. Beyond 10,000, only a development chain
        does. May be left out.""",
}
