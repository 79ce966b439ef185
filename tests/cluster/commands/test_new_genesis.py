"""The command that creates a genesis file writes it completely, or explains why it can't."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from cluster import ROOT
from cluster.commands.new_genesis import main
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.crypto.mnemonic import recipient_of
from tests.chain.genesis_text import BESU, OPERATOR, text

SCRIPT = ROOT / "scripts" / "new_genesis.py"
RICH = "0x" + "11" * 20
CHECKED = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed"


def make(output: Path, *flags: str) -> tuple[int, str]:
    """The exit status and the output."""
    command = [sys.executable, str(SCRIPT), "--chain-id", "7", "--output", str(output)]
    done = subprocess.run(
        [*command, "--fund", f"{RICH}=5", *flags], capture_output=True, text=True, timeout=60
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.slow
def test_a_new_file_has_the_requested_chain(tmp_path: Path) -> None:
    code, said = make(tmp_path / "mine.json", "--shards", "2")
    genesis = parse_genesis((tmp_path / "mine.json").read_bytes())
    assert (code, genesis.chain_id, genesis.shard_count) == (0, 7, 2)
    assert genesis.supply == 5 * 10**18
    assert genesis.hash.hex() in said


@pytest.mark.slow
@pytest.mark.parametrize(
    ("output", "flags", "words"),
    [
        ("letter", (), "this file already exists"),
        (".", (), "this is a folder"),
        ("letter/mine.json", (), "part of this path is a file"),
        ("nowhere/mine.json", (), "no such file or folder"),
        ("mine.json", ("--base", "letter"), "cannot read letter"),
        ("mine.json", ("--shards", "3"), "shard_count must be a power of two"),
    ],
)
def test_a_file_that_cannot_be_written_is_explained_in_a_sentence(
    tmp_path: Path, output: str, flags: tuple[str, ...], words: str
) -> None:
    (tmp_path / "letter").write_text("dear")
    code, said = make(tmp_path / output, *flags)
    assert code == 2
    assert words in said
    assert len(said.splitlines()) == 1
    assert [path.name for path in tmp_path.iterdir()] == ["letter"]


def run(tmp_path, *flags):
    """The exit status, the output, and the chain if a file was written."""
    path = tmp_path / "mine.json"
    result = CliRunner().invoke(main, ["--output", str(path), *flags])
    return result.exit_code, result.output, path.exists() and parse_genesis(path.read_bytes())


@pytest.mark.parametrize(
    ("flags", "words"),
    [
        (("--fund", f"{CHECKED.replace('aA', 'AA')}=1"), "wrong checksum"),
        (("--fund", f"{RICH}=1", "--coinbase", CHECKED.replace("aA", "AA")), "wrong checksum"),
        (("--fund", f"{CHECKED}=1", "--fund", f"{CHECKED.lower()}=2"), "twice"),
        (("--fund", f"{RICH}=1", "--allow-sender", CHECKED), "no allowed sender would have ether"),
        (("--free-gas", "--allow-sender", ""), "names no address"),
        (("--free-gas", "--allow-sender", "@nowhere"), "cannot read nowhere"),
        (("--free-gas", "--timestamp", "1800000000000"), "in milliseconds"),
        (("--free-gas", "--timestamp", "9000000000"), "a day in the future"),
        (("--free-gas", "--code-size-limit", "1000000"), "code_size_limit must be between"),
    ],
)
def test_a_mistake_that_cannot_be_undone_is_refused(tmp_path, flags, words):
    code, said, genesis = run(tmp_path, "--chain-id", "1337", *flags)
    assert (code, words in said, genesis) == (2, True, False), said


@pytest.mark.parametrize(
    ("flags", "warns"),
    [
        ((), True),
        (("--fund", f"{RICH}=0"), True),
        (("--fund", f"{RICH}=1"), False),
        (("--free-gas",), False),
    ],
)
def test_a_chain_where_nobody_can_pay_is_written_with_a_warning(tmp_path, flags, warns):
    code, said, genesis = run(tmp_path, "--chain-id", "1337", *flags)
    assert (code, genesis.chain_id, "Warning: the chain has no ether" in said) == (0, 1337, warns)


def test_tips_go_to_somebody_who_has_a_key(tmp_path):
    _, said, genesis = run(tmp_path, "--chain-id", "1337", "--fund", f"{CHECKED}=0.5")
    assert (genesis.coinbase.hex(), genesis.supply) == (CHECKED[2:].lower(), 5 * 10**17)
    assert f"Tips go to {CHECKED}" in said


def test_a_faucet_has_money_a_private_key_and_the_permission_to_send(tmp_path):
    (tmp_path / "class.txt").write_bytes(f"{RICH} # the teacher\r\n{CHECKED}\r\n".encode("utf-16"))
    _, said, genesis = run(
        tmp_path, "--chain-id", "5", "--faucet", "--allow-sender", f"@{tmp_path}/class.txt"
    )
    path = tmp_path / "mine.faucet.key"
    payer = recipient_of(bytes.fromhex(path.read_text()[2:]))
    assert genesis.alloc.entries[payer].balance == 10**27
    assert f"tips go to 0x{payer.hex()}, the faucet;" in said.lower()
    assert (len(genesis.permissions.senders), payer in genesis.permissions.senders) == (3, True)
    assert (path.stat().st_mode & 0o077, path.read_text().strip() in said) == (0, False)


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r", "\x85", "\u2028"])
def test_a_comment_in_a_list_of_addresses_ends_with_any_line_end(tmp_path, end):
    (tmp_path / "list").write_bytes(f"{RICH} # ours{end}{CHECKED}{end}".encode())
    flags = "--chain-id", "5", "--free-gas", "--allow-sender", f"@{tmp_path}/list"
    assert len(run(tmp_path, *flags)[2].permissions.senders) == 2


def test_the_start_block_of_a_base_file_stays_only_with_its_accounts(tmp_path):
    (tmp_path / "base.json").write_bytes(text(start_block=20_000_000))
    flags = "--base", str(tmp_path / "base.json")
    for folder in ("kept", "dropped"):
        (tmp_path / folder).mkdir()
    _, said, kept = run(tmp_path / "kept", *flags)
    assert (kept.start_block, kept.empty_until) == (20_000_000, 0)
    assert (
        "Warning: the accounts are from block 20,000,000, but the chain begins at block 0" in said
    )
    assert run(tmp_path / "dropped", *flags, "--no-keep-accounts")[2].start_block == 0


def test_a_foreign_base_keeps_its_chain_and_its_accounts(tmp_path):
    (tmp_path / "besu.json").write_text(json.dumps(BESU))
    _, said, genesis = run(
        tmp_path, "--base", str(tmp_path / "besu.json"), "--fund", f"{OPERATOR}=1"
    )
    assert (genesis.chain_id, genesis.supply) == (3_151_908, 1_002 * 10**18)
    assert ("qbft" in said, f"0x{genesis.coinbase.hex()}") == (True, OPERATOR)


def test_a_timestamp_in_the_future_can_be_replaced(tmp_path):
    (tmp_path / "besu.json").write_text(json.dumps(BESU | {"timestamp": 9 * 10**9}))
    base = "--base", str(tmp_path / "besu.json")
    assert "choose another with --timestamp" in run(tmp_path, *base)[1]
    assert run(tmp_path, *base, "--timestamp", "7")[2].timestamp == 7


def test_a_replaced_coinbase_is_named_once_with_its_reason(tmp_path):
    rich = {"balance": hex(10**18)}
    dump = {"block": {"beneficiary": "0x" + "00" * 20}, "accounts": {RICH: rich, CHECKED: rich}}
    (tmp_path / "anvil.json").write_text(json.dumps(dump))
    _, said, _ = run(tmp_path, "--base", str(tmp_path / "anvil.json"))
    assert f"Tips go to {RICH}, the first account with ether that the base file lists" in said
    assert said.lower().count("tips") == 1


@pytest.mark.parametrize(
    ("senders", "is_noted"), [(RICH, True), (f"{RICH},{CHECKED}", False), ("everybody", False)]
)
def test_a_deployer_that_may_not_send_is_noted(tmp_path, senders, is_noted):
    lists = "--allow-sender", senders, "--allow-deployer", CHECKED
    code, said, _ = run(tmp_path, "--chain-id", "5", "--free-gas", *lists)
    assert (code, f"{CHECKED} may deploy, but not send" in said) == (0, is_noted)


FUNDED = "--chain-id", "7", "--fund", f"{RICH}=5"


@pytest.mark.parametrize(
    ("shards", "cores", "enough", "is_noted"),
    [
        (4, 5, 6, True),
        (2, 5, 6, True),
        (4, 6, 6, False),
        (1, 5, 6, True),
        (1, 6, 6, False),
        (4, 5, None, False),
    ],
)
def test_a_machine_with_too_few_cores_for_shards_gets_a_note(
    tmp_path, monkeypatch, shards, cores, enough, is_noted
):
    monkeypatch.setattr("cluster.local.sizing.choice.BREAK_EVEN_CORES", enough)
    monkeypatch.setattr("cluster.commands.new_genesis.usable_cores", lambda: cores)
    code, said, _ = run(tmp_path, *FUNDED, "--shards", str(shards))
    assert (code, "shards pay from" in said) == (0, is_noted)
    assert ("about 6 cores on, and this machine has 5" in said) == is_noted


@pytest.mark.parametrize(("cores", "enough", "shards"), [(5, 6, 1), (6, 6, 4), (64, None, 1)])
def test_a_new_chain_has_several_shards_only_where_they_pay(
    tmp_path, monkeypatch, cores, enough, shards
):
    monkeypatch.setattr("cluster.local.sizing.choice.BREAK_EVEN_CORES", enough)
    monkeypatch.setattr("cluster.commands.new_genesis.usable_cores", lambda: cores)
    _, said, genesis = run(tmp_path, *FUNDED)
    assert (genesis.shard_count, "choose --shards 4" in said) == (shards, cores == 5)


@pytest.mark.parametrize(
    ("flags", "full_ms"),
    [((), 150), (("--min-epoch-ms", "500"), 0), (("--gas-limit", "8000000"), 0)],
)
def test_full_blocks_come_sooner_unless_the_pace_or_the_gas_is_chosen(tmp_path, flags, full_ms):
    _, said, genesis = run(tmp_path, *FUNDED, *flags)
    assert (genesis.full_epoch_ms, "the next comes in 150 ms" in said) == (full_ms, bool(full_ms))
    assert ("enough for 21,300 payments a second" in said) == bool(full_ms)


@pytest.mark.parametrize("flag", ["--min-epoch-ms=500", "--gas-limit=8000000"])
def test_a_chosen_pace_or_gas_also_holds_for_the_full_blocks_of_a_base_file(tmp_path, flag):
    (tmp_path / "base.json").write_bytes(text(min_epoch_ms=500, full_epoch_ms=100))
    _, _, genesis = run(tmp_path, "--base", str(tmp_path / "base.json"), flag)
    assert genesis.shortest_epoch_ms == 500


def test_a_new_chain_has_steady_fees_and_ethereums_pace_and_says_so(tmp_path):
    _, said, genesis = run(tmp_path, *FUNDED)
    assert (genesis.base_fee_doubling_s, 0 < genesis.heartbeat_ms <= 12_000) == (72, True)
    for words in (
        "at least 0.001 gwei; it doubles in 72 s",
        "every 500 ms (min_epoch_ms), 12 empty ones",
        "and then every 10 s",
        "Order within a block: random",
        "the state of the last 24 h",
    ):
        assert words in said


@pytest.mark.parametrize("base", ["testnet", "devnet", "geth.json"])
@pytest.mark.parametrize(
    ("flags", "pace_ms", "gas_limit", "words"),
    [
        ((), 500, 2**26, "waits up to 500 ms for its block"),
        (("--min-epoch-ms", "20"), 20, 30_000_000, "ethers 5 misses events without an error"),
        (("--min-epoch-ms", "100"), 100, 45_000_000, "enough for 21,420 payments a second"),
        (("--gas-limit", "8000000"), 500, 8_000_000, "enough for 760 payments a second"),
    ],
)
def test_the_gas_limit_follows_the_pace_whose_costs_are_told(
    tmp_path, monkeypatch, base, flags, pace_ms, gas_limit, words
):
    monkeypatch.chdir(tmp_path)
    Path("geth.json").write_text('{"config": {"chainId": 7}, "alloc": {}}')
    _, said, genesis = run(tmp_path, *FUNDED, "--base", base, *flags)
    assert (genesis.min_epoch_ms, genesis.gas_limit) == (pace_ms, gas_limit)
    assert words in said


def test_no_pace_asks_for_more_gas_than_a_block_can_have(tmp_path):
    assert run(tmp_path, *FUNDED, "--min-epoch-ms", "12000")[2].gas_limit == 2**26


def test_a_base_file_of_the_operator_keeps_its_pace_and_its_gas(tmp_path):
    (tmp_path / "base.json").write_bytes(text(min_epoch_ms=100))
    _, said, genesis = run(tmp_path, "--base", str(tmp_path / "base.json"))
    assert (genesis.min_epoch_ms, genesis.gas_limit) == (100, parse_genesis(text()).gas_limit)
    assert "ethers 5 misses events without an error" in said


def test_a_base_file_of_an_earlier_release_gets_steady_fees(tmp_path):
    (tmp_path / "base.json").write_bytes(text())
    assert run(tmp_path, "--base", str(tmp_path / "base.json"))[2].base_fee_doubling_s == 72


def test_prices_and_denied_senders_become_rules(tmp_path):
    flags = (
        "--min-base-fee",
        "0.5gwei",
        "--fixed-base-fee",
        "25000000000",
        "--deny-sender",
        CHECKED,
    )
    _, said, genesis = run(tmp_path, *FUNDED, *flags)
    rules = genesis.rules
    assert (rules.min_base_fee, rules.fixed_base_fee) == (5 * 10**8, 25 * 10**9)
    assert rules.denied_senders == {bytes.fromhex(CHECKED[2:])}
    assert "fixed at 25 gwei" in said


@pytest.mark.parametrize(
    ("flags", "words"),
    [
        (("--min-base-fee", "0.5"), "not a price such as 25gwei"),
        (("--min-base-fee", "1ether"), "not a price such as 25gwei"),
        (("--fixed-base-fee", "1gwei", "--free-gas"), "--free-gas can't be combined"),
        (("--fixed-base-fee", "1", "--min-base-fee", "2"), "must not be below"),
        (("--deny-sender", "everybody"), "can't be denied"),
    ],
)
def test_rules_that_no_chain_can_have_are_refused(tmp_path, flags, words):
    status, said, genesis = run(tmp_path, *FUNDED, *flags)
    assert (status, words in said, genesis) == (2, True, False), said


@pytest.mark.parametrize(
    ("base", "flags", "at_home"),
    [
        (None, (), True),
        (None, ("--no-children-at-home",), False),
        ({"contract_calls": "any_key", "contract_key": "home"}, (), True),
        ({"contract_calls": "any_key", "children_at_home": False}, (), False),
        ({"contract_calls": "any_key", "children_at_home": False}, ("--children-at-home",), True),
        ({"contract_calls": "any_key", "contract_key": "common"}, (), False),
        ({"contract_calls": "same_key"}, (), False),
    ],
)
def test_children_live_at_home_unless_a_flag_or_the_base_file_keeps_contracts_together(
    tmp_path, base, flags, at_home
):
    if base is not None:
        (tmp_path / "base.json").write_bytes(text(**base))
        flags += ("--base", str(tmp_path / "base.json"))
    assert run(tmp_path, *FUNDED, *flags)[2].rules.children_at_home == at_home


def test_contracts_may_spread_unless_a_flag_forbids_it(tmp_path):
    for name, flags in {"usual": (), "off": ("--no-live-spreading",)}.items():
        (tmp_path / name).mkdir()
        assert run(tmp_path / name, *FUNDED, *flags)[2].rules.live_spreading == (not flags)


@pytest.mark.parametrize(("flags", "collects"), [((), True), (("--no-collect-base-fee",), False)])
def test_a_subnets_reward_address_collects_the_base_fee_unless_that_is_refused(
    tmp_path, flags, collects
):
    treasury = "0x" + "77" * 20
    manager = {"blockTimestamp": 0, "initialRewardConfig": {"rewardAddress": treasury}}
    (base := tmp_path / "base.json").write_text(
        json.dumps({"config": {"rewardManagerConfig": manager}})
    )
    _, said, genesis = run(tmp_path, *FUNDED, "--base", str(base), *flags)
    assert genesis.collect_base_fee == collects
    assert f"{'Tips and base fees' if collects else 'Tips'} go to {treasury}" in said


def test_a_chain_with_same_key_gets_no_live_spreading(tmp_path):
    (tmp_path / "base.json").write_bytes(text(contract_calls="same_key"))
    base = "--base", str(tmp_path / "base.json")
    assert "needs a base file with any_key" in run(tmp_path, *base, "--live-spreading")[1]
    assert not run(tmp_path, *FUNDED, *base)[2].rules.live_spreading


def test_children_at_home_are_refused_where_their_factory_could_not_call_them(tmp_path):
    (tmp_path / "base.json").write_bytes(text(contract_calls="same_key"))
    flags = "--base", str(tmp_path / "base.json"), "--children-at-home"
    status, said, genesis = run(tmp_path, *flags)
    assert (status, "needs a base file with any_key" in said, genesis) == (2, True, False)
