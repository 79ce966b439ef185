"""What an etcd member is started with: addresses to listen at, and no foreign settings."""

import os
import socket

import pytest
import yaml
from click.testing import CliRunner
from cryptography import x509

from cluster.commands.entry import main
from cluster.configuration.cluster_file import load_config
from cluster.etcd import member
from cluster.local.directory.etcd_member import mark_as_new
from cluster.local.directory.hosts import loopback_names
from quarkparsec.errors import Unavailable


@pytest.fixture
def names(monkeypatch):
    """All that the resolver knows."""
    known, resolve = (
        {"node-a": ["127.0.0.1"], "node-b": ["2001:db8::2", "192.0.2.2"]},
        socket.getaddrinfo,
    )

    def look_up(host, port, **options):
        options["flags"] = socket.AI_NUMERICHOST
        return [resolve(each, port, **options)[0] for each in known.get(host, [host])]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    monkeypatch.setattr(member, "etcd_members_here", lambda _: ["etcd-0"])
    monkeypatch.setattr(member, "address_towards", lambda _: known["node-a"][0])
    return known


@pytest.fixture
def folder(tmp_path, names):
    line = f"new-cluster --genesis devnet --data-dir {tmp_path}/data node-a node-b node-c"
    result = CliRunner().invoke(main, line.split())
    assert result.exit_code == 0, result.output
    mark_as_new([tmp_path / "data/etcd/member"])
    return tmp_path / "data"


def start(folder, monkeypatch):
    """The flags and the environment that etcd would get."""
    started = []
    monkeypatch.setattr(member, "check_installed", lambda: None)
    monkeypatch.setattr(os, "execvpe", lambda _, *given: started.extend(given))
    member.run_etcd_member(folder / "cluster.json", "etcd-0", "info")
    return dict(each[2:].split("=", 1) for each in started[0][1:]), started[1]


@pytest.mark.parametrize("address", ["127.0.0.9", "[::1]"])
def test_a_member_is_known_by_its_name_and_listens_at_its_present_address(
    folder, names, monkeypatch, address
):
    names["node-a"] = [address.strip("[]")]
    flags, _ = start(folder, monkeypatch)
    assert {name: url for name, url in flags.items() if name.endswith("-urls")} == {
        "listen-client-urls": f"https://{address}:2379",
        "listen-peer-urls": f"https://{address}:2380",
        "advertise-client-urls": "https://node-a:2379",
        "initial-advertise-peer-urls": "https://node-a:2380",
    }
    names.clear()
    with pytest.raises(Unavailable, match="node-a is unknown"):
        start(folder, monkeypatch)


def test_an_operators_file_has_an_address_even_for_an_unknown_name(folder):
    files = [yaml.safe_load((folder / f"etcd/node-{each}.yml").read_text()) for each in "bc"]
    urls = [each["listen-peer-urls"] for each in files]
    assert urls == ["https://192.0.2.2:2380", "https://0.0.0.0:2380"]


def test_a_name_for_loopback_is_noticed_unless_all_hosts_are_this_machine(folder, names):
    config = load_config(folder / "cluster.json")
    assert loopback_names(config) == ["node-a"]
    names |= {"node-b": ["127.0.0.2"], "node-c": ["127.0.0.3"]}
    assert loopback_names(config) == []


def test_etcd_gets_no_proxy_and_no_settings_from_the_environment(folder, monkeypatch):
    withheld = {"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "ETCD_NAME", "ETCD_CONFIG_FILE"}
    kept = {"ETCD_UNSUPPORTED_ARCH", "GOMAXPROCS"}
    for name in withheld | kept:
        monkeypatch.setenv(name, "1")
    assert start(folder, monkeypatch)[1].keys() & (withheld | kept) == kept


def certified(path):
    certificate = x509.load_pem_x509_certificate(path.read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return {str(name.value) for name in names}


def test_a_members_certificate_names_the_address_from_which_its_packets_leave(folder, monkeypatch):
    assert start(folder, monkeypatch)[0]["peer-cert-file"] == str(folder / "etcd/cert.pem")
    for source in ("127.0.0.7", "127.0.0.8"):
        monkeypatch.setattr(member, "address_towards", lambda _, source=source: source)
        flags, _ = start(folder, monkeypatch)
        assert certified(folder / flags["peer-cert-file"]) == {"node-a", source}


def test_an_operators_file_gets_such_a_certificate_once(folder, monkeypatch):
    own = member.EtcdMember(folder, load_config(folder / "cluster.json").etcd, "etcd-0")
    assert not own.certify_sources()
    monkeypatch.setattr(member, "address_towards", lambda _: "127.0.0.7")
    assert [own.certify_sources(), own.certify_sources()] == [True, False]
    files = yaml.safe_load(own.configuration.read_text())["peer-transport-security"]
    assert certified(folder / files["cert-file"]) == {"node-a", "127.0.0.7"}
    assert (files["key-file"], files["trusted-ca-file"]) == (files["cert-file"], "etcd/cert.pem")
