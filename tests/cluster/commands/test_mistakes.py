"""A mistake on the command line is named before anything happens."""

import pytest
from click.testing import CliRunner

from cluster.commands.entry import main

BOB = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
SEND = "send --devnet-account 0 --to"


@pytest.mark.parametrize(
    ("line", "words"),
    [
        (f"{SEND} {BOB[:-1]}9", "wrong checksum"),
        (f"{SEND} {BOB[:-1]}900000001", "wrong checksum"),
        (f"{SEND} {BOB} --data-dir none", "cannot read none/cluster.json"),
        (f"{SEND} {BOB.lower()} --data-dir none", "cannot read none/cluster.json"),
        (f"{SEND} {BOB} --data-dir none --url there", "either --url or --data-dir"),
        ("loadtest --data-dir none", "cannot read none/cluster.json"),
        (
            f"new-genesis --chain-id 5000 --shards 512 --fund {BOB}=1 --output g.json",
            "maximum of 256",
        ),
        ("staus", "No such command 'staus'. Did you mean 'status'?"),
        ("change-rule --yes", "Did you mean 'change-rules'"),
        ("xyzzy", "No such command 'xyzzy'.\n"),
        ("run --port 0 --shards 3", "'--shards': 3 is not a power of two"),
        ("--port 0 --shards 512", "maximum of 256"),
        ("--port 0 --shards 512 --http.vhosts http://node:8545", "without scheme and port"),
        ("--port 0 --shards 512 --http.corsdomain app.example", "such as https://app.example"),
    ],
)
def test_a_mistake_is_named(line, words, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(main, line.split())
    assert (result.exit_code, words in result.output) == (2, True), result.output
    assert not list(tmp_path.rglob("*.json"))


@pytest.mark.parametrize(
    ("line", "same"),
    [("help", "--help"), ("help status", "status --help"), ("version", "--version")],
)
def test_help_and_version_also_work_as_commands(line, same):
    result, expected = (CliRunner().invoke(main, words.split()) for words in (line, same))
    assert (result.exit_code, result.output) == (0, expected.output)
