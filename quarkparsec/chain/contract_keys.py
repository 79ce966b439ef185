"""The shard key of a creation that names none, and of a call of a contract that runs in every shard.

It is that of the first contract in the access list, or else the one that the genesis file says. Under `any_key` with
`contract_key: home`, the sender counts as a contract in that list, with its home key. If the list decides nothing
there, a creation has the key of the first *anchor* that its init code mentions (`mentions`): a contract that only
runs where it lives, and isn't well-known.

A gateway asks this with what the directory knows. The executing shard and its followers ask it with the state.

Under the rule `children_at_home`, the contracts that any other call creates are *children*: each gets the home key of
its own address, as a user does. That needs no state, and holds wherever the call runs.
"""

from __future__ import annotations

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
"""Compilers fill their code with zeros and masks."""

_SMALL: Final = bytes(6)
"""The start of a word below 2^112. Hardly any address is that small, and hardly any amount larger."""

_PUSH0: Final = 0x5F
_OTHER_PUSHES: Final = b"|".join(
    rb"\x%02x.{%d}" % (_PUSH0 + size, size) for size in range(1, _WORD_BYTES) if size != 20
)
_PUSHED: Final = re.compile(
    rb"(?:[^\x60-\x7f]+|%b)*(?:(?:\x73|\x7f\0{12})(.{20})|.{0,33})" % _OTHER_PUSHES, re.DOTALL
)
"""The instructions up to the next PUSH20 or PUSH32, and its operand if that could be an address.

The last choice always matches, so no byte is read twice.
"""


class ContractKeys(NamedTuple):
    """What a genesis file says about the keys of new contracts."""

    is_common: bool = False
    follows_mentions: bool = True
    deployers: frozenset[Recipient] = frozenset()
    """The contracts that run in every shard, and are called with a salt and init code."""
    well_known: frozenset[Recipient] = frozenset()

    @classmethod
    def of(cls, genesis: Genesis) -> ContractKeys:
        is_common, known = genesis.contract_key == "common", genesis.well_known
        deployers = [contract for contract in genesis.everywhere if known[contract].code == _DEPLOYER_CODE]
        follows_mentions = genesis.contract_calls == "any_key" and not is_common
        return cls(is_common, follows_mentions, frozenset(deployers), frozenset(known))

    def mentioned(self, to: Recipient | None, data: bytes) -> Sequence[Recipient]:
        """The recipients that a creation follows if they are anchors, best first. Other transactions have none."""
        if not self.follows_mentions or not (to is None or to in self.deployers):
            return ()
        found = mentions(data if to is None else data[_SALT_BYTES:])
        return [recipient for recipient in found if recipient not in self.well_known]

    def creates_children(self, transaction: Transaction) -> bool:
        """Whether a transaction's new contracts would be children: it is no deployment, and chooses no key."""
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
        """The key of the first contract in the access list or among the anchors, or else the genesis file's."""
        for recipient in chain(listed(access_list), anchors):
            if recipient == sender and self.follows_mentions:
                break
            if (key := key_of_contract(recipient)) is not None:
                return key
        return COMMON_KEY if self.is_common else home_key(sender)


def listed(access_list: AccessList) -> list[Recipient]:
    """The entries of an access list that may be contracts on which the transaction depends."""
    named = (recipient for recipient, _ in access_list[:DEPENDENCIES_MAX])
    return [recipient for recipient in named if recipient not in (PLACEMENT, SPREAD_ADDRESS)]


# Finds the addresses that init code mentions, without running it.
#
# Nothing marks where the code ends and the constructor's arguments begin, or which words are addresses. So these are
# only candidates: some of them may be contracts.


def mentions(init_code: bytes) -> list[Recipient]:
    """Zero-padded words that are aligned with the end, as arguments are; then the addresses that the code pushes.

    Both are in the order of the data. Of too many, the last words count, and the first pushes. But words that are
    more likely amounts never displace others.
    """
    if len(init_code) > TRANSACTION_BYTES_MAX:
        return []
    starts = range(len(init_code) % _WORD_BYTES, len(init_code), _WORD_BYTES)
    words = _distinct(
        init_code[start + len(_PADDING) : start + _WORD_BYTES]
        for start in starts
        if init_code.startswith(_PADDING, start)
    )
    small = [word for word in words if word.startswith(_SMALL)]
    counted = {*[*small, *[word for word in words if not word.startswith(_SMALL)]][-MENTIONS_MAX:]}
    pushed = _distinct(_PUSHED.findall(init_code))
    return _distinct([*[word for word in words if word in counted], *pushed[:MENTIONS_MAX]])


def _distinct(found: Iterable[bytes]) -> list[Recipient]:
    return [Recipient(candidate) for candidate in dict.fromkeys(found) if candidate not in _NO_ADDRESSES]
