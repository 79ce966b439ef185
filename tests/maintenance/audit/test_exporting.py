"""An export has what the node that reads it needs."""

import json

import pytest

from cluster.commands.export_genesis import export_text
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.permissions.roles import MINTER, REFILL_SLOT, ROLE_CONTRACTS
from quarkparsec.development.chain import DevChain
from quarkparsec.errors import PrunedHistory
from quarkparsec.maintenance.audit.exporting import Export
from quarkparsec.primitives.progress import untracked
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.topology import SlavePlace
from quarkparsec.state.history_contract import HISTORY_CODE
from quarkparsec.state.tables import OLDEST_KEY, encode_epoch
from quarkparsec.wire.development import Mine
from tests.chain.genesis_text import fields, text
from tests.development.disks import Disks

BEACON_ROOTS = "0x000f3df6d732807ef1319fb7b8bb8522d0beac02"
HISTORY = "0x0000f90827f1c53a10cb7a02335b175320002935"
WITHDRAWALS = "0x00000961ef480eb55e80d19ad83579a64c007002"
CONSOLIDATIONS = "0x0000bbddc7ce488642fb579f8b00f3a590007251"


def chain_with(**changes):
    """A chain with three blocks, and the fields of its genesis file."""
    changes = {"development": True, "archive": True, "well_known": {}, "alloc": {}} | changes
    genesis, disks = parse_genesis(text(**changes)), Disks()
    open_root_chain(disks.root, genesis, (SlavePlace("slave-0", "127.0.0.1", 1),))
    chain = DevChain(genesis, disks, disks)
    chain.apply(0, Mine(3, 1))
    return chain, fields(**changes)


def export_of(chain, template, number=None, *, for_geth):
    """The file and the notes."""
    shards = dict(enumerate(chain.databases.stores))
    export = Export(chain.genesis, chain.databases.chain, shards, number, for_geth=for_geth)
    parts = export_text(export.fields(template), export.accounts(untracked))
    return json.loads(b"".join(parts)), "\n".join(export.notes())


def exported(*, for_geth=True, **changes):
    return export_of(*chain_with(**changes), for_geth=for_geth)


def accounts_that_splits_part():
    """Contracts at home and abroad, a spread one, and users under their home keys and under others."""
    contract = {"nonce": 1, "code": "0x00", "storage": {"01": "02", "03": "04", "05": "06"}}
    alloc = {"0x" + "5b" * 20: contract | {"spread": True}}
    for home in range(8):
        alloc[f"0xa0{home:038x}"] = contract | {"shard_key": hex(3 * home)}
        alloc[f"0xb0{home:038x}"] = {"balance": 7}
        for away in (1, 3, 5):
            alloc[f"0xc{away}{home:038x}{home + away:08x}"] = {"balance": 9}
    well_known = {f"0xd0{home:038x}": contract | {"name": f"at {home}"} for home in range(8)}
    return {"alloc": alloc, "well_known": well_known, "spread_contracts": True}


@pytest.mark.parametrize("for_geth", [True, False])
def test_the_export_of_a_block_stays_the_same_through_later_splits(for_geth):
    chain, template = chain_with(shard_count=2, **accounts_that_splits_part())
    before = {}
    for count in (4, 8):
        before[chain.head.number] = export_of(chain, template, for_geth=for_geth)
        chain.split(count)
        assert {at: export_of(chain, template, at, for_geth=for_geth) for at in before} == before
    allocs = [
        export_of(chain, template, number, for_geth=for_geth)[0]["alloc"]
        for number in range(chain.head.number + 1)
    ]
    assert {len(alloc) for alloc in allocs} == {len(allocs[0])}


def test_the_oldest_kept_state_is_exported_and_the_one_before_is_refused():
    chain, template = chain_with(shard_count=2)
    chain.split(4)
    chain.databases.stores[3].write({OLDEST_KEY: encode_epoch(2)}, sync=False)
    assert export_of(chain, template, 2, for_geth=False)[0]["start_block"] == 2
    with pytest.raises(PrunedHistory, match="only those from block 2 on"):
        export_of(chain, template, 1, for_geth=False)


@pytest.mark.parametrize("fork", ["prague", "osaka"])
def test_a_file_for_besu_names_a_consensus_and_the_request_contracts(fork):
    config = exported(fork=fork)[0]["config"]
    assert config["ethash"] == {}
    assert config["depositContractAddress"] == "0x00000000219ab540356cbb839cbe05303d7705fa"
    assert config["withdrawalRequestContractAddress"] == WITHDRAWALS
    assert config["consolidationRequestContractAddress"] == CONSOLIDATIONS


@pytest.mark.parametrize(
    ("fork", "sizes"),
    [
        ("cancun", {BEACON_ROOTS: 97}),
        ("prague", {BEACON_ROOTS: 97, HISTORY: 83, WITHDRAWALS: 504, CONSOLIDATIONS: 414}),
    ],
)
def test_a_file_for_geth_has_the_system_contracts_of_its_fork(fork, sizes):
    alloc = exported(fork=fork)[0]["alloc"]
    assert {at: len(each["code"]) // 2 - 1 for at, each in alloc.items()} == sizes


def test_ether_and_code_at_the_addresses_of_system_contracts_stay():
    own = {"balance": "0x0", "code": "0x00"}
    file, notes = exported(alloc={HISTORY: {"balance": 5}, WITHDRAWALS: own})
    history = {"balance": "0x5", "nonce": "0x1", "code": f"0x{HISTORY_CODE.hex()}"}
    assert (file["alloc"][HISTORY], file["alloc"][WITHDRAWALS]) == (history, own)
    assert "EIP-2935, EIP-4788, EIP-7251 were added" in notes
    assert "the history contract has no hashes yet" in notes


def test_a_file_in_our_format_goes_on_from_its_block_and_needs_no_system_contracts():
    file, notes = exported(for_geth=False)
    assert (file["start_block"], file["alloc"], notes) == (3, {}, "")


def test_a_file_keeps_the_fee_rules_and_the_deny_list_or_names_their_loss():
    rules = {"base_fee_doubling_s": 72, "min_base_fee": "0x7", "denied_senders": [HISTORY]}
    own, _ = exported(for_geth=False, **rules)
    assert {name: own[name] for name in rules} == rules
    notes = exported(**rules)[1]
    assert "no deny-list" in notes
    assert "no lowest base fee" in notes
    assert "can't pay the base fee to the coinbase" in exported(collect_base_fee=True)[1]
    foreign, _ = exported(fixed_base_fee="0x9")
    assert (foreign["config"]["fixedBaseFee"], foreign["baseFeePerGas"]) == (True, "0x9")


@pytest.mark.parametrize("for_geth", [True, False])
def test_a_note_says_that_a_mint_runs_code_in_another_node(for_geth):
    alloc = {MINTER.hex(): {"code": ROLE_CONTRACTS[MINTER].hex()}}
    assert ("a mint" in exported(for_geth=for_geth, alloc=alloc)[1]) == for_geth


def test_a_new_chain_counts_the_refills_of_its_reserve_anew():
    minter = {
        "code": ROLE_CONTRACTS[MINTER].hex(),
        "storage": {REFILL_SLOT.hex(): "03", "07": "02"},
    }
    (account,) = exported(for_geth=False, alloc={MINTER.hex(): minter})[0]["alloc"].values()
    assert [int(slot, 16) for slot in account["storage"]] == [7]
