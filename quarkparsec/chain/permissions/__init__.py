"""Who may send transactions and create contracts: the accounts that the rules list, and those with `roles`."""

from collections.abc import Callable
from typing import Final, NamedTuple

from quarkparsec.limits import CODE_BYTES_MAX
from quarkparsec.primitives.named_only import NamedOnly
from quarkparsec.state.spreading import DEPLOYER_LIST, SENDER_LIST
from quarkparsec.types import RECIPIENT_BYTES, Recipient

AllowList = frozenset[Recipient]
"""The accounts that may do something. An empty list allows everybody, unless roles decide that."""

NOBODY: Final = Recipient(bytes(RECIPIENT_BYTES))
"""The zero address, which is the sender of an eth_call without `from`. No transaction comes from it."""

HasRole = Callable[[Recipient, Recipient], bool]
"""Takes a list contract and an account, and returns whether the account has a role there."""


def assume_role(_contract: Recipient, _account: Recipient) -> bool:
    """Return True: the `HasRole` for callers without state, which check only what the rules alone forbid."""
    return True


class _PermissionsTuple(NamedTuple):
    code_size_limit: int = CODE_BYTES_MAX
    senders: AllowList = frozenset()
    deployers: AllowList = frozenset()


class Permissions(NamedOnly, _PermissionsTuple):
    """Who may send transactions and create contracts, and how large those may be."""

    named_only = ("denied_senders", "sender_roles", "deployer_roles", "role_admins")
    denied_senders: frozenset[Recipient] = frozenset()
    sender_roles: bool = False
    deployer_roles: bool = False
    role_admins: frozenset[Recipient] = frozenset()

    @property
    def initcode_size_limit(self) -> int:
        """The most bytes of init code, as in EIP-3860."""
        return 2 * self.code_size_limit

    @property
    def role_lists(self) -> tuple[Recipient, ...]:
        """The addresses of the role contracts that are in force: for senders, for deployers, or both."""
        return (SENDER_LIST,) * self.sender_roles + (DEPLOYER_LIST,) * self.deployer_roles

    def may_send(self, account: Recipient, has_role: HasRole = assume_role) -> bool:
        """Return whether the lists and the roles let `account` send transactions."""
        if account in self.denied_senders:
            return False
        if not self.sender_roles:
            return not self.senders or account in self.senders
        return not self.needs_role(account) or has_role(SENDER_LIST, account)

    def needs_role(self, sender: Recipient) -> bool:
        """Return whether `sender` may send only if it has a role."""
        return self.sender_roles and sender not in self.senders and sender not in self.role_admins

    def may_create(
        self, origin: Recipient, creator: Recipient, has_role: HasRole = assume_role
    ) -> bool:
        """Return whether `creator` may create a contract within a transaction or a call from `origin`."""
        allowed = self.deployers
        if origin in allowed or creator in allowed or origin == NOBODY:
            return True
        if not self.deployer_roles:
            return not allowed
        return any(
            has_role(DEPLOYER_LIST, account) for account in dict.fromkeys((origin, creator))
        )


USUAL_PERMISSIONS: Final = Permissions()
"""Ethereum's permissions: everybody may send and deploy, within the code size of EIP-170."""
