"""Who may use the JSON-RPC servers is an option, and is kept."""

from pathlib import Path
from typing import Any

import click
import pytest
from click.testing import CliRunner

from cluster.configuration.cluster_file import GatewayConfig, load_config, save_config
from cluster.local.directory.layout import DataDirectory, Options
from cluster.local.options.changes import with_changes
from cluster.local.options.flags import changes_of
from cluster.local.options.flags import flags as add_flags
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.limits import RPC_BUDGET_PER_SECOND
from tests.cluster.free_port import free_port


def of_gateways(**fields):
    return {f"gateways.{name}": value for name, value in fields.items()}


def parsed(*arguments: str) -> dict | str:
    """What a command with these arguments gets, or its output if they are refused."""
    found: list[dict] = []

    @click.command()
    @add_flags("Clients")
    def command(**options: Any) -> None:
        found.append(changes_of(options))

    result = CliRunner().invoke(command, arguments)
    return found[0] if found else result.output


def test_the_options_have_the_names_that_people_know() -> None:
    assert parsed() == of_gateways()
    assert (
        parsed("--host", "10.0.0.1")
        == parsed("--http.addr", "10.0.0.1")
        == of_gateways(host="10.0.0.1")
    )
    pages = parsed("--http.corsdomain", "https://a.example/, http://b.example:1")
    assert pages == of_gateways(origins=("https://a.example", "http://b.example:1"))
    assert parsed("--ws.origins", "https://a.example,http://b.example:1") == of_gateways(
        ws_origins=pages["gateways.origins"]
    )
    assert parsed("--http.vhosts", "node") == of_gateways(hosts=("localhost", "node"))
    assert parsed("--http.api", "eth,net", "--client-budget", "0") == of_gateways(
        apis=("eth", "net"), budget=0
    )


@pytest.mark.parametrize("flag", ["--http.api", "--ws.api"])
def test_namespaces_must_include_eth_and_lacking_ones_get_a_warning(flag: str) -> None:
    assert "eth must be among them" in str(parsed(flag, "net"))
    assert parsed(flag, "eth,miner,admin") == parsed(flag, "eth")
    command = click.command()(add_flags("Clients")(lambda **_: None))
    said = CliRunner().invoke(command, [flag, "eth,miner,admin"]).output
    assert said.startswith(f"Warning: {flag}: there is no namespace admin, miner; there are ")


@pytest.mark.parametrize(
    ("starts", "of_http", "of_sockets"),
    [
        (["HTTP a"], "a", "a"),
        (["WS a"], "a", "a"),
        (["HTTP a WS b"], "a", "b"),
        (["WS b HTTP a"], "a", "b"),
        (["HTTP a", "WS ab"], "a", "ab"),
        (["WS b", "HTTP ab"], "ab", "b"),
        (["HTTP ab", "WS b"], "b", "b"),
        (["WS ab", "HTTP a"], "a", "a"),
        (["HTTP a", "WS b"], "", "b"),
        (["HTTP ab", "HTTP ab WS b", ""], "ab", "b"),
        (["WS a", "WS b"], "b", "b"),
        (["HTTP ab WS ab", "WS b", ""], "b", "b"),
    ],
)
def test_a_list_that_is_given_alone_stands_in_for_the_other_or_narrows_it(
    tmp_path: Path, starts: list[str], of_http: str, of_sockets: str
) -> None:
    flags = {"HTTP": ("--http.api", "--http.corsdomain"), "WS": ("--ws.api", "--ws.origins")}
    apis = {"a": "eth,net", "b": "eth,debug", "ab": "eth,net,debug", "": "eth"}
    for words in map(str.split, starts):
        arguments = []
        for server, name in zip(words[::2], words[1::2], strict=True):
            pages = ",".join(f"https://{each}" for each in name)
            arguments += [flags[server][0], apis[name], flags[server][1], pages]
        options = Options(None, None, None, 8545, 8546, None, changes=parsed(*arguments))
        DataDirectory(tmp_path).prepare(options)
    (gateway,) = load_config(DataDirectory(tmp_path).config).gateways
    served = [",".join(gateway.namespaces(is_socket=each)) for each in (False, True)]
    assert served == [apis[of_http], apis[of_sockets]]
    assert gateway.policy.origins == {f"https://{each}" for each in of_http}
    assert gateway.policy.socket_origins == {f"https://{each}" for each in of_sockets}


@pytest.mark.parametrize(
    ("stored", "given", "kept"),
    [
        ("*", "https://a", "https://a"),
        ("*", "localhost", "localhost"),
        ("https://a", "*", "https://a"),
        ("https://A", "https://a", "https://A"),
        ("localhost,https://a", "localhost", "localhost"),
        ("localhost,https://a", "http://localhost:3000,https://b", "http://localhost:3000"),
    ],
)
def test_narrowing_knows_wildcards_and_is_told(tmp_path, capsys, stored, given, kept):
    for arguments in ("--http.corsdomain", stored), ("--ws.origins", given):
        options = Options(None, None, None, 8545, 8546, None, changes=parsed(*arguments))
        (gateway,) = DataDirectory(tmp_path).prepare(options).gateways
    assert gateway.origins == (kept,)
    warning = f"--ws.origins also narrows --http.corsdomain, to {kept};"
    assert capsys.readouterr().err.count(warning) == (kept != stored)


def test_what_was_asked_for_is_kept_at_the_next_start(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path / "data")
    ordinary = Options(None, None, None, free_port(), free_port(), None)
    (first,) = directory.prepare(ordinary).gateways
    assert (first.host, first.origins, first.client_budget) == ("127.0.0.1", ("localhost",), 0)
    asked = ordinary._replace(changes=of_gateways(host="10.0.0.1", hosts=("localhost", "Node")))
    (changed,) = directory.prepare(asked).gateways
    assert (changed.host, changed.policy.hosts) == ("10.0.0.1", {"localhost", "node", "10.0.0.1"})
    assert changed.client_budget == RPC_BUDGET_PER_SECOND
    assert changed.origins == first.origins
    assert directory.prepare(ordinary).gateways == [changed]


def test_trusted_proxies_are_kept_and_bring_the_budget_to_loopback(tmp_path: Path) -> None:
    def start(*arguments: str) -> GatewayConfig:
        rules = parsed(*arguments)
        assert isinstance(rules, dict)
        options = Options(None, None, None, 8545, 8546, None, changes=rules)
        return DataDirectory(tmp_path).prepare(options).gateways[0]

    start("--trusted-proxies", "127.0.0.1, 10.0.0.0/24")
    assert start().policy.proxies.trusts("10.0.0.7")
    assert start().client_budget == RPC_BUDGET_PER_SECOND
    assert not start("--trusted-proxies", "").policy.proxies.trusts("10.0.0.7")
    assert start().client_budget == 0


def test_a_proxy_is_an_address_or_a_network(tmp_path: Path) -> None:
    assert "is an address or a network" in str(parsed("--trusted-proxies", "nginx"))
    directory = DataDirectory(tmp_path)
    rules = of_gateways(trusted_proxies=("10.0.0.1/8",))
    options = Options(None, None, None, 8545, 8546, None)
    with pytest.raises(InvalidInput, match="host bits"):
        directory.prepare(options._replace(changes=rules))
    save_config(directory.config, with_changes(directory.prepare(options), rules, tmp_path))
    with pytest.raises(InvalidInput, match=r"cluster\.json: a trusted proxy .* host bits"):
        load_config(directory.config)
