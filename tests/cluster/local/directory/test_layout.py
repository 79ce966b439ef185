"""A data directory is created once and then resumed. It is never used for another chain."""

import json
import os
from itertools import product
from pathlib import Path

import msgspec
import orjson
import pytest

from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import (
    Endpoint,
    GatewayConfig,
    SlaveConfig,
    load_config,
    load_secrets,
    save_config,
)
from cluster.configuration.genesis_file import load_genesis
from cluster.disk import data_lock
from cluster.disk.data_lock import DataLock, slave_lock
from cluster.local.directory.layout import DataDirectory
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import InvalidInput, Rejected
from tests.chain.genesis_text import BESU
from tests.cluster.devnet import DEVNET, ORDINARY
from tests.releases.stored import unpack


def test_the_first_start_creates_everything_a_process_needs(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path / "data")
    config = directory.prepare(ORDINARY)
    identity = load_identity(directory.config)
    assert identity.config == config
    assert identity.genesis.hash == parse_genesis(DEVNET.read_bytes()).hash
    assert [slave.name for slave in config.slaves] == ["slave-0", "slave-1"]
    assert all(folder.is_dir() for folder in (directory.logs, directory.run))
    assert len(bytes.fromhex(directory.token.read_text())) == 32
    for path in (directory.secret, directory.token):
        assert path.stat().st_mode & 0o777 == 0o600


def test_every_process_has_its_own_port(tmp_path: Path) -> None:
    for rpc_port in (1_024, 8_545, 30_000, 45_300, 65_533):
        directory = DataDirectory(tmp_path / str(rpc_port))
        options = ORDINARY._replace(slaves=4, rpc_port=rpc_port, admin_port=rpc_port + 1)
        config = directory.prepare(options)
        gateway = config.gateways[0]
        ports = [gateway.port, gateway.admin.port, config.masters[0].port]
        ports += [slave.port for slave in config.slaves]
        assert len(set(ports)) == len(ports)
        assert all(1_024 <= port < 32_768 for port in ports[2:])


def test_a_second_start_resumes_with_the_same_secrets(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path)
    first = directory.prepare(ORDINARY)
    secrets = load_secrets(directory.secret), directory.token.read_text()
    second = directory.prepare(ORDINARY._replace(rpc_port=9_000, min_epoch_ms=7))
    assert (load_secrets(directory.secret), directory.token.read_text()) == secrets
    assert (second.gateways[0].port, second.min_epoch_ms) == (9_000, 7)
    assert load_config(directory.config) == second
    assert (second.masters, second.slaves) == (first.masters, first.slaves)


def test_another_chain_is_refused_and_nothing_changes(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path / "data")
    directory.prepare(ORDINARY)
    before = directory.config.read_bytes(), directory.genesis.read_bytes()
    other = tmp_path / "other.json"
    other.write_bytes(orjson.dumps({**orjson.loads(DEVNET.read_bytes()), "timestamp": "0x1"}))
    eight = ORDINARY._replace(genesis=None, shards=8)
    for options in (ORDINARY._replace(genesis=other), ORDINARY._replace(shards=8), eight):
        with pytest.raises(InvalidInput, match=r"its timestamp is|has 4 shards, not 8"):
            directory.prepare(options)
    assert (directory.config.read_bytes(), directory.genesis.read_bytes()) == before


def test_without_a_genesis_file_the_existing_chain_is_resumed(tmp_path: Path) -> None:
    other = tmp_path / "other.json"
    other.write_bytes(orjson.dumps({**orjson.loads(DEVNET.read_bytes()), "timestamp": "0x1"}))
    directory = DataDirectory(tmp_path / "data")
    for options in (ORDINARY._replace(genesis=other), ORDINARY._replace(genesis=None)):
        directory.prepare(options)
        assert load_genesis(directory.genesis).hash == parse_genesis(other.read_bytes()).hash
    directory = DataDirectory(tmp_path / "new")
    directory.prepare(ORDINARY._replace(genesis=None))
    assert load_genesis(directory.genesis).hash == parse_genesis(DEVNET.read_bytes()).hash


def test_a_chain_keeps_its_fork_when_new_chains_have_another(tmp_path: Path) -> None:
    older = tmp_path / "older.json"
    older.write_bytes(orjson.dumps({**orjson.loads(DEVNET.read_bytes()), "fork": "prague"}))
    for fork, first in (("prague", older), ("osaka", None)):
        directory = DataDirectory(tmp_path / fork)
        directory.prepare(ORDINARY._replace(genesis=first))
        directory.prepare(ORDINARY._replace(genesis=None, shards=4))
        assert load_genesis(directory.genesis).fork == fork


def test_another_number_of_slaves_is_refused(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path)
    directory.prepare(ORDINARY)
    with pytest.raises(InvalidInput, match="has 2 slaves"):
        directory.prepare(ORDINARY._replace(slaves=4))


def test_a_second_start_keeps_the_slaves(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path)
    config = directory.prepare(ORDINARY._replace(slaves=3))
    joined = SlaveConfig("slave-9", "127.0.0.1", 9_999)
    save_config(directory.config, msgspec.structs.replace(config, slaves=[*config.slaves, joined]))
    resumed = directory.prepare(ORDINARY._replace(slaves=None))
    assert resumed.slaves == [*config.slaves, joined]


def test_more_slaves_than_shards_are_refused(tmp_path: Path) -> None:
    with pytest.raises(InvalidInput, match="4 shards over 5 slaves"):
        DataDirectory(tmp_path).prepare(ORDINARY._replace(slaves=5))


def test_the_first_start_can_set_the_number_of_shards(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path)
    config = directory.prepare(ORDINARY._replace(shards=8, slaves=1))
    assert load_genesis(directory.genesis).shard_count == 8
    assert len(config.slaves) == 1


def test_a_missing_genesis_file_is_invalid_input(tmp_path: Path) -> None:
    missing = ORDINARY._replace(genesis=tmp_path / "nowhere.json")
    with pytest.raises(InvalidInput, match="cannot read"):
        DataDirectory(tmp_path / "data").prepare(missing)


def test_a_genesis_file_without_valid_json_is_invalid_input(tmp_path: Path) -> None:
    path = tmp_path / "broken.json"
    path.write_text("{")
    for shards in (None, 8):
        with pytest.raises(InvalidInput):
            DataDirectory(tmp_path / "data").prepare(
                ORDINARY._replace(genesis=path, shards=shards)
            )


def test_cleaning_only_leaves_the_lock(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path / "data")
    directory.check_is_ours()  # an empty directory is fine
    with directory.lock():
        directory.prepare(ORDINARY)
        (directory.path / "master-0").mkdir()
        directory.check_is_ours()
        directory.clear()
        assert [path.name for path in directory.path.iterdir()] == ["lock"]
    directory.check_is_ours()


def test_a_chain_without_its_configuration_is_not_overwritten(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path)
    directory.prepare(ORDINARY)
    (directory.path / "master-0").mkdir()
    directory.config.unlink()
    with pytest.raises(InvalidInput, match=r"cluster.json is missing; restore"):
        directory.prepare(ORDINARY)


def test_cleaning_only_deletes_data_directories(tmp_path: Path) -> None:
    (tmp_path / "letters").write_text("dear")
    with pytest.raises(InvalidInput, match="not the data directory of a cluster"):
        DataDirectory(tmp_path).check_is_ours()
    assert (tmp_path / "letters").read_text() == "dear"


def test_a_refused_start_creates_no_directory(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path / "data")
    with pytest.raises(InvalidInput):
        directory.prepare(ORDINARY._replace(slaves=5))
    assert not directory.path.exists()


def test_cleaning_is_refused_while_a_slave_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(data_lock, "LOCK_RELEASE_MS", 0)
    directory = DataDirectory(tmp_path)
    directory.prepare(ORDINARY)
    with DataLock(tmp_path, slave_lock("slave-2")) as slave:
        slave.share()
        with pytest.raises(Rejected, match=f"process {os.getpid()}"):
            directory.clear()
    assert directory.config.exists()


# --- no advice to delete a healthy chain


def refusal(directory, options):
    with pytest.raises(InvalidInput) as caught:
        directory.prepare(options)
    assert "--clean" not in str(caught.value)
    return str(caught.value)


def test_a_chain_starts_with_every_number_of_shards_that_it_has_had(tmp_path):
    directory = DataDirectory(unpack("b273210", tmp_path))  # split from 4 to 8
    options = ORDINARY._replace(genesis=None)
    for genesis, shards in product((None, tmp_path / "genesis.json"), (4, 8)):
        assert directory.prepare(options._replace(genesis=genesis, shards=shards)).slaves
    for shards in (2, 6, 16):
        assert f"has 8 shards, not {shards}" in refusal(directory, options._replace(shards=shards))


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"gas_limit": "0x2000000"}, ": its gas_limit is 30000000, not 33554432."),
        ({"fork": "prague", "alloc": {}}, ": its fork is osaka, not prague; its alloc differs."),
    ],
)
def test_the_field_that_makes_another_chain_is_named(tmp_path, fields, words):
    directory, other = DataDirectory(tmp_path / "data"), tmp_path / "other.json"
    directory.prepare(ORDINARY)
    other.write_bytes(orjson.dumps(orjson.loads(DEVNET.read_bytes()) | fields))
    assert words in refusal(directory, ORDINARY._replace(genesis=other))
    assert "start it without --dev" in refusal(directory, ORDINARY._replace(dev=True))


def test_the_included_devnet_goes_on_with_a_chain_of_its_first_version(tmp_path):
    fields = orjson.loads((unpack("505ee70", tmp_path) / "genesis.json").read_bytes())
    first = tmp_path / "first.json"
    first.write_bytes(orjson.dumps(fields | {"chain_id": 20803, "shuffle": "none"}))
    directory = DataDirectory(tmp_path / "new")
    directory.prepare(ORDINARY._replace(genesis=first))
    directory.prepare(ORDINARY)
    assert load_genesis(directory.genesis).fork == "prague"
    copy = tmp_path / "copy.json"
    copy.write_bytes(DEVNET.read_bytes())
    assert "its fork is prague, not osaka" in refusal(directory, ORDINARY._replace(genesis=copy))


def test_an_edit_of_the_chains_own_genesis_file_is_named(tmp_path):
    directory = DataDirectory(unpack("b273210", tmp_path))
    fields = orjson.loads(directory.genesis.read_bytes())
    directory.genesis.write_bytes(orjson.dumps(fields | {"gas_limit": "0x1c9c381"}))
    options = ORDINARY._replace(genesis=None)
    assert "gas_limit was 0x1c9c380. Undo the change" in refusal(directory, options)
    directory.genesis.write_bytes(orjson.dumps(fields | {"heartbeat_ms": 1}))
    assert directory.prepare(options).slaves


def own_file(tmp_path, **changes):
    path = tmp_path / "mine.json"
    fields = json.loads(DEVNET.read_bytes()) | changes
    path.write_text(json.dumps({name: each for name, each in fields.items() if each is not None}))
    return ORDINARY._replace(genesis=path)


def test_settings_that_were_changed_in_the_file_hold_from_the_next_start(tmp_path, capsys):
    directory = DataDirectory(tmp_path / "data")
    directory.prepare(own_file(tmp_path))
    before = load_identity(directory.config).genesis
    directory.prepare(own_file(tmp_path, heartbeat_ms=7_000, archive=False))
    directory.prepare(ORDINARY._replace(genesis=DEVNET))  # the included file undoes nothing
    after = load_identity(directory.config).genesis
    assert (after.heartbeat_ms, after.archive, after.hash) == (7_000, False, before.hash)
    assert "heartbeat_ms is now 7000" in capsys.readouterr().out


def test_the_devnet_goes_on_without_the_contracts_that_it_has_got_since(tmp_path):
    contracts = dict(list(json.loads(DEVNET.read_bytes())["well_known"].items())[:-2])
    directory = DataDirectory(tmp_path / "data")
    directory.prepare(
        own_file(tmp_path, well_known=contracts, producer=None, spread_contracts=False)
    )
    directory.prepare(ORDINARY._replace(genesis=DEVNET))
    assert len(load_identity(directory.config).genesis.well_known) == len(contracts)


@pytest.mark.parametrize("dev", [False, True])
def test_a_foreign_file_starts_its_chain_again_and_no_other(tmp_path, dev):
    path, directory = tmp_path / "besu.json", DataDirectory(tmp_path / "data")
    path.write_text(json.dumps(BESU))
    options = ORDINARY._replace(genesis=path, dev=dev)
    directory.prepare(options._replace(shards=2))
    directory.prepare(options)
    assert load_identity(directory.config).genesis.shard_count == 2
    path.write_text(json.dumps(BESU | {"gasLimit": "0x1000000"}))
    with pytest.raises(InvalidInput, match="its gas_limit is 100000000, not 16777216"):
        directory.prepare(options)


def test_the_included_testnet_says_what_to_do_instead(tmp_path, capsys):
    DataDirectory(tmp_path / "data").prepare(
        ORDINARY._replace(genesis=DEVNET.with_stem("testnet"))
    )
    assert "quarkparsec new-genesis --chain-id" in capsys.readouterr().err


def test_the_kept_blocks_stay_until_they_are_changed(tmp_path):
    directory = DataDirectory(tmp_path / "data")
    kept = [
        directory.prepare(
            ORDINARY._replace(changes={"keep_blocks": each} if each else {})
        ).retention
        for each in (None, "1h", None, "all")
    ]
    assert kept == [None, (32, 3_600), (32, 3_600), None]
    assert "keep_blocks" not in directory.config.read_text()


def test_a_timestamp_in_the_future_is_warned_of_but_the_file_of_a_release_opens(tmp_path, capsys):
    directory = DataDirectory(tmp_path / "data")
    directory.prepare(own_file(tmp_path, timestamp=9 * 10**9))
    assert "9000000000 is more than a day in the future" in capsys.readouterr().err
    assert load_identity(directory.config).genesis.timestamp == 9 * 10**9


# --- a command deletes only what the node has written


def tree(folder):
    return sorted(str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file())


def put(folder, names, text="dear"):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.mark.parametrize("name", ["lock", "cluster.json", "secret", "master-0/notes"])
@pytest.mark.parametrize("text", ["", "{}", "[1]", '{"slaves": 1, "genesis": 1, "secret": 1}'])
def test_a_name_alone_does_not_make_a_folder_a_clusters(tmp_path, name, text):
    put(tmp_path, [name, "genesis.json"], text)
    with pytest.raises(InvalidInput, match="not the data directory of a cluster"):
        DataDirectory(tmp_path).check_is_ours(is_cleared=True)


@pytest.mark.parametrize("name", ["genesis.json", "secret", "jwt.hex", "producer.key"])
def test_a_new_cluster_replaces_no_file_of_a_stranger(tmp_path, name):
    put(tmp_path, ["lock", name])
    with pytest.raises(InvalidInput, match="not the data directory of a cluster"):
        DataDirectory(tmp_path).prepare(ORDINARY)
    assert (tmp_path / name).read_text() == "dear"


@pytest.mark.parametrize("commit", ["505ee70", "edd686b"])
def test_cleaning_deletes_a_chain_of_any_release_and_keeps_the_users_files(tmp_path, commit):
    directory = DataDirectory(unpack(commit, tmp_path))
    users = [
        *("notes.txt", "cluster.json.bak", "lock-picking.txt", "logs/mine.log", "run/me.sh"),
        *("slave-0/notes.txt", "slave-0/shard-0000.saved/CURRENT", "master-0.bak/CURRENT"),
        *(
            "audit-december/report.pdf",
            "sources/Token.sol",
            "etcd/notes",
            "etcd/mine.yml",
            "follower-2/lock",
        ),
    ]
    put(directory.path, users)
    put(directory.path, ["logs/slave-0.log.1", "run/gateway-0-1.pid", "etcd-1/member/wal/0.wal"])
    put(directory.path, ["repair-a1b2c3d4/made/LOCK", "slave-0/shard-0001.damaged-2/CURRENT"])
    put(directory.path, ["lock-removed", "removed/topology", "secret.77.new"], "")
    DataDirectory(directory.path / "follower-1").prepare(ORDINARY)
    directory.check_is_ours(is_cleared=True)
    directory.clear()
    assert [name for name in tree(directory.path) if name != "lock"] == sorted(users)
    assert not directory.chains


def test_a_cluster_whose_configuration_is_spoilt_can_be_cleaned(tmp_path):
    directory = DataDirectory(tmp_path)
    directory.prepare(ORDINARY)
    directory.config.write_text("{")
    directory.check_is_ours(is_cleared=True)
    directory.clear()
    assert not any(tmp_path.iterdir())


# --- a later start


def test_a_later_start_keeps_the_files_time_between_blocks_but_not_the_flags(tmp_path):
    directory = DataDirectory(tmp_path)
    config = directory.prepare(ORDINARY)
    save_config(directory.config, msgspec.structs.replace(config, min_epoch_ms=700))
    assert directory.prepare(ORDINARY).min_epoch_ms == 700
    assert directory.prepare(ORDINARY._replace(min_epoch_ms=0)).min_epoch_ms == 0
    assert directory.prepare(ORDINARY._replace(min_epoch_ms=9)).min_epoch_ms == 9
    assert directory.prepare(ORDINARY).min_epoch_ms == 700


def test_new_replicas_get_names_that_no_process_has_or_had(tmp_path):
    directory = DataDirectory(tmp_path)
    config = directory.prepare(ORDINARY)
    (tmp_path / "slave-0").mkdir()
    directory.forget_slave("slave-0")
    master = msgspec.structs.replace(config.masters[0], name="master-1")
    left = msgspec.structs.replace(load_config(directory.config), masters=[master])
    save_config(directory.config, left)
    three = directory.prepare(ORDINARY._replace(slaves=None, replicas=3))
    assert [each.name for each in three.slaves] == ["slave-1", "slave-2", "slave-3"]
    assert [each.name for each in three.masters] == ["master-1", "master-0", "master-2"]


def test_one_replica_keeps_the_gateways_that_a_user_has_added(tmp_path):
    directory = DataDirectory(tmp_path)
    config = directory.prepare(ORDINARY._replace(slaves=None, replicas=3))
    added = GatewayConfig("mine", "127.0.0.1", 7_001, Endpoint("127.0.0.1", 7_002))
    gateways = [*config.gateways, added]
    save_config(directory.config, msgspec.structs.replace(config, gateways=gateways))
    assert directory.prepare(ORDINARY._replace(slaves=None, replicas=1)).gateways[1:] == [added]
