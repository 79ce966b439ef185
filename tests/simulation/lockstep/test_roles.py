"""Roles decide who may send and create, in every lane and on every shard, and a follower agrees."""

from collections import Counter

import pytest
from msgspec.structs import replace

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.genesis.accounts import sum_up
from quarkparsec.chain.permissions import Permissions
from quarkparsec.chain.permissions.roles import MINTER, RESERVE, ListRole, first_entry, role_place
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.transaction import check_permitted
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected
from quarkparsec.limits import SUPPLY_MAX
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root import rule_changes
from quarkparsec.runners.evm import outermost
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.spreading import DEPLOYER_LIST, SENDER_LIST
from quarkparsec.types import home_key
from quarkparsec.wire.lanes import LaneMessages
from tests.runners.assembler import assemble
from tests.simulation.contracts import words
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.scenes import ENTRANCE, Clients, genesis_with, user
from tests.simulation.scenery import ledger_of, relay_of

ADMIN, CUSTOMER, OTHER = user(0), user(1), user(2)
FACTORY = b"\xfa" * 16 + (3).to_bytes(4, "big")
SETTERS = {
    ListRole.NONE: "setNone",
    ListRole.ENABLED: "setEnabled",
    ListRole.ADMIN: "setAdmin",
    ListRole.MANAGER: "setManager",
}


def calldata(signature, *arguments):
    return keccak(signature.encode())[:4] + words(*arguments)


class Chain:
    """A producer whose every block is followed at once."""

    def __init__(
        self,
        shard_count=4,
        contracts=(SENDER_LIST, DEPLOYER_LIST, MINTER),
        wei=0,
        enabled=(),
        **fields,
    ):
        first = genesis_with(shard_count)
        roles = dict.fromkeys(enabled, ListRole.ENABLED) | {ADMIN.recipient: ListRole.ADMIN}
        more = {each: first_entry(each, roles) for each in contracts}
        more[FACTORY] = GenesisEntry(
            3, 1, wei, assemble("0 0 0 CREATE ISZERO 0 MSTORE 0 MLOAD 0 0 LOG1"), {}
        )
        fields = {"permissions": Permissions(sender_roles=True, deployer_roles=True)} | fields
        genesis = replace(first, alloc=sum_up({**first.alloc.entries, **more}), **fields)
        disks = new_disks(genesis)
        self.producer, self.follower = (
            Cluster(genesis, disks),
            Cluster(genesis, disks, follows=True),
        )
        self.clients = Clients()

    def run(self, *candidates):
        """The receipt of each transaction; None if no block has it, and its nonce is free again."""
        producer, before = self.producer, self.producer.chain.head_number()
        producer.send(candidates)
        numbers = range(before + 1, producer.chain.head_number() + 1)
        self.follow()
        receipts = {
            entry.raw: receipt for each in numbers for entry, receipt in producer.results(each)
        }
        for each in candidates:
            if each.transaction.raw not in receipts:
                self.clients._nonces[each.transaction.sender, None] -= 1
        return [receipts.get(each.transaction.raw) for each in candidates]

    def follow(self):
        numbers = range(
            self.follower.chain.head_number() + 1, self.producer.chain.head_number() + 1
        )
        assert not numbers or self.follower.follow(list(map(self.producer.block, numbers))) is None

    def setting(self, role, account, by=ADMIN, contract=SENDER_LIST):
        return self.clients.call(by, contract, calldata(f"{SETTERS[role]}(address)", account))

    def set(self, *arguments, **options):
        return self.run(self.setting(*arguments, **options))[0]

    def record(self, **values):
        """Let the producer record a change of rules."""
        producer, number = self.producer, self.producer.chain.head_number()
        master, change = producer.machines["master"], RuleChange(0, **values)
        master.check_change(change)
        producer._later("master", lambda: master.change_rules(producer.now_ms, change))
        producer.run(lambda: producer.chain.head_number() > number and producer._is_at_rest())

    def minting(self, by, amount, to=OTHER.recipient):
        return self.clients.call(
            by, MINTER, calldata("mintNativeCoin(address,uint256)", to, amount)
        )

    def mints(self, *arguments):
        return bool(self.run(self.minting(*arguments))[0].status)

    def refutation(self):
        """Why the follower refuses the blocks that it lacks."""
        numbers = range(1, self.producer.chain.head_number() + 1)
        return str(self.follower.follow(list(map(self.producer.block, numbers))))

    def may_send(self, wallet):
        return self.run(self.clients.pay(wallet, ADMIN.recipient))[0] is not None

    def balance(self, account):
        shard_id = home_key(account) % len(self.producer.shards)
        return self.producer.machines[shard_id].shard_state.account(account).balance


KINDS = {
    "a payment in its shard": lambda it: it.pay(CUSTOMER, user(1, 1).recipient),
    "a payment to another shard": lambda it: it.pay(CUSTOMER, OTHER.recipient),
    "a call in its shard": lambda it: it.call(CUSTOMER, ledger_of(1), words(0)),
    "a call in another shard": lambda it: it.call(CUSTOMER, ledger_of(2), words(0)),
}


@pytest.mark.parametrize("kind", KINDS)
def test_an_account_sends_only_while_it_has_a_role(kind):
    chain = Chain()
    for role in (ListRole.NONE, ListRole.ENABLED, ListRole.NONE, ListRole.MANAGER):
        assert chain.set(role, CUSTOMER.recipient).status
        (receipt,) = chain.run(KINDS[kind](chain.clients))
        assert (receipt is not None) == (role is not ListRole.NONE)


@pytest.mark.parametrize("kind", KINDS)
def test_no_transaction_comes_after_the_one_that_takes_its_senders_role(kind):
    chain = Chain()
    chain.set(ListRole.ENABLED, CUSTOMER.recipient)
    ban = chain.setting(ListRole.NONE, CUSTOMER.recipient)
    chain.run(ban, KINDS[kind](chain.clients))
    numbers = range(1, chain.producer.chain.head_number() + 1)
    assert [entry for each in numbers for entry, _ in chain.producer.results(each)][
        -1
    ].raw == ban.transaction.raw


def test_a_sender_is_checked_without_another_shard_also_after_splits():
    chain, wallets = Chain(1), [user(shard_id, 1) for shard_id in range(4)]
    chain.run(*(chain.setting(ListRole.ENABLED, each.recipient) for each in wallets))
    for _ in range(2):
        chain.producer.split()
    chain.follow()
    for wallet in wallets:
        before = len(chain.producer.sent)
        assert all(chain.run(chain.clients.pay(wallet, wallet.recipient)))
        assert not any(isinstance(each, LaneMessages) for each in chain.producer.sent[before:])
        assert home_key(role_place(SENDER_LIST, wallet.recipient)[0]) % 256 == wallet.recipient[-1]
    assert not chain.may_send(OTHER)


@pytest.mark.parametrize("own", [ListRole.ENABLED, ListRole.MANAGER, ListRole.ADMIN])
def test_a_role_allows_the_changes_that_subnet_evm_allows(own):
    chain, plain = Chain(1), (ListRole.NONE, ListRole.ENABLED)
    chain.set(own, CUSTOMER.recipient)
    for old in ListRole:
        for new in ListRole:
            chain.set(old, OTHER.recipient)
            receipt = chain.set(new, OTHER.recipient, by=CUSTOMER)
            is_allowed = own is ListRole.ADMIN or (
                own is ListRole.MANAGER and old in plain and new in plain
            )
            assert bool(receipt.status) == is_allowed, (old, new)
            event = keccak(b"RoleSet(uint256,address,address,uint256)")
            topics = event, words(new), words(OTHER.recipient), words(CUSTOMER.recipient)
            assert [tuple(it) for it in receipt.logs] == [
                (SENDER_LIST, topics, words(old))
            ] * is_allowed


def test_the_last_admin_cannot_be_removed():
    chain = Chain()
    assert not chain.set(ListRole.MANAGER, ADMIN.recipient).status
    assert chain.set(ListRole.ADMIN, CUSTOMER.recipient).status
    assert chain.set(ListRole.NONE, ADMIN.recipient).status
    assert not chain.set(ListRole.NONE, CUSTOMER.recipient, by=CUSTOMER).status


@pytest.mark.parametrize(
    "holder", [None, CUSTOMER.recipient, FACTORY], ids=["nobody", "sender", "factory"]
)
def test_a_contract_is_created_if_its_sender_or_its_factory_has_a_role(holder):
    chain = Chain()
    chain.set(ListRole.ENABLED, CUSTOMER.recipient)
    chain.set(ListRole.ENABLED, holder or OTHER.recipient, contract=DEPLOYER_LIST)
    (direct,) = chain.run(chain.clients.call(CUSTOMER, None, b"\0"))
    assert (direct is not None) == (holder == CUSTOMER.recipient)
    (called,) = chain.run(chain.clients.call(CUSTOMER, FACTORY, b"\1"))
    assert [each.topics for each in called.logs] == [(words(0),)] * (holder is not None)


@pytest.mark.parametrize("role", [ListRole.NONE, ListRole.ENABLED])
def test_a_sponsor_cannot_spend_for_an_account_without_a_role(role):
    chain, drain = Chain(), create_address(ADMIN.recipient, 0)
    code = assemble("0 0 0 0 7 CALLER GAS CALL")
    deploy = assemble(f"{int.from_bytes(code)} 0 MSTORE {len(code)} {32 - len(code)} RETURN")
    assert chain.run(chain.clients.call(ADMIN, None, deploy))[0].status
    chain.set(role, CUSTOMER.recipient)
    before, permission = chain.balance(CUSTOMER.recipient), CUSTOMER.authorize(drain, 0)
    chain.run(chain.clients.call(ADMIN, CUSTOMER.recipient, b"\1", authorizations=(permission,)))
    assert before - chain.balance(CUSTOMER.recipient) == 7 * role
    chain.set(ListRole.NONE, CUSTOMER.recipient)
    chain.run(chain.clients.call(ADMIN, CUSTOMER.recipient, b"\1"))
    assert before - chain.balance(CUSTOMER.recipient) == 7 * role


def test_the_minter_pays_from_its_reserve_for_those_with_a_role():
    chain = Chain(permissions=Permissions())
    before = chain.balance(OTHER.recipient)

    def mints(by, amount):
        call = calldata("mintNativeCoin(address,uint256)", OTHER.recipient, amount)
        return chain.run(chain.clients.call(by, MINTER, call))[0].status

    assert not mints(CUSTOMER, 5)
    chain.set(ListRole.ENABLED, CUSTOMER.recipient, contract=MINTER)
    assert mints(CUSTOMER, 5)
    assert not mints(ADMIN, RESERVE)
    assert (chain.balance(OTHER.recipient), chain.balance(MINTER)) == (before + 5, RESERVE - 5)


@pytest.mark.parametrize("contract_calls", ["any_key", "same_key"])
def test_a_mint_runs_no_code_in_any_shard_also_after_a_split(contract_calls):
    chain = Chain(2, contract_calls=contract_calls)
    code = assemble("0 0 REVERT")
    deploy = assemble(f"{int.from_bytes(code)} 0 MSTORE {len(code)} {32 - len(code)} RETURN")
    assert all(
        it.status for it in chain.run(*(chain.clients.call(ADMIN, None, deploy) for _ in range(4)))
    )
    refusing = [create_address(ADMIN.recipient, nonce) for nonce in range(4)]
    assert any(home_key(each) % 2 for each in refusing), "one lives away from its home"
    calls = [
        calldata("mintNativeCoin(address,uint256)", it, 5)
        for it in (*refusing, FACTORY, SENDER_LIST)
    ]
    for is_split in (False, True):
        if is_split:
            chain.producer.split()
        receipts = chain.run(*(chain.clients.call(ADMIN, MINTER, each) for each in calls))
        assert [(each.status, len(each.logs)) for each in receipts] == [(1, 1)] * 6
    state = chain.producer.machines[0].shard_state
    assert [state.account(each).balance for each in refusing] == [10] * 4
    assert list(map(chain.balance, (FACTORY, SENDER_LIST, MINTER))) == [10, 10, RESERVE - 60]


def test_an_admin_of_the_rules_creates_a_missing_list_with_its_first_call():
    admins = frozenset({ADMIN.recipient})
    chain = Chain(contracts=(), permissions=Permissions(sender_roles=True, role_admins=admins))
    assert not chain.may_send(CUSTOMER)
    assert chain.set(ListRole.ADMIN, CUSTOMER.recipient).logs
    assert chain.set(ListRole.NONE, ADMIN.recipient, by=CUSTOMER).status
    assert chain.set(ListRole.NONE, CUSTOMER.recipient).status, "the rules make it an admin again"
    assert not chain.may_send(CUSTOMER)


def test_the_lists_work_where_contracts_only_call_those_of_their_own_key():
    chain = Chain(contract_calls="same_key")
    assert chain.set(ListRole.ENABLED, CUSTOMER.recipient).status
    assert chain.may_send(CUSTOMER)


def only(*wallets):
    return frozenset(each.recipient for each in wallets)


@pytest.mark.parametrize("sender_roles", [False, True])
def test_the_lists_and_the_admins_of_the_rules_need_no_role_but_the_deny_list_bars_anybody(
    sender_roles,
):
    rules = Permissions(senders=only(CUSTOMER), role_admins=only(OTHER), sender_roles=sender_roles)
    chain, wallets = Chain(1, permissions=rules), (OTHER, CUSTOMER, ADMIN)
    assert list(map(chain.may_send, wallets)) == [True, True, sender_roles]
    chain.record(senders=only(CUSTOMER, user(3)), denied_senders=only(*wallets))
    assert not any(map(chain.may_send, wallets))


def test_a_running_chain_gets_roles_in_three_steps_and_can_switch_them_off():
    chain = Chain(1, contracts=(), permissions=Permissions())

    def contracts():
        state = chain.producer.machines[0].shard_state
        return [it for it in (SENDER_LIST, DEPLOYER_LIST, MINTER) if state.account(it)]

    def may_deploy():
        return all(chain.run(chain.clients.call(CUSTOMER, None, b"\0")))

    chain.record(role_admins=only(ADMIN))
    assert (chain.may_send(OTHER), contracts()) == (True, [])
    chain.set(ListRole.ENABLED, CUSTOMER.recipient)
    assert (chain.may_send(OTHER), contracts()) == (True, [SENDER_LIST])
    chain.record(sender_roles=True, deployer_roles=True)
    chain.record(role_admins=only())
    assert list(map(chain.may_send, (ADMIN, CUSTOMER, OTHER))) == [True, True, False]
    assert not may_deploy()
    chain.record(sender_roles=False, deployer_roles=False)
    assert (chain.may_send(OTHER), may_deploy()) == (True, True)


def test_a_minter_that_comes_later_has_only_what_it_is_paid_until_a_refill():
    chain = Chain(2, contracts=(), permissions=Permissions(role_admins=only(ADMIN)))
    assert not chain.mints(ADMIN, 1)
    assert chain.run(chain.clients.call(OTHER, MINTER, b"", value=7))[0].status
    ((log,),) = (each.logs for each in chain.run(chain.minting(ADMIN, 7)))
    event = keccak(b"NativeCoinMinted(address,address,uint256)")
    assert tuple(log) == (
        MINTER,
        (event, words(ADMIN.recipient), words(OTHER.recipient)),
        words(7),
    )
    assert not chain.mints(ADMIN, 1)
    chain.record(reserve_refills=1)
    assert chain.mints(ADMIN, RESERVE)


@pytest.mark.parametrize("contract_calls", ["any_key", "same_key"])
@pytest.mark.parametrize("heir", [CUSTOMER, user(3)], ids=["in the minter's shard", "in another"])
def test_each_refill_restores_the_reserve_once_and_the_supply_adds_up(heir, contract_calls):
    chain, thief = Chain(permissions=Permissions(), contract_calls=contract_calls), ADMIN
    assert chain.mints(thief, RESERVE - 1, thief.recipient)
    chain.record(role_admins=only(heir), reserve_refills=1)
    assert not chain.mints(thief, 5), "an admin of the contract alone refills nothing"
    chain.record(denied_senders=only(thief))
    assert not chain.may_send(thief)
    assert chain.set(ListRole.NONE, thief.recipient, by=heir, contract=MINTER).status
    assert chain.balance(MINTER) == 1
    chain.run(*(chain.minting(heir, 5, user(each, 1).recipient) for each in (2, 0, 1)))
    assert chain.balance(MINTER) == RESERVE - 15
    for number, reserve in ((0, RESERVE - 15), (1, RESERVE - 15), (2, RESERVE)):
        chain.record(reserve_refills=number)
        assert not chain.mints(heir, RESERVE + 1)
        assert chain.balance(MINTER) == reserve
    head, shards = chain.follower.chain.head(), map(chain.follower.machines.get, range(4))
    assert sum(it.shard_state.own_supply() for it in shards) + head.fees_pending == head.supply
    blocks = map(chain.follower.chain.require, range(head.number + 1))
    assert [it.minted for each in blocks for it in each.summaries if it.minted] == [
        RESERVE - 1,
        15,
    ]


@pytest.mark.parametrize(("refills", "reason"), [(0, "money was minted"), (1, "state")])
def test_a_follower_refuses_a_refill_that_the_rules_do_not_allow(refills, reason, monkeypatch):
    chain = Chain(1, permissions=Permissions())
    chain.record(role_admins=only(ADMIN), reserve_refills=refills)
    assert chain.mints(ADMIN, 5)
    with monkeypatch.context() as patch:
        patch.setattr(outermost, "refill_reserve", lambda journal, *_: journal.mint(MINTER, 5))
        chain.producer.send([chain.minting(ADMIN, 1)])
    assert reason in chain.refutation()


def test_a_refill_with_the_highest_number_leaves_a_higher_one():
    chain = Chain(1, permissions=Permissions(role_admins=only(ADMIN)))
    assert chain.mints(ADMIN, RESERVE)
    for _ in range(3):
        assert not chain.mints(ADMIN, 1)
        highest = 2**64 + chain.follower.chain.head().number
        with pytest.raises(Rejected, match=f"must be at most {highest} "):
            chain.record(reserve_refills=highest + 1)
        chain.record(reserve_refills=highest)
        assert chain.mints(ADMIN, RESERVE)


def test_no_refill_is_allowed_that_could_overflow_a_balance(monkeypatch):
    chain = Chain(1, wei=SUPPLY_MAX - 3 * RESERVE)
    chain.record(reserve_refills=1)
    chain.follow()
    with pytest.raises(Rejected, match="must be at most 1 "):
        chain.record(reserve_refills=2)
    monkeypatch.setattr(rule_changes, "find_refills_error", lambda *_: "")
    chain.record(reserve_refills=2)
    assert "must be at most 1 " in chain.refutation()


def test_only_the_allow_list_lets_an_account_send_under_another_key_than_its_home_key():
    home, roles = home_key(CUSTOMER.recipient), Permissions(sender_roles=True)
    at_home, away = (
        Clients().call(CUSTOMER, FACTORY, key=it).transaction for it in (home, home ^ 1)
    )
    check_permitted(at_home, roles)
    check_permitted(away, roles._replace(senders=only(CUSTOMER)))
    with pytest.raises(Rejected, match="another key than its home key"):
        check_permitted(away, roles)


def test_a_listed_deployer_needs_no_role():
    chain = Chain(1, permissions=Permissions(deployers=only(CUSTOMER), deployer_roles=True))
    receipts = chain.run(*(chain.clients.call(it, None, b"\0") for it in (CUSTOMER, OTHER)))
    assert list(map(bool, receipts)) == [True, False]


@pytest.mark.parametrize("by_roles", [False, True], ids=["lists", "roles"])
@pytest.mark.parametrize("deployer", ["bundler", "entry point", "factory"])
def test_of_a_bundle_of_erc_4337_only_the_bundler_and_the_factory_are_checked(deployer, by_roles):
    """Contracts that pass calls on stand for the entry point and the wallet. Neither may send."""
    account = {"bundler": CUSTOMER.recipient, "entry point": ENTRANCE, "factory": FACTORY}[
        deployer
    ]
    if by_roles:
        chain = Chain()
        chain.set(ListRole.ENABLED, CUSTOMER.recipient)
        chain.set(ListRole.ENABLED, account, contract=DEPLOYER_LIST)
    else:
        chain = Chain(
            permissions=Permissions(senders=only(CUSTOMER), deployers=frozenset({account}))
        )
    payment, before = words(relay_of(2), ADMIN.recipient), chain.balance(ADMIN.recipient)
    receipts = chain.run(
        *(chain.clients.call(it, ENTRANCE, payment, 7) for it in (CUSTOMER, OTHER))
    )
    assert list(map(bool, receipts)) == [True, False]
    assert chain.balance(ADMIN.recipient) == before + 7
    (receipt,) = chain.run(chain.clients.call(CUSTOMER, ENTRANCE, words(FACTORY)))
    has_created = (FACTORY, (words(0),), b"") in map(tuple, receipt.logs)
    assert has_created == (deployer != "entry point")


def work_with_roles(count, monkeypatch):
    """What it takes to give one more account a role, to check it, and to take the role away."""
    # With the same last byte, all are in one of the list's 256 parts.
    others = [keccak(words(it))[:19] + CUSTOMER.recipient[-1:] for it in range(count)]
    assert len({role_place(SENDER_LIST, it)[0] for it in (*others, CUSTOMER.recipient)}) == 1
    chain, work = Chain(2, (SENDER_LIST,), enabled=others), Counter()
    get, scan, write = MemoryStore.get, MemoryStore.scan, MemoryStore.write

    def noted(value):
        work.update(rows=1, bytes=len(value or b""))
        return value

    def write_noted(store, batch, *, sync):
        write(store, {key: noted(value) for key, value in batch.items()}, sync=sync)

    with monkeypatch.context() as patch:
        patch.setattr(MemoryStore, "get", lambda *it: noted(get(*it)))
        patch.setattr(
            MemoryStore, "scan", lambda *it: ((key, noted(row)) for key, row in scan(*it))
        )
        patch.setattr(MemoryStore, "write", write_noted)
        for role in (ListRole.ENABLED, ListRole.NONE):
            assert chain.set(role, CUSTOMER.recipient).status
            assert chain.may_send(CUSTOMER) == bool(role)
    return work


@pytest.mark.slow
def test_a_role_takes_hardly_more_work_in_a_part_as_full_as_with_two_million_accounts(monkeypatch):
    few, many = (work_with_roles(it // 256, monkeypatch) for it in (20_000, 2_000_000))
    # Only the path through the part's trie gets longer.
    assert many["rows"] < 1.1 * few["rows"]
    assert many["bytes"] < 1.25 * few["bytes"]
