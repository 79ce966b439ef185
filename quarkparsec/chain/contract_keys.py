"""Chooses the shard key of a creation that names none, and of a call of a contract that runs in every shard.

The key is that of the first contract in the access list, or else the one that the genesis file says. Under `any_key`
with `contract_key: home`, the sender counts as a contract in that list, with its home key. If the list decides
nothing there, a creation has the key of the first *anchor* that its init code mentions (`mentions`): a contract that
only runs where it lives, and isn't a predeploy.

A gateway looks the contracts up in the directory. The executing shard and its followers look them up in the state.

Under the rule `children_at_home`, the contracts that any other call creates are *children*: each gets the home key of
its own address, as a user does. That needs no state, and holds wherever the call runs.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from itertools import chain
from typing import Final, NamedTuple

from quarkparsec.chain.creation import PLACEMENT, requested_key
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.transaction import AccessList, Transaction
from quarkparsec.limits import DEPENDENCIES_MAX, MENTIONS_MAX, TRANSACTION_BYTES_MAX
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardKey, home_key

COMMON_KEY: Final = ShardKey(0)
"""The key of all contracts if the genesis file says `contract_key: common`."""

_DEPLOYER_CODE: Final = bytes.fromhex(
    "7f" + "ff" * 31 + "e03601600081602082378035828234f58015156039578182fd5b8082525050506014600cf3"
)
"""The code of the deterministic deployer and of Safe's factory. They are called with a salt and init code."""
_SALT_BYTES: Final = 32
_CREATE_X: Final = Recipient(bytes.fromhex("ba5ed099633d3b313e4d5f7bdc1305d3c28ba5ed"))
"""Tools send a dapp's own contracts through CreateX, as they do through the deterministic deployer."""

_WORD_BYTES: Final = 32
_PADDING: Final = bytes(_WORD_BYTES - RECIPIENT_BYTES)
_NO_ADDRESSES: Final = frozenset((b"", bytes(RECIPIENT_BYTES), b"\xff" * RECIPIENT_BYTES))
"""Candidates that are never addresses: compilers fill their code with zeros and masks."""

_AMOUNT_PREFIX: Final = bytes(6)
"""How the last 20 bytes of a word below 2^112 begin.

Hardly any address is that small, and hardly any amount larger.
"""

_PUSH0: Final = 0x5F
_OTHER_PUSHES: Final = b"|".join(
    rb"\x%02x.{%d}" % (_PUSH0 + size, size) for size in range(1, _WORD_BYTES) if size != 20
)
_PUSHED: Final = re.compile(
    rb"(?:[^\x60-\x7f]+|%b)*(?:(?:\x73|\x7f\0{12})(.{20})|.{0,33})" % _OTHER_PUSHES, re.DOTALL
)
"""Matches the instructions up to the next PUSH20 or PUSH32, and captures its operand if that could be an address.

The last alternative always matches, so the expression never backtracks.
"""


class ContractKeys(NamedTuple):
    """The settings of a genesis file that decide the shard keys of new contracts."""

    is_common: bool = False
    """Whether the default is COMMON_KEY, and not the sender's home key."""
    follows_mentions: bool = True
    """Whether a new contract takes the key of a contract that its init code mentions."""
    deployers: frozenset[Recipient] = frozenset()
    """The contracts that run in every shard, and are called with a salt and init code."""
    well_known: frozenset[Recipient] = frozenset()
    """The addresses of the predeploys."""

    @classmethod
    def of(cls, genesis: Genesis) -> ContractKeys:
        is_common, known = genesis.contract_key == "common", genesis.well_known
        deployers = [
            contract for contract in genesis.everywhere if known[contract].code == _DEPLOYER_CODE
        ]
        follows_mentions = genesis.contract_calls == "any_key" and not is_common
        return cls(is_common, follows_mentions, frozenset(deployers), frozenset(known))

    def mentioned(self, to: Recipient | None, data: bytes) -> Sequence[Recipient]:
        """Return the addresses in a deployment's init code whose shard key the new contract might take, best first.

        `to` and `data` are the transaction's. Predeploys are left out. The result is empty unless the transaction is
        a creation or calls one of the `deployers`, and the chain `follows_mentions`.
        """
        if not self.follows_mentions or not (to is None or to in self.deployers):
            return ()
        found = mentions(data if to is None else data[_SALT_BYTES:])
        return [recipient for recipient in found if recipient not in self.well_known]

    def creates_children(self, transaction: Transaction) -> bool:
        """Return whether the contracts that `transaction` creates count as a factory's children.

        Under the rule `children_at_home`, each of those lives in its own address's home shard. They don't count if
        the transaction is a deployment, directly or through a deployer contract, or if it chooses a shard key.
        """
        to = transaction.to
        if to is None or transaction.from_key is not None:
            return False
        if to in self.deployers or (to == _CREATE_X and to in self.well_known):
            return False
        return not transaction.access_list or requested_key(transaction) is None

    def choose(
        self,
        sender: Recipient,
        access_list: AccessList,
        anchors: Iterable[Recipient],
        key_of_contract: Callable[[Recipient], ShardKey | None],
    ) -> ShardKey:
        """Choose the shard key for a transaction that names none, so that it runs beside a contract that it needs.

        That is the key of the first contract in `access_list`, or else in `anchors`, the addresses in its init code.
        Without one, it is the chain's default for `sender`. `key_of_contract` looks up the shard key of an address,
        and returns None if that is no contract.
        """
        for recipient in chain(listed(access_list), anchors):
            if recipient == sender and self.follows_mentions:
                break
            if (key := key_of_contract(recipient)) is not None:
                return key
        return COMMON_KEY if self.is_common else home_key(sender)


def listed(access_list: AccessList) -> list[Recipient]:
    """Return the addresses at the start of `access_list` that may be contracts which the transaction needs.

    PLACEMENT and SPREAD_ADDRESS are left out, because they are only markers.
    """
    named = (recipient for recipient, _ in access_list[:DEPENDENCIES_MAX])
    return [recipient for recipient in named if recipient not in (PLACEMENT, SPREAD_ADDRESS)]


def mentions(init_code: bytes) -> list[Recipient]:
    """Return the addresses that `init_code` seems to mention, without running it.

    Nothing marks where the code ends and the constructor's arguments begin, or which words are addresses, so these
    are only candidates. First come the zero-padded words that are aligned with the end, as arguments are, and then
    the addresses that the code pushes, both in the order of the data.

    Beyond MENTIONS_MAX, the last words and the first pushes are kept. Words that look like amounts are dropped first.
    """
    if len(init_code) > TRANSACTION_BYTES_MAX:
        return []
    starts = range(len(init_code) % _WORD_BYTES, len(init_code), _WORD_BYTES)
    words = _distinct(
        init_code[start + len(_PADDING) : start + _WORD_BYTES]
        for start in starts
        if init_code.startswith(_PADDING, start)
    )
    small = [word for word in words if word.startswith(_AMOUNT_PREFIX)]
    counted = {
        *[*small, *[word for word in words if not word.startswith(_AMOUNT_PREFIX)]][-MENTIONS_MAX:]
    }
    pushed = _distinct(_PUSHED.findall(init_code))
    return _distinct([*[word for word in words if word in counted], *pushed[:MENTIONS_MAX]])


def _distinct(found: Iterable[bytes]) -> list[Recipient]:
    """Return `found` in order, without duplicates and without values that are never addresses."""
    return [
        Recipient(candidate)
        for candidate in dict.fromkeys(found)
        if candidate not in _NO_ADDRESSES
    ]
