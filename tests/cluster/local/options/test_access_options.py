"""Users and TLS are kept from one start to the next, reach every host, and are checked before a start."""

import ssl

import click
import pytest
from click.testing import CliRunner
from msgspec import UNSET

from cluster.access.certificates import watch_certificate
from cluster.access.tokens import make_token
from cluster.access.users import Users
from cluster.commands.operating import new_cluster
from cluster.configuration.cluster_file import Authentication, load_config
from cluster.hosts.bundle import unpack
from cluster.local.directory import own_urls
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.local.options.flags import changes_of, flags
from quarkparsec.errors import InvalidInput
from tests.cluster.access.keys import write_certificate
from tests.cluster.devnet import ORDINARY


def start(folder, *words):
    """`words`: the flags without `--rpc-http-`."""
    command = click.command()(flags("Users and TLS")(lambda **options: changes_of(options)))
    changes = command([f"--rpc-http-{each}" for each in words], standalone_mode=False)
    options = ORDINARY._replace(rpc_port=0, admin_port=0, changes=changes)
    return DataDirectory(folder / "data").prepare(options)


def test_without_them_the_file_stays_one_that_earlier_releases_read(tmp_path):
    start(tmp_path, "api-methods-no-auth=")
    text = (tmp_path / "data/cluster.json").read_text()
    assert "authentication" not in text
    assert "tls" not in text
    assert not (tmp_path / "data/token.key").exists()


def test_settings_and_the_key_are_kept_until_they_are_turned_off(tmp_path):
    tls = write_certificate(tmp_path)
    start(
        tmp_path,
        "api-methods-no-auth=eth_chainId",
        f"tls-cert-file={tls.cert}",
        f"tls-key-file={tls.key}",
    )
    key = (tmp_path / "data/token.key").read_bytes()
    kept = start(tmp_path)
    assert (kept.authentication, kept.tls) == (Authentication(open_methods=("eth_chainId",)), tls)
    off = start(tmp_path, "authentication-enabled=false", "tls-enabled=false")
    assert (off.authentication, off.tls) == (UNSET, UNSET)
    assert (tmp_path / "data/token.key").read_bytes() == key


def test_a_mistake_is_named_before_anything_is_written(tmp_path):
    missing = tmp_path / "missing.pem"
    for asked, reason in [
        (["tls-enabled"], "TLS needs both"),
        ([f"tls-cert-file={missing}"], "TLS needs both"),
        ([f"tls-cert-file={missing}", f"tls-key-file={missing}"], "can't read .*missing.pem"),
        ([f"authentication-jwt-public-key-file={missing}"], "can't read .*missing.pem"),
        (["authentication-jwt-algorithm=ES256"], "public-key-file, which is missing"),
    ]:
        with pytest.raises(InvalidInput, match=reason):
            start(tmp_path, *asked)
        assert not (tmp_path / "data").exists()


def test_a_token_of_one_host_works_at_a_host_from_the_bundle(tmp_path, monkeypatch):
    tls, first, second = write_certificate(tmp_path), tmp_path / "first", tmp_path / "second"
    line = f"""--genesis devnet --data-dir {first} --bundle {tmp_path}/b.tgz 10.0.0.1 10.0.0.2 10.0.0.3
        --rpc-http-authentication-enabled --rpc-http-tls-cert-file {tls.cert} --rpc-http-tls-key-file {tls.key}"""
    assert CliRunner().invoke(new_cluster.main, line.split()).exit_code == 0
    unpack(tmp_path / "b.tgz", DataDirectory(second), Rollback())
    config = load_config(second / "cluster.json")
    token = make_token(first, config.authentication, "ann", ["*:*"], 600)
    assert Users(second, config.authentication).identify(token).client_name == "user ann"
    monkeypatch.setattr(own_urls, "is_ours", lambda host: host == "10.0.0.2")
    urls = [own_urls.admin_url(second, config, each) for each in config.gateways]
    assert urls[0].startswith("https://10.0.0.1:8546#sha256=")
    assert urls[1] == "https://10.0.0.2:8546#this-machine"


@pytest.mark.parametrize("name", ["authentication", "tls"])
def test_either_setting_is_switched_off_without_the_other(tmp_path, name):
    tls = write_certificate(tmp_path)
    start(
        tmp_path, "authentication-enabled", f"tls-cert-file={tls.cert}", f"tls-key-file={tls.key}"
    )
    config = start(tmp_path, f"{name}-enabled=false")
    assert (bool(config.authentication), bool(config.tls)) == (name == "tls", name != "tls")


def test_tls_has_at_least_version_1_2(tmp_path):
    context = watch_certificate(tmp_path, write_certificate(tmp_path))()
    assert context.minimum_version == ssl.TLSVersion.TLSv1_2


def test_a_clean_start_deletes_the_users_with_their_key_and_withdrawals(tmp_path):
    start(tmp_path, "authentication-enabled")
    (tmp_path / "data/withdrawn-tokens.txt").touch()
    DataDirectory(tmp_path / "data").clear()
    assert not start(tmp_path).authentication
    assert not list((tmp_path / "data").glob("*token*"))
