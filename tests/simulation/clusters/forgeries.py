"""The lies of a producer, each with the reason by which a follower must name it.

A forgery gets an honest `Epoch`, and returns the root block; None if the epoch has nothing for it.
"""

from dataclasses import replace

from msgspec.structs import replace as with_values

from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import Credit, CreditsFrom, ExecutionLeg, Intervention, Legs, WriteSet
from quarkparsec.chain.rules import LATEST_REVISION, RuleChange
from quarkparsec.chain.signed import appointment_text
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.crypto.signatures import hash_message, sign_hash
from quarkparsec.root.blocks import divide
from quarkparsec.state.account import Account
from quarkparsec.types import Address, home_key
from quarkparsec.wire.borrowing import EntryCopy
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.scenery import WALLETS_PER_SHARD, ledger_of
from tests.simulation.wallet import wallets

FORGERIES = {}
ETHER = 10**18
OTHER_HASH = b"\x77" * 32


def forgery(reason):
    def register(forge):
        FORGERIES[forge.__name__.replace("_", " ")] = forge, reason
        return forge

    return register


def thief(shard_id, index=0):
    """An account at home in a shard that has never been used."""
    return bytes([0x7F - index] * 16) + shard_id.to_bytes(4, "big")


def first(epoch, holds):
    return next(
        ((each, block) for each, block in epoch.blocks.items() if holds(block)), (None, None)
    )


def with_entry(epoch, shard_id, index, **values):
    entries = list(epoch.blocks[shard_id].entries)
    entries[index] = with_values(entries[index], **values)
    epoch.change(shard_id, entries=tuple(entries))


def with_leg(epoch, kind, change):
    """Change the first copy in a leg for which `change` has another one. Returns whether there was one."""
    for shard_id, block in epoch.blocks.items():
        for index, leg in enumerate(block.legs.tickets):
            for place, copy in enumerate(leg[2] if isinstance(leg, kind) else ()):
                if (other := change(copy)) is not None:
                    legs, copies = list(block.legs.tickets), list(leg[2])
                    copies[place] = other
                    legs[index] = leg._replace(**{leg._fields[2]: tuple(copies)})
                    epoch.change(shard_id, tickets=tuple(legs))
                    return True
    return False


def richer(copy):
    if not copy.account or copy.is_reference:
        return None
    account = Account.decode(copy.account)
    return with_values(copy, account=account._replace(balance=account.balance + ETHER).encode())


def last_transfer(epoch):
    """A shard's last transfer, the wallet that has sent it, and the shard that got it."""
    shard_id, block = first(epoch, lambda block: block.transfers)
    if block is None:
        return None
    entry = block.entries[-1]
    return shard_id, decode_transaction(entry.raw), wallet_of(entry.sender), entry.frame_key % 4


def wallet_of(sender):
    members = [one for group in wallets(4, WALLETS_PER_SHARD).values() for one in group]
    return next(one for one in members if one.recipient == sender)


def redirect(epoch, sign, frame_key=None):
    """Put another transaction in the place of the last transfer, and let its credit arrive."""
    if (found := last_transfer(epoch)) is None:
        return None
    source, old, wallet, destination = found
    new = sign(wallet, old, destination)
    key = home_key(new.to or old.to) if frame_key is None else frame_key(old)
    with_entry(epoch, source, -1, raw=new.raw, frame_key=key)
    arrived = [
        each._replace(credits=(*each.credits[:-1], Credit(new.to or old.to, key, new.value)))
        if each.source == source
        else each
        for each in epoch.blocks[destination].legs.credits
    ]
    epoch.change(destination, credits=tuple(arrived))
    return epoch.root()


# --- money


@forgery("shipped other credits")
def money_from_a_credit_that_nobody_sent(epoch):
    shard_id, _ = first(epoch, lambda block: not block.legs.credits)
    if shard_id is not None:
        credit = Credit(thief(shard_id), shard_id, ETHER)
        epoch.change(shard_id, credits=(CreditsFrom(shard_id ^ 1, (credit,)),))
        return epoch.root()
    return None


@forgery("shipped other credits")
def a_dropped_credit(epoch):
    shard_id, block = first(epoch, lambda block: block.legs.credits)
    if block:
        epoch.change(shard_id, credits=block.legs.credits[1:])
    return epoch.root() if block else None


@forgery("shipped other credits")
def a_credit_for_somebody_else(epoch):
    shard_id, block = first(epoch, lambda block: block.legs.credits)
    if block:
        (source, (credit, *rest)), *others = block.legs.credits
        stolen = Credit(thief(shard_id), shard_id, credit.amount)
        epoch.change(shard_id, credits=(CreditsFrom(source, (stolen, *rest)), *others))
    return epoch.root() if block else None


def _intervene(epoch, balance):
    shard_id, block = first(epoch, lambda _: True)
    account = Account.decode(_user(shard_id))._replace(balance=balance)
    leg = Intervention(10**6, 0, (EntryCopy(thief(shard_id), account.encode()),))
    epoch.change(shard_id, tickets=(*block.legs.tickets, leg))
    return epoch.root()


@forgery("money was minted")
def money_that_is_minted_openly(epoch):
    return _intervene(epoch, ETHER)


@forgery("it sets accounts")
def an_account_that_is_set_without_money(epoch):
    return _intervene(epoch, 0)


def _user(shard_id):
    return Account(1, 0, EMPTY_TRIE_ROOT, EMPTY_HASH, shard_id).encode()


@forgery("the supply is")
def a_larger_supply(epoch):
    return epoch.with_fields(supply=epoch.honest.supply + 1)


@forgery("wrong burned")
def base_fees_that_are_not_burned(epoch):
    return epoch.root(burned=lambda _: 0) if epoch.blocks[min(epoch.blocks)].entries else None


@forgery("the coinbase was credited")
def tips_that_nobody_paid(epoch):
    shard_id, block = first(epoch, lambda block: block.fees)
    if block:
        epoch.change(shard_id, fees=block.fees + ETHER)
    return epoch.root() if block else None


@forgery("in fees is pending")
def tips_that_are_paid_and_stay_pending(epoch):
    return (
        epoch.with_fields(fees_pending=1)
        if any(each.fees for each in epoch.blocks.values())
        else None
    )


# --- transactions


@forgery("signed by another sender")
def a_false_sender(epoch):
    if (found := last_transfer(epoch)) is None:
        return None
    source, old, _, _ = found
    victim = next(
        one for one in wallets(4, WALLETS_PER_SHARD)[source] if one.recipient != old.sender
    )
    with_entry(epoch, source, -1, raw=victim.sign(old.nonce, old.to, old.value).raw)
    return epoch.root()


@forgery("invalid chain id")
def a_transaction_of_another_chain(epoch):
    return redirect(
        epoch, lambda wallet, old, _: wallet.sign(old.nonce, old.to, old.value, chain_id=1)
    )


@forgery("nonce too low")
def a_transaction_that_runs_twice(epoch):
    shard_id, block = first(epoch, lambda block: block.in_shard_count)
    if block:
        epoch.change(shard_id, entries=(block.entries[0], *block.entries))
    return epoch.root() if block else None


@forgery("insufficient funds")
def money_that_the_sender_lacks(epoch):
    return redirect(epoch, lambda wallet, old, _: wallet.sign(old.nonce, old.to, 2 * ETHER))


@forgery("less than block base fee")
def a_fee_below_the_base_fee(epoch):
    return redirect(
        epoch, lambda wallet, old, _: wallet.sign(old.nonce, old.to, 1, fee_cap=1, tip=0)
    )


@forgery("without running it")
def a_payment_that_skips_the_contract(epoch):
    return redirect(epoch, lambda wallet, old, there: wallet.sign(old.nonce, ledger_of(there), 1))


@forgery("transaction gas limit too high|exceeds block gas limit")
def more_gas_than_a_transaction_may_have(epoch):
    gas = epoch.honest.rules.transaction_gas_limit + 1
    return redirect(epoch, lambda wallet, old, _: wallet.sign(old.nonce, old.to, 1, b"", gas))


@forgery("is not a plain transfer")
def a_creation_that_is_only_paid_for(epoch):
    return redirect(epoch, lambda wallet, old, _: wallet.sign(old.nonce, None, 1, b"\0", 99_000))


@forgery("another shard key than its recipient's")
def a_payment_under_another_key(epoch):
    def sign(wallet, old, there):
        return wallet.sign(old.nonce, thief(there ^ 1), 1)

    return redirect(epoch, sign, lambda old: home_key(old.to))


@forgery("ran under a key of another shard")
def a_transaction_under_a_foreign_key(epoch):
    shard_id, block = first(epoch, lambda block: block.in_shard_count)
    if block:
        with_entry(epoch, shard_id, 0, frame_key=shard_id ^ 1)
    return epoch.root() if block else None


def _give_up(epoch, to):
    """One transaction replaces the epoch's other work."""
    block = epoch.blocks.get(0)
    if block is None or not block.in_shard_count:
        return None
    old = decode_transaction(block.entries[0].raw)
    new = wallet_of(old.sender).sign(old.nonce, to, 1, tip=0)
    entry = BodyEntry(new.raw, old.sender, 0, 8 * new.gas_limit)
    epoch.blocks = {
        0: replace(block, legs=Legs((ExecutionLeg(1, 1, ()),)), fees=0, entries=(entry,))
    }
    return epoch.root()


@forgery("was given up or has abandoned gas")
def a_call_that_is_given_up(epoch):
    return _give_up(epoch, ledger_of(0))


@forgery("was given up or has abandoned gas")
def abandoned_gas_that_changes_no_result(epoch):
    shard_id, block = first(epoch, lambda block: block.legs.calls)
    if block:
        with_entry(epoch, shard_id, block.in_shard_count, abandoned_gas=1)
    return epoch.root() if block else None


@forgery("was given up or has abandoned gas")
def a_payment_that_is_given_up(epoch):
    return _give_up(epoch, thief(0))


# --- loans


@forgery("in a state that its lender never had")
def a_loan_that_never_was(epoch):
    """The sender is richer when it is borrowed, and when it comes back."""
    calls = [call for block in epoch.blocks.values() for call in block.legs.calls]
    lent = [copy for call in calls for copy in call.borrowed if richer(copy)]
    once = next(
        (one for one in lent if sum(one.recipient == each.recipient for each in lent) == 1), None
    )

    def change(copy):
        return richer(copy) if copy.recipient == once.recipient else None

    is_changed = (
        once and with_leg(epoch, ExecutionLeg, change) and with_leg(epoch, WriteSet, change)
    )
    return epoch.root() if is_changed else None


@forgery("returned changes that differ from the lenders' write sets")
def more_comes_back_than_a_call_left(epoch):
    for shard_id, block in epoch.blocks.items():
        last = block.legs.tickets[-1:]
        copy = last[0].returned[0] if last and isinstance(last[0], WriteSet) else None
        # A home that learns of a new contract takes no money back, and another check says so.
        if copy and richer(copy) and Account.decode(copy.account).shard_key % 4 == shard_id:
            leg = last[0]._replace(returned=(richer(copy), *last[0].returned[1:]))
            epoch.change(shard_id, tickets=(*block.legs.tickets[:-1], leg))
            return epoch.root()
    return None


@forgery("is returned without its new code")
def code_that_nobody_has(epoch):
    """The shard of the call is the later one, so its own complaint comes second.

    No other leg borrows the account, or the complaint would be about that leg's copy.
    """
    legs = [leg for block in epoch.blocks.values() for leg in block.legs.calls]
    borrowed = [copy.recipient for leg in legs for copy in leg.borrowed]

    def change(copy):
        is_first = home_key(copy.recipient) % 4 == min(epoch.blocks)
        if not (copy.account and is_first and borrowed.count(copy.recipient) == 1):
            return None
        recoded = Account.decode(copy.account)._replace(code_hash=OTHER_HASH).encode()
        return with_values(copy, account=recoded)

    return epoch.root() if with_leg(epoch, WriteSet, change) else None


@forgery("a slot or a word of a wrong size")
def a_word_of_33_bytes(epoch):
    def change(copy):
        return with_values(copy, slots=((OTHER_HASH, b"\1" * 33),))

    return epoch.root() if with_leg(epoch, WriteSet, change) else None


@forgery("two copies of one account")
def an_account_that_is_borrowed_twice(epoch):
    shard_id, block = first(epoch, lambda block: any(each.borrowed for each in block.legs.calls))
    if block:
        legs = [
            each._replace(borrowed=each.borrowed * 2) if isinstance(each, ExecutionLeg) else each
            for each in block.legs.tickets
        ]
        epoch.change(shard_id, tickets=tuple(legs))
    return epoch.root() if block else None


@forgery("has a position beyond")
def a_position_that_fits_in_no_outline(epoch):
    shard_id, block = first(epoch, lambda _: True)
    epoch.change(shard_id, tickets=(*block.legs.tickets, WriteSet(2**32, 10**12, ())))
    return epoch.root()


@forgery("which no other shard executed")
def a_write_set_without_a_call(epoch):
    shard_id, block = first(epoch, lambda _: True)
    copy = richer(EntryCopy(thief(shard_id), _user(shard_id)))
    epoch.change(shard_id, tickets=(*block.legs.tickets, WriteSet(10**6, 10**12, (copy,))))
    return epoch.root()


@forgery("which took no part")
def a_loan_from_a_shard_that_took_no_part(epoch):
    lender, _ = first(
        epoch, lambda block: any(isinstance(each, WriteSet) for each in block.legs.tickets)
    )
    if lender is None:
        return None
    del epoch.blocks[lender]
    return epoch.root()


@forgery("isn't the one at home")
def an_account_under_another_key_stands_in(epoch):
    shard_id, block = first(epoch, lambda block: block.legs.calls)
    if block:
        stranger = EntryCopy(
            thief(shard_id ^ 1), Account.decode(_user(shard_id ^ 2))._replace(nonce=0).encode()
        )
        call = block.legs.calls[0]
        legs = [
            each._replace(borrowed=(*each.borrowed, stranger)) if each is call else each
            for each in block.legs.tickets
        ]
        epoch.change(shard_id, tickets=tuple(legs))
    return epoch.root() if block else None


@forgery("isn't the one at home")
def an_account_under_another_key_pays_for_a_later_transaction_of_a_call(epoch):
    shard_id = min(epoch.blocks)
    block = epoch.blocks[shard_id]
    for start, call in zip(block.serial_order.starts, block.legs.calls, strict=False):
        sender, *later = (each.sender for each in block.entries[start : start + call.size])
        for copy in call.borrowed:
            if copy.recipient in set(later) - {sender} and Account.decode(copy.account).nonce:
                account = Account.decode(copy.account)
                key = next(it for it in range(4) if it not in (shard_id, account.shard_key % 4))
                away = with_values(copy, account=account._replace(shard_key=key).encode())
                borrowed = tuple(away if each is copy else each for each in call.borrowed)
                forged = call._replace(borrowed=borrowed)
                legs = [forged if each is call else each for each in block.legs.tickets]
                epoch.change(shard_id, tickets=tuple(legs))
                return epoch.root()
    return None


# --- order and roots


@forgery("nonce too high")
def two_transactions_in_the_wrong_order(epoch):
    block = epoch.blocks.get(0)
    for index in range(block.in_shard_count if block else 0):
        entries, old = list(block.entries), block.entries[index]
        later = [place for place, each in enumerate(entries) if each.sender == old.sender][-1]
        if later > index:
            with_entry(epoch, 0, index, raw=entries[later].raw, frame_key=entries[later].frame_key)
            with_entry(epoch, 0, later, raw=old.raw, frame_key=old.frame_key)
            return epoch.root()
    return None


@forgery("wrong outline")
def another_order_for_clients(epoch):
    summary = epoch.honest.summaries[min(epoch.blocks)]
    return (
        epoch.root(outline=lambda outline: b"\3" + outline[1:])
        if summary.outline[:1] == b"\1"
        else None
    )


@forgery("transactions_root is")
def a_wrong_transactions_root(epoch):
    return epoch.with_fields(transactions_root=OTHER_HASH)


@forgery("receipts_root is")
def a_wrong_receipts_root(epoch):
    return epoch.with_fields(receipts_root=OTHER_HASH)


@forgery("shard \\d: state_root is")
def a_wrong_state_root_of_a_shard(epoch):
    return epoch.root(
        header=lambda header: replace(Header.decode(header), state_root=OTHER_HASH).encode()
    )


@forgery("wrong created")
def a_contract_that_was_never_created(epoch):
    return epoch.root(created=lambda created: (*created, Address(thief(1), 2)))


@forgery("doesn't start as the split left it")
def a_split_that_swaps_two_halves(epoch):
    *others, one, two = divide(epoch.honest.summaries)
    swapped = one._replace(header=two.header), two._replace(header=one.header)
    return epoch.with_fields(summaries=(*others, *swapped), shard_count=8)


@forgery("can't follow one with 4 shards")
def two_splits_in_one_block(epoch):
    return epoch.with_fields(summaries=divide(divide(epoch.honest.summaries)), shard_count=16)


@forgery("its garbage collection cursor moved backwards")
def a_sweep_without_a_split(epoch):
    return epoch.root(sweep=lambda _: bytes(20))


@forgery("its block has the wrong parent")
def a_shard_block_with_another_parent(epoch):
    return epoch.root(
        header=lambda header: replace(Header.decode(header), parent_hash=OTHER_HASH).encode()
    )


@forgery("isn't carried over")
def logs_of_a_shard_that_took_no_part(epoch):
    summaries = tuple(
        each if each.shard_id in epoch.blocks else each._replace(log_count=1)
        for each in epoch.honest.summaries
    )
    return None if summaries == epoch.honest.summaries else epoch.with_fields(summaries=summaries)


# --- the header and the rules


@forgery("base_fee is")
def a_chosen_base_fee(epoch):
    return epoch.with_fields(base_fee=7)


@forgery("prevrandao is")
def a_chosen_seed(epoch):
    return epoch.with_fields(prevrandao=OTHER_HASH)


@forgery("timestamp")
def a_block_that_is_older_than_its_parent(epoch):
    return epoch.with_fields(timestamp=0) if epoch.parent.header.timestamp else None


@forgery("rules aren't those")
def rules_that_nobody_recorded(epoch):
    return _with_rules(epoch, epoch.honest.rules._replace(code_size_limit=50_000))


@forgery(f"the revision of the rules falls from {LATEST_REVISION} to 0")
def a_return_to_older_rules(epoch):
    rules = epoch.honest.rules._replace(since=epoch.honest.number, revision=0)
    return _with_rules(epoch, rules) if epoch.parent.rules else None


def _with_rules(epoch, rules):
    epoch.honest = replace(epoch.honest, rules=rules)
    for shard_id in epoch.blocks:
        epoch.change(shard_id, rules=rules)
    return epoch.root()


@forgery("recorded too late")
def a_change_of_rules_for_the_past(epoch):
    return epoch.with_fields(upcoming=(RuleChange(epoch.honest.number, fork="osaka"),))


@forgery("rules that no chain can have")
def a_change_to_impossible_rules(epoch):
    return epoch.with_fields(upcoming=(RuleChange(epoch.honest.number + 5, code_size_limit=1),))


@forgery("a chain without members records an approval")
def an_approval_without_members(epoch):
    return epoch.with_fields(upcoming=(RuleChange(epoch.honest.number + 5, approval=b"\1"),))


@forgery("owner hasn't appointed")
def an_appointment_by_the_producer_itself(epoch):
    parent, heir = epoch.parent, address_of("heir")
    text = appointment_text(epoch.genesis, parent.number, parent.hash, heir)
    signature = sign_hash(hash_message(text.encode()), key_of("A"))
    return _with_rules(epoch, epoch.honest.rules.appointed(parent.number + 1, heir, signature))
