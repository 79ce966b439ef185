"""Translates who gets the fees in a genesis file of Avalanche's subnet-evm.

subnet-evm pays a block's coinbase all fees, also the base fee. That coinbase is the blackhole address, which burns
them, unless `allowFeeRecipients` lets each validator name its own, or the reward manager names one `rewardAddress`.
Here, both become the rule `collect_base_fee`, as they are after the reward manager's last upgrade.

Malformed fields only cause warnings, because earlier releases have accepted anything in them.
"""

from typing import Final, NamedTuple

from quarkparsec.chain.genesis.subnet_roles import is_activated
from quarkparsec.chain.genesis.translation import Translation, in_lower_case
from quarkparsec.chain.genesis.values import (
    Fields,
    read_address,
    read_flag,
    read_list,
    read_number,
)
from quarkparsec.chain.permissions import NOBODY
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.types import RECIPIENT_BYTES, Recipient

_MANAGER: Final = "rewardManagerConfig"

_BLACKHOLE: Final = Recipient(b"\1".ljust(RECIPIENT_BYTES, b"\0"))
"""The address to which subnet-evm pays the fees that it burns."""


class _Rewards(NamedTuple):
    """Who gets the fees from the timestamp `time` on."""

    time: int
    to_validators: bool
    """Whether each validator names the account for the fees of its blocks."""
    address: Recipient = _BLACKHOLE
    """The account that gets all fees otherwise."""


def take_rewards(config: Fields, draft: Translation) -> None:
    """Let `draft` collect the base fee if subnet-evm's `config` pays it to anybody. The coinbase must have been
    taken, because a reward address replaces it."""
    try:
        time, to_validators, address = _last_rewards(config, draft)
    except InvalidInput as error:
        draft.warn(f"it is unclear who gets the fees, so base fees are burned: {error}")
        return
    is_collected = to_validators or address != _BLACKHOLE
    payee = "its validators" if to_validators else data(address)
    theirs, ours = f"subnet-evm pays all fees to {payee}", "here base fees are burned"
    if is_collected and not draft.may_correct(theirs, ours):
        return
    if to_validators:
        draft.take(
            "collect_base_fee", True, "base fees for the coinbase, in place of the validators"
        )
        if draft.fields["coinbase"] == data(_BLACKHOLE):
            draft.fields["coinbase"] = data(NOBODY)  # `new-genesis` replaces this placeholder
    elif is_collected:
        draft.take("collect_base_fee", True, f"all fees for {payee}, which becomes the coinbase")
        draft.fields["coinbase"] = data(address)
    if draft.is_base and time > int(draft.fields["timestamp"], 16):
        draft.warn(
            f"the fees go where the last {_MANAGER} sends them from block 0, instead of time {time}"
        )


def _last_rewards(config: Fields, draft: Translation) -> _Rewards:
    """Return who gets the fees after the last upgrade in `config`. Raises InvalidInput."""
    usual = _Rewards(0, config.get("allowfeerecipients", read_flag, False))
    if not (managers := _activated_managers(config, draft)):
        return usual
    manager = managers[-1]
    time = manager.get("blocktimestamp", read_number)
    if (
        manager.entries.get("disable") is True
        or manager.entries.get("initialrewardconfig") is None
    ):
        return usual._replace(time=time)
    initial = in_lower_case(manager.inner("initialrewardconfig"))
    to_validators = initial.get("allowfeerecipients", read_flag, False)
    address = initial.get("rewardaddress", read_address, NOBODY)
    if to_validators and address != NOBODY:
        raise InvalidInput("subnet-evm refuses allowFeeRecipients together with a rewardAddress")
    return _Rewards(time, to_validators, _BLACKHOLE if address == NOBODY else address)


def _activated_managers(config: Fields, draft: Translation) -> list[Fields]:
    """Return the reward manager's configuration in `config`, and then its upgrades, as far as subnet-evm activates
    them. Raises InvalidInput."""
    upgrades: list[object] = in_lower_case(config.inner("upgrades")).get(
        "precompileupgrades", read_list, []
    )
    holders = [config, *(in_lower_case(Fields(upgrade)) for upgrade in upgrades)]
    managers = [in_lower_case(holder.inner(_MANAGER.lower())) for holder in holders]
    if any(manager.entries and not is_activated(manager) for manager in managers):
        draft.warn(
            f"{_MANAGER} has no blockTimestamp, so subnet-evm ignores it, and so does this chain"
        )
    return list(filter(is_activated, managers))
