"""A cluster file must be consistent, or it is refused."""

from pathlib import Path

import msgspec
import pytest

from cluster.configuration.cluster_file import (
    ClusterConfig,
    Endpoint,
    GatewayConfig,
    MasterConfig,
    SlaveConfig,
    create_secret,
    load_config,
    load_secrets,
    save_config,
)
from quarkparsec.errors import InvalidInput

CONFIG = ClusterConfig(
    genesis="genesis.json",
    secret="secret",
    token="jwt.hex",
    masters=[MasterConfig("master-0", "127.0.0.1", 1)],
    slaves=[
        SlaveConfig("slave-0", "127.0.0.1", 2),
        SlaveConfig("slave-1", "127.0.0.1", 3),
    ],
    gateways=[GatewayConfig("gateway-0", "127.0.0.1", 4, Endpoint("127.0.0.1", 5))],
)


def test_a_saved_configuration_is_read_back(tmp_path: Path) -> None:
    save_config(tmp_path / "cluster.json", CONFIG)
    assert load_config(tmp_path / "cluster.json") == CONFIG


def test_a_misspelt_field_is_refused_by_name(tmp_path: Path) -> None:
    fields = msgspec.to_builtins(CONFIG) | {"mastre": {}}
    (tmp_path / "cluster.json").write_bytes(msgspec.json.encode(fields))
    with pytest.raises(InvalidInput, match="mastre"):
        load_config(tmp_path / "cluster.json")


@pytest.mark.parametrize("kind", ["masters", "slaves", "gateways"])
@pytest.mark.parametrize("name", ["", "a\nb", "a\0", "\x1b[31m", "a\x85"])
def test_an_empty_name_or_one_with_control_characters_is_refused(
    tmp_path: Path, kind: str, name: str
) -> None:
    (tmp_path / "slave-0" / "shard-0000").mkdir(parents=True)
    renamed = [msgspec.structs.replace(getattr(CONFIG, kind)[0], name=name)]
    save_config(tmp_path / "cluster.json", msgspec.structs.replace(CONFIG, **{kind: renamed}))
    with pytest.raises(InvalidInput, match="a name can't be empty or have control") as refusal:
        load_config(tmp_path / "cluster.json")
    assert str(refusal.value).isprintable()


def test_a_bad_name_under_which_data_is_stored_still_opens(tmp_path: Path) -> None:
    (tmp_path / "slave\t0" / "shard-0000").mkdir(parents=True)
    config = msgspec.structs.replace(CONFIG, slaves=[SlaveConfig("slave\t0", "127.0.0.1", 2)])
    save_config(tmp_path / "cluster.json", config)
    assert load_config(tmp_path / "cluster.json") == config


def test_a_missing_file_is_invalid_input(tmp_path: Path) -> None:
    with pytest.raises(InvalidInput, match="cannot read"):
        load_config(tmp_path / "nowhere.json")


@pytest.mark.parametrize("slaves", [[], [CONFIG.slaves[0]] * 2])
def test_a_cluster_needs_slaves_with_different_names(
    tmp_path: Path, slaves: list[SlaveConfig]
) -> None:
    save_config(tmp_path / "cluster.json", msgspec.structs.replace(CONFIG, slaves=slaves))
    with pytest.raises(InvalidInput, match="each process needs its own name"):
        load_config(tmp_path / "cluster.json")


def test_a_slave_is_found_by_its_name() -> None:
    assert CONFIG.slave("slave-1").port == 3
    with pytest.raises(InvalidInput, match="no slave named slave-2"):
        CONFIG.slave("slave-2")
    assert [place.port for place in CONFIG.places()] == [2, 3]


def test_a_secret_that_other_users_can_read_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "secret"
    create_secret(path)
    assert len(load_secrets(path)[0]) == 32
    path.chmod(0o644)
    with pytest.raises(InvalidInput, match="readable by others"):
        load_secrets(path)


def test_a_url_has_brackets_around_an_ipv6_address() -> None:
    assert Endpoint("10.0.0.1", 8545).url == "http://10.0.0.1:8545"
    assert Endpoint("fd00::1", 8545).url == "http://[fd00::1]:8545"


def edited(tmp_path, change):
    path = tmp_path / "cluster.json"
    fields = msgspec.json.decode(msgspec.json.encode(CONFIG))
    change(fields)
    path.write_bytes(msgspec.json.encode(fields))
    return path


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (lambda f: f["slaves"][1].update(port=99_999), "slave-1 has port 99999"),
        (
            lambda f: f["gateways"][0]["admin"].update(port=-1),
            "admin port of gateway-0 has port -1",
        ),
        (lambda f: f["slaves"][1].update(port=1), "master-0 and slave-1 both have port 1"),
        (lambda f: f["slaves"][1].update(port=2, host="localhost"), "slave-0 and slave-1 both"),
        (lambda f: f["gateways"][0].update(port=3, host="::"), "slave-1 and gateway-0 both"),
        (
            lambda f: f.update(replicas=3),
            "replicas is 3, which needs as many slaves, but there are 2",
        ),
        (lambda f: f.update(replicas=2), "replicas is 1, 3 or 5"),
        (lambda f: f.update(keep_blocks=0), "keep_blocks is '0'"),
        (lambda f: f.update(keep_block="30d"), "unknown field `keep_block`"),
    ],
)
def test_what_cannot_run_is_refused_by_name(tmp_path, change, words):
    with pytest.raises(InvalidInput, match=words):
        load_config(edited(tmp_path, change))


def test_hosts_may_have_the_same_ports_and_replace_their_slaves(tmp_path):
    def spread(fields):
        fields["replicas"] = 3
        for number, slave in enumerate(fields["slaves"]):
            slave.update(host=f"10.0.0.{number + 1}", port=2)

    path = edited(tmp_path, spread)
    with pytest.raises(InvalidInput, match="replicas is 3"):
        load_config(path)
    (tmp_path / "master-0").mkdir()
    assert [slave.port for slave in load_config(path).slaves] == [2, 2]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-be"])
def test_a_file_from_another_editor_says_the_same(tmp_path, encoding):
    path = tmp_path / "cluster.json"
    save_config(path, CONFIG)
    text = path.read_text().replace('"port": 2', '"port": "2"').replace("{", "{ // ours", 1)
    path.write_bytes(text.replace("\n", "\r\n").encode(encoding))
    assert load_config(path) == CONFIG


def test_malformed_json_is_refused_with_its_line(tmp_path):
    (tmp_path / "cluster.json").write_text('{ /* one\ntwo */\n"replicas": NaN}')
    with pytest.raises(InvalidInput, match=r"\(line 3\)"):
        load_config(tmp_path / "cluster.json")
