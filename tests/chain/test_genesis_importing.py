"""Genesis files as people have them: of other nodes, and from other editors."""

import gzip
import json

import pytest

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.genesis.importing import import_genesis
from quarkparsec.chain.permissions.roles import MINTER, ListRole, first_entry, role_slot, roles_in
from quarkparsec.errors import InvalidInput
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.spreading import SENDER_LIST
from tests.chain.genesis_text import (
    ANSWERS,
    BESU,
    CONTRACT,
    OPERATOR,
    USER,
    WELL_KNOWN,
    fields,
    text,
)

ETHER = 10**18
ACCOUNTS = {
    OPERATOR: (0, 1_000 * ETHER, b"", {}),
    USER: (2, ETHER, b"", {}),
    ANSWERS: (0, 0, bytes.fromhex("5f545f5260205ff3"), {bytes(32): 42}),
}
GETH = {
    "config": {
        "chainId": 1337,
        "londonBlock": 0,
        "cancunTime": 0,
        "pragueTime": 0,
        "osakaTime": None,
        "clique": {},
    },
    "gasLimit": "30000000",
    "extradata": "0x01",
    "alloc": {
        OPERATOR[2:].upper(): {"balance": "1000000000000000000000"},
        USER: {"Balance": "0x00de0b6b3a7640000", "nonce": "0x2"},
        ANSWERS: {
            "balance": "0",
            "code": "0x5f545f5260205ff3",
            "storage": {"0x00": "0x2a", "0x01": "0x00"},
        },
        CONTRACT: {"balance": "0x0"},
    },
}
ANVIL = {
    "block": {
        "number": "0x5",
        "beneficiary": USER,
        "timestamp": "0x64",
        "gas_limit": 30_000_000,
        "basefee": 7,
    },
    "accounts": {
        OPERATOR: {"nonce": 0, "balance": "0x3635c9adc5dea00000", "code": "0x", "storage": {}},
        USER: {"nonce": 2, "balance": "0xde0b6b3a7640000", "code": "0x", "storage": {}},
        ANSWERS: {
            "nonce": 0,
            "balance": "0x0",
            "code": "0x5f545f5260205ff3",
            "storage": {"0x0": "0x2a"},
        },
    },
    "transactions": [{}],
}


def imported(file, **files):
    saved = file if isinstance(file, bytes) else json.dumps(file).encode()
    result = import_genesis(saved, fields(), None, files.get)
    return parse_genesis(result.text), "\n".join(result.report)


def accounts(genesis):
    return {f"0x{name.hex()}": tuple(entry[1:5]) for name, entry in genesis.alloc.entries.items()}


def test_a_file_of_geth():
    genesis, said = imported(GETH)
    assert accounts(genesis) == ACCOUNTS
    assert (genesis.chain_id, genesis.fork, genesis.gas_limit) == (1337, "prague", 30_000_000)
    assert (genesis.base_fee, genesis.extra_data) == (10**9, b"\1")
    assert "doesn't apply  clique" in said


@pytest.mark.parametrize("file", [BESU, {"genesis": BESU, "blockchain": {"nodes": {}}}])
def test_a_file_of_besu(file):
    genesis, said = imported(file)
    assert accounts(genesis) == ACCOUNTS
    assert (genesis.chain_id, genesis.fork, genesis.base_fee) == (3_151_908, "cancun", 0)
    assert (genesis.gas_limit, genesis.permissions.code_size_limit) == (100_000_000, 98_304)
    assert "privatekey of accounts; qbft; difficulty; extraData" in said
    assert "the gas limit is lowered from 9,007,199,254,740,991 to 100,000,000" in said
    assert b"ac09" not in import_genesis(json.dumps(file).encode(), fields()).text


@pytest.mark.parametrize(
    "pack",
    [
        bytes,
        gzip.compress,
        lambda dump: b'"0x%b"\n' % gzip.compress(dump).hex().encode(),
        lambda dump: {"jsonrpc": "2.0", "id": 1, "result": f"0x{gzip.compress(dump).hex()}"},
    ],
)
def test_a_dump_of_anvil(pack):
    genesis, said = imported(pack(json.dumps(ANVIL).encode()))
    assert accounts(genesis) == ACCOUNTS
    assert (genesis.chain_id, genesis.timestamp, genesis.base_fee) == (31_337, 100, 7)
    assert genesis.start_block == 5
    assert "doesn't apply  transactions" in said


def test_a_dump_of_this_node_has_its_number_and_time_beside_the_block():
    genesis, said = imported(ANVIL | {"block": None, "head": {"number": 502, "timestamp": 900}})
    assert (genesis.start_block, genesis.timestamp, "head" in said) == (502, 900, False)


def test_the_bare_allocations_of_forge():
    genesis, said = imported(ANVIL["accounts"])
    assert (accounts(genesis), genesis.chain_id) == (ACCOUNTS, 31_337)
    assert "Read a state dump of forge" in said


@pytest.mark.parametrize(
    ("config", "limit"),
    [
        ({"maxCodeSize": 35}, 35 * 1024),
        ({"maxCodeSizeConfig": [{"block": 0, "size": 32}, {"block": 9, "size": 64}]}, 65_536),
        ({"maxCodeSize": 35, "transitions": [{"contractSizeLimit": 64}, {"block": 5}]}, 65_536),
        ({"maxCodeSizeConfig": [{"block": 0, "size": 128}]}, 122_880),
        ({"transitions": {"qbft": [{"block": 5}]}}, 24_576),
    ],
)
def test_the_code_size_of_goquorum_is_in_kibibytes(config, limit):
    genesis, said = imported(GETH | {"config": config})
    assert (genesis.permissions.code_size_limit, "maxCodeSize" in said) == (limit, False)


@pytest.mark.parametrize(
    ("balances", "lowered", "reason"),
    [
        ([2**256 - 9, *[1] * 18], [2**254, *[1] * 18], "01 is lowered to 2^254 wei"),
        ([2**256 - 1] * 4, [2**253] * 4, "01 and of 3 more is lowered to 2^253 wei"),
        ([2**256 - 9, 8], [2**256 - 9, 8], ""),
    ],
)
def test_balances_that_add_up_to_more_than_a_word_are_lowered(balances, lowered, reason):
    alloc = {f"{n:040x}": {"balance": hex(wei)} for n, wei in enumerate(balances, 1)}
    genesis, said = imported(GETH | {"alloc": alloc})
    assert [each.balance for each in genesis.alloc.entries.values()] == lowered
    assert (reason in said, "lowered" in said) == (True, bool(reason))


def test_the_report_names_system_contracts_that_get_no_calls():
    alloc = {
        "000F3df6D732807Ef1319fB7B8bB8522d0Beac02": {"code": "0x33"},
        "00000961Ef480Eb55e80D19ad83579A64c007002": {"balance": 1},
        "0000BBdDc7CE488642fb579F8B00f3a590007251": {"code": "0x33"},
    }
    said = imported(GETH | {"alloc": alloc})[1]
    assert "contracts of EIP-4788, EIP-7251 keep their code, but get no system calls" in said


def test_the_report_names_a_fork_that_this_node_lacks():
    config = {"osakaTime": 0, "bpo1Time": 0, "amsterdamTime": 0, "verkleTime": None}
    genesis, said = imported(GETH | {"config": config})
    assert (genesis.fork, said.count("isn't applied")) == ("osaka", 1)
    assert "the fork amsterdam isn't applied" in said


def test_a_configuration_of_pyquarkchain():
    first = {f"{USER[2:]}00000001": {"QKC": 5, "QI": 9}, f"{OPERATOR[2:]}00000000": 1}
    contract = {"balances": {"QKC": 2}, "code": "0x00", "storage": {"0x01": "0x02"}}
    second = {f"{USER[2:]}00010000": {"QKC": 6}, f"{CONTRACT[2:]}00010000": contract}
    chains = [
        {"SHARD_SIZE": 2, "GENESIS": {"ALLOC": first, "GAS_LIMIT": 12_000_000}},
        {"SHARD_SIZE": 1, "GENESIS": {"ALLOC": second}},
    ]
    file = {"GENESIS_DIR": "data", "QUARKCHAIN": {"NETWORK_ID": 252, "CHAINS": chains}}
    listed = json.dumps([{"address": f"{ANSWERS[2:]}00000000", "key": "00"}]).encode()
    genesis, said = imported(file, **{"data/alloc/0.json": listed, "data/loadtest.json": listed})
    assert accounts(genesis) == {
        USER: (0, 11, b"", {}),
        OPERATOR: (0, 1, b"", {}),
        CONTRACT: (1, 2, b"\0", {(1).to_bytes(32): 2}),
        ANSWERS: (0, 4 * 10**24, b"", {}),
    }
    assert (genesis.chain_id, genesis.shard_count, genesis.gas_limit) == (252, 4, 12_000_000)
    assert "balances in QI" in said
    with pytest.raises(InvalidInput, match="GENESIS_DIR: data has neither"):
        imported(file)
    without = imported(file | {"GENESIS_DIR": "/dev/null"})[0]
    assert accounts(without).keys() == {USER, OPERATOR, CONTRACT}


@pytest.mark.parametrize(
    ("account", "well_known", "in_alloc"),
    [
        ({"balance": 3}, (1, 3, b"\x5b", {}), False),
        (
            {"code": "0x5b", "nonce": 4, "storage": {"0x0": "0x1"}},
            (4, 0, b"\x5b", {bytes(32): 1}),
            False,
        ),
        ({"code": "0x00"}, None, True),
    ],
)
def test_the_files_own_state_wins_at_a_well_known_address(account, well_known, in_alloc):
    system = {HISTORY_ADDRESS.hex(): {"code": "0x33", "nonce": 1}}
    genesis, _ = imported(GETH | {"alloc": {WELL_KNOWN: account, **system}})
    entry = genesis.well_known.get(bytes.fromhex(WELL_KNOWN[2:]))
    assert (entry and entry[1:5], list(accounts(genesis))) == (well_known, [WELL_KNOWN] * in_alloc)
    assert genesis.supply == account.get("balance", 0)


@pytest.mark.parametrize("file", [fields(), GETH, ANVIL], ids=["ours", "geth", "anvil"])
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
def test_encodings_line_ends_and_comments_change_nothing(file, encoding):
    saved = "/* ours\n*/" + json.dumps(file, indent=1).replace("\n", " // http://é\r\n")
    assert imported(saved.encode(encoding))[0].hash == imported(file)[0].hash


@pytest.mark.parametrize(
    "balance",
    ["1000000000000000000000", '"01000000000000000000000"', "1e21", '"0X03635C9ADC5DEA00000"'],
)
def test_our_own_format_takes_numbers_as_people_write_them(balance):
    clean = text(
        fork="osaka", alloc={CONTRACT: {"balance": hex(10**21), "storage": {"0x1": "0x2"}}}
    )
    alloc = {CONTRACT[2:]: {"balance": "?", "comment": "x", "storage": {"01": "2"}}, USER: {}}
    loose = text(fork="Osaka", chain_id="20803", comment="y", alloc=alloc).replace(
        b'"?"', balance.encode()
    )
    assert imported(loose)[0].hash == parse_genesis(loose).hash == parse_genesis(clean).hash


def test_too_high_a_gas_limit_in_our_own_format_is_lowered():
    genesis, said = imported(fields(gas_limit=10**9))
    assert (genesis.gas_limit, "is lowered" in said) == (10**8, True)


@pytest.mark.parametrize(
    ("file", "reason"),
    [
        (
            GETH | {"alloc": {USER: {"balance": "1.5"}}},
            f"alloc.{USER}.balance: expected a whole number",
        ),
        (GETH | {"alloc": {USER: {}, USER[2:]: {}}}, "appears twice"),
        (GETH | {"config": {"chainId": 2**60}}, "chain_id must be between"),
        (ANVIL | {"accounts": {USER: []}}, f"accounts.{USER}: expected an object"),
        ({USER: {}, "0x12": {}}, "0x12: expected an address"),
        ({"engine": {}, "params": {}, "accounts": {}}, "none of these formats"),
        ({"jsonrpc": "2.0", "id": 1, "error": {}}, "result: this field is missing"),
        (fields(config={}), "config: unknown field"),
        (text().replace(b'"0x64"', b"1e999999999"), "balance: expected a whole number"),
        (b'{"alloc": {\n"a": 1,}}', "line 2"),
        (b'{"comment": "NaN",\n\n"gasLimit": NaN}', "line 3"),
        (gzip.compress(text())[:-9], "compressed file is damaged"),
        (b'{"alloc":' * 10**5, "nested too deeply"),
    ],
    ids=lambda value: value[-30:] if isinstance(value, str) else "",
)
def test_an_error_names_its_cause(file, reason):
    with pytest.raises(InvalidInput, match=reason):
        imported(file)


def test_a_user_has_at_most_one_account_in_a_shard():
    home = {USER: {"balance": 1}}
    genesis = parse_genesis(text(alloc=home | {f"{USER}00000002": {"balance": 2}}))
    balances = [genesis.accounts(shard).get(bytes.fromhex(USER[2:])) for shard in range(4)]
    assert [each and each.balance for each in balances] == [None, 1, 2, None]
    with pytest.raises(InvalidInput, match="shard 1 can hold only one account"):
        parse_genesis(text(alloc=home | {f"{USER}00000005": {"balance": 2}}))


@pytest.mark.parametrize(
    ("file", "label", "reason"),
    [
        (ANVIL, "taken", "the timestamp 100"),
        (GETH, "chosen", "the timestamp 0"),
        (GETH, "chosen", "a gas limit of 30,000,000 for a transaction"),
        (GETH | {"config": {"osakaTime": 0}}, "chosen", "16,777,216 for a transaction"),
        (GETH | {"gasLimit": None}, "chosen", "a gas limit of 30,000,000 for each shard"),
        (GETH | {"gasLimit": "0x1388"}, "changed", "raised from 5,000"),
    ],
)
def test_the_report_says_where_a_value_comes_from(file, label, reason):
    lines = imported(file)[1].splitlines()
    assert [line.split()[0] for line in lines if reason in line] == [label]


def with_config(*, is_base=True, top=(), **config):
    """The chain of a file with this `config`, and the warnings about it."""
    file = {
        "config": {"chainId": 7, **config},
        "alloc": {},
        "baseFeePerGas": config.pop("wei", None),
    } | dict(top)
    imported = import_genesis(json.dumps(file).encode(), fields(), is_base=is_base)
    return parse_genesis(imported.text), [each for each in imported.report if "Warning" in each]


def test_besus_fixed_base_fee_stays_fixed():
    genesis, (warning,) = with_config(londonBlock=0, fixedBaseFee=True, wei=hex(25 * 10**9))
    assert genesis.fixed_base_fee == 25 * 10**9
    assert "--min-gas-price" in warning
    free, _ = with_config(londonBlock=0, fixedBaseFee=True, zeroBaseFee=True)
    assert (free.base_fee, free.fixed_base_fee) == (0, 0)


ZERO, BLACKHOLE = "0x" + "00" * 20, "0x01" + "00" * 19


def rewards(time=0, **initial):
    """The field of subnet-evm's reward manager."""
    manager = {"blockTimestamp": time} | ({"initialRewardConfig": initial} if initial else {})
    return {"rewardManagerConfig": manager}


def upgraded(*upgrades):
    return {"upgrades": {"precompileUpgrades": upgrades}}


DISABLED = {"rewardManagerConfig": {"blockTimestamp": 5, "disable": True}}
VALIDATORS = {"allowFeeRecipients": True}


@pytest.mark.parametrize(
    ("config", "payee", "words"),
    [
        (rewards(rewardAddress=USER), USER, ""),
        (rewards(rewardAddress=USER, allowFeeRecipients=False) | VALIDATORS, USER, ""),
        (rewards(rewardAddress=ZERO, **VALIDATORS), OPERATOR, ""),
        (rewards() | VALIDATORS, OPERATOR, ""),
        (VALIDATORS, OPERATOR, ""),
        (rewards(), None, ""),
        ({"allowFeeRecipients": False}, None, ""),
        (rewards(rewardAddress=BLACKHOLE), None, ""),
        (rewards(rewardAddress=ZERO) | VALIDATORS, None, ""),
        (
            {"rewardManagerConfig": {"blockTimestamp": 0, "initialRewardConfig": {}}} | VALIDATORS,
            None,
            "",
        ),
        (rewards(None, rewardAddress=USER), None, "has no blockTimestamp"),
        (rewards(None, rewardAddress=USER) | VALIDATORS, OPERATOR, "has no blockTimestamp"),
        (rewards(1, rewardAddress=USER), USER, "instead of time 1"),
        (upgraded(rewards(9, rewardAddress=USER)), USER, "instead of time 9"),
        (rewards(rewardAddress=USER) | upgraded(DISABLED), None, "instead of time 5"),
        (rewards(rewardAddress=USER) | upgraded(DISABLED) | VALIDATORS, OPERATOR, "time 5"),
        (rewards() | upgraded(DISABLED, rewards(9, rewardAddress=USER)), USER, "time 9"),
        (rewards(rewardAddress=USER, **VALIDATORS), None, "refuses allowFeeRecipients together"),
        (rewards(rewardAddress="<TREASURY>"), None, "rewardaddress"),
        ({"rewardManagerConfig": 5}, None, "expected an object"),
        ({"allowFeeRecipients": [1]}, None, "unclear who gets the fees"),
    ],
)
def test_a_subnets_fees_go_where_they_went_unless_its_file_is_run_as_it_is(config, payee, words):
    top = {"coinbase": OPERATOR}
    genesis, warnings = with_config(top=top, **config)
    assert genesis.collect_base_fee == bool(payee)
    assert f"0x{genesis.coinbase.hex()}" == (payee or OPERATOR)
    others = [warning for warning in warnings if "direct the fees" not in warning]
    assert [words in warning for warning in others] == [True] * bool(words)
    as_it_is, warnings = with_config(is_base=False, top=top, **config)
    assert as_it_is.digest == with_config(is_base=False, top=top)[0].digest
    assert any("pays all fees to" in warning for warning in warnings) == bool(payee)


def test_the_blackhole_does_not_collect_the_validators_fees():
    assert with_config(top={"coinbase": BLACKHOLE}, **VALIDATORS)[0].coinbase == bytes(20)


def test_a_subnet_keeps_its_price_and_its_lists():
    genesis, warnings = with_config(
        feeConfig={"gasLimit": 8_000_000, "minBaseFee": 25 * 10**9},
        txAllowListConfig={"blockTimestamp": 0, "enabledAddresses": [USER, OPERATOR]},
        contractDeployerAllowListConfig={"blockTimestamp": 0, "enabledAddresses": [USER]},
    )
    assert (genesis.base_fee, genesis.min_base_fee) == (25 * 10**9, 25 * 10**9)
    assert (len(genesis.rules.senders), genesis.gas_limit, warnings) == (2, 8_000_000, [])
    assert genesis.rules.deployers == {bytes.fromhex(USER[2:])}


def test_a_new_file_keeps_the_roles_and_the_minter_of_a_subnet_and_the_file_itself_warns():
    roles = {"blockTimestamp": 0, "adminAddresses": [USER], "managerAddresses": [OPERATOR]}
    config = {
        "txAllowListConfig": roles,
        "contractNativeMinterConfig": roles | {"initialMint": {USER: "0x9"}},
    }
    genesis, warnings = with_config(**FEES, **config)
    entries, (user, operator) = (
        genesis.alloc.entries,
        (bytes.fromhex(it[2:]) for it in (USER, OPERATOR)),
    )
    assert (genesis.rules.sender_roles, genesis.rules.senders, warnings) == (True, set(), [])
    assert entries[MINTER] == first_entry(
        MINTER, {user: ListRole.ADMIN, operator: ListRole.MANAGER}
    )
    assert (entries[user].balance, entries[SENDER_LIST].storage[role_slot(user)]) == (
        9,
        ListRole.ADMIN,
    )
    genesis, warnings = with_config(is_base=False, **FEES, **config)
    assert (genesis.rules.senders, MINTER in genesis.alloc.entries) == ({user, operator}, False)
    assert all(words in str(warnings) for words in ("only the operator can", "none can"))


@pytest.mark.parametrize(
    ("config", "words"),
    [
        ({"txAllowListConfig": {"blockTimestamp": 0}}, "everybody may send"),
        ({"txAllowListConfig": {"blockTimestamp": 9, "enabledAddresses": [USER]}}, "of time 9"),
        ({"contractNativeMinterConfig": {"adminAddresses": [USER]}}, "has no blockTimestamp"),
        ({"feeManagerConfig": {"adminAddresses": [USER]}}, "no account can change the fees"),
        ({"feeConfig": {"targetGas": 15_000_000}}, "doesn't keep targetGas"),
        ({"feeConfig": {"minBaseFee": 2**70}}, "is lowered"),
        ({"qbft": {"blockreward": "0x0", "miningbeneficiary": ""}}, "its validators"),
        ({"ethash": {}}, "no block pays a reward"),
        (
            {"transitions": [{"contractSizeLimit": 64, "blockReward": "5"}]},
            "transitions.blockReward",
        ),
        ({"transitions": [{"miningBeneficiary": USER}] * 2}, "tips go to the coinbase"),
        ({"transitions": [{"enhancedPermissioningEnabled": True}]}, "bars nobody"),
        ({"qip714Block": 0, "isQuorum": False}, "bars nobody"),
        ({"isQuorum": True}, "no private transactions"),
        ({"customConfig": {"adminAddresses": [USER]}}, "get no role"),
        (
            {"upgrades": {"stateUpgrades": [{"accounts": {USER: {"balanceChange": 5}}}]}},
            "balanceChange",
        ),
        ({"upgrades": {"precompileUpgrades": [{"rewardManagerConfig": {}}]}}, "direct the fees"),
        ({"upgrades": {"precompileUpgrades": [{"txAllowListConfig": 5}]}}, "bars nobody"),
        (
            {"top": {"precompileUpgrades": [{"contractNativeMinterConfig": {}}]}},
            "lets nobody mint",
        ),
        ({"top": {"airdropHash": "0x" + "12" * 32, "airdropAmount": 7}}, "airdrop of 7 wei"),
        ({"top": {"airdropHash": "0x" + "00" * 32, "alloc": {USER: {"wei": "5"}}}}, "field wei"),
        ({"top": {"alloc": {f"{0x8888:040x}": {"code": "0x00"}}}}, "bars nobody"),
        (
            {"top": {"alloc": {SENDER_LIST.hex(): {"storage": {USER: "0x1"}}}}},
            "everybody may send",
        ),
    ],
)
def test_each_permission_or_price_that_is_lost_has_its_own_warning(config, words):
    (warning,) = with_config(**config)[1]
    assert words in warning


FEES = {"feeConfig": {"gasLimit": 8_000_000, "minBaseFee": 5}}
MANAGED = {"initialFeeConfig": {"gasLimit": 9_000_000, "minBaseFee": 6}}


@pytest.mark.parametrize(
    ("config", "rule", "kept", "theirs", "words"),
    [
        (FEES, "fork", "cancun", "osaka", "P256VERIFY"),
        ({"subnetEVMTimestamp": 0}, "min_base_fee", 0, 25 * 10**9, "25 gwei"),
        (
            FEES | {"txAllowListConfig": {"enabledAddresses": [USER]}},
            "senders",
            {bytes.fromhex(USER[2:])},
            set(),
            "txAllowListConfig has no blockTimestamp",
        ),
        (
            FEES | {"feeManagerConfig": MANAGED | {"blockTimestamp": 0}},
            "gas_limit",
            8_000_000,
            9_000_000,
            "a gas limit of 9,000,000",
        ),
        (FEES | {"feeManagerConfig": MANAGED}, "min_base_fee", 6, 5, "feeManagerConfig has no"),
    ],
)
def test_a_new_file_has_the_rules_of_subnet_evm_and_the_file_itself_keeps_its_chain(
    config, rule, kept, theirs, words
):
    assert getattr(with_config(**config)[0].rules, rule) == theirs
    genesis, warnings = with_config(is_base=False, **config)
    assert getattr(genesis.rules, rule) == kept
    (warning,) = [each for each in warnings if words in each]
    assert "new-genesis --base" in warning


def test_besus_fixed_base_fee_without_a_price_is_free_gas_with_a_warning():
    genesis, (warning,) = with_config(londonBlock=0, fixedBaseFee=True, wei="0x0")
    assert not genesis.base_fee
    assert "--min-gas-price" in warning
    assert with_config(londonBlock=0, fixedBaseFee=True, zeroBaseFee=True)[1] == []


def test_a_short_address_gets_zeros_on_the_left_and_a_warning():
    top = {"alloc": {"0x12345": {"balance": "9"}}, "coinbase": "c0"}
    genesis, warnings = with_config(is_base=False, top=top)
    assert accounts(genesis) == {f"{0x12345:#042x}": (0, 9, b"", {})}
    assert (genesis.coinbase, len(warnings)) == ((0xC0).to_bytes(20), 2)
    with pytest.raises(InvalidInput, match="appears twice"):
        with_config(top={"alloc": {"0x1": {}, "0x01": {}}})


def admins(time, *listed):
    return {"blockTimestamp": time, "adminAddresses": listed}


def disabled(time):
    return {"blockTimestamp": time, "disable": True}


def upgraded(name, first, *later):
    return FEES | {name: first, "upgrades": {"precompileUpgrades": [{name: it} for it in later]}}


@pytest.mark.parametrize(
    ("activations", "storage", "roles"),
    [
        ([admins(0, USER, OPERATOR)], {USER: "0x0", CONTRACT: "0x1"}, {OPERATOR: 2, CONTRACT: 1}),
        ([admins(0)], {USER: "0x2", CONTRACT: "0x9"}, {USER: 2}),
        ([None, admins(5, USER)], {}, {USER: 2}),
        ([None, admins(5, USER)], {USER: "0x0", CONTRACT: "0x1"}, {USER: 2, CONTRACT: 1}),
        ([admins(0, USER), disabled(5), admins(6, OPERATOR)], {CONTRACT: "0x1"}, {OPERATOR: 2}),
        ([admins(0, USER), disabled(5)], {}, {}),
    ],
)
def test_a_list_has_the_roles_that_its_storage_and_its_upgrades_leave(activations, storage, roles):
    top = {"alloc": {SENDER_LIST.hex(): {"code": "0x01", "storage": storage}}}
    config = upgraded("txAllowListConfig", *activations)
    genesis, warnings = with_config(top=top, **config)
    kept = roles_in(genesis.alloc.entries[SENDER_LIST].storage)
    assert {f"0x{account.hex()}": role for account, role in kept.items()} == roles
    assert genesis.rules.sender_roles == bool(roles)
    assert ["from block 0" in each for each in warnings] == [True] * (len(activations) > 1)
    genesis, warnings = with_config(is_base=False, top=top, **config)
    first = (activations[0] or admins(0))["adminAddresses"]
    assert {f"0x{each.hex()}" for each in genesis.rules.senders} == set(first)
    assert "txAllowListConfig" in next(each for each in warnings if "here it doesn't" in each)


def minting(time):
    return admins(time, OPERATOR) | {"initialMint": {USER: 5, OPERATOR: 5}}


@pytest.mark.parametrize(
    ("activations", "balances"),
    [
        ([minting(0)], [100, 5]),
        ([minting(1)], [105, 5]),
        ([minting(0), disabled(1), minting(2)], [105, 10]),
    ],
)
def test_a_balance_in_alloc_replaces_only_a_mint_of_block_0(activations, balances):
    config = upgraded("contractNativeMinterConfig", *activations)
    genesis, _ = with_config(top={"alloc": {USER: {"balance": 100}}}, **config)
    assert [accounts(genesis)[each][1] for each in (USER, OPERATOR)] == balances
