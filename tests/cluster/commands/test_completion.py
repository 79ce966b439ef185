"""Tab completes a command line in real shells, after the line that the help tells people to add."""

import os
import pty
import re
import select
import shutil
import subprocess
import sys
from contextlib import contextmanager
from unittest.mock import Mock

import click
import pytest
from click.testing import CliRunner

from cluster import ROOT
from cluster.commands import completion
from cluster.commands.entry import main
from tests.command import install_command
from tests.patience import PATIENCE_S

pytestmark = pytest.mark.slow

SHELLS = {"bash": "--norc", "zsh": "--no-rcs", "fish": "--private"}
COMPLETED = {
    "resh": "reshard",
    "completion f": "completion fish",
    "compile-lua --list": "compile-lua --list-examples",
    "compile-lua --example=to": "compile-lua --example=token",
    "compile-lua my": "compile-lua my file.lua",
    "compile-lua 'my f": "compile-lua my file.lua",
    "new-genesis --output=folder/in": "new-genesis --output=folder/inner.json",
    "new-genesis --base testn": "new-genesis --base testnet",
    "completion my": "completion my",
}


@contextmanager
def terminal(shell, folder):
    """Yields a function that types a line, and returns what the shell then prints between `<<` and `>>`."""
    if not (shutil.which(shell) and shutil.which("setsid")):
        pytest.skip(f"needs {shell} and setsid")
    # Without this folder, fish starts a program that reads all manual pages.
    (folder / ".local/share/fish/generated_completions").mkdir(parents=True)
    (folder / "show").write_text('#!/bin/sh\necho "<<$*>>"\n')
    (folder / "show").chmod(0o755)
    ours, theirs = pty.openpty()
    path = os.pathsep.join([str(folder), os.path.dirname(sys.executable), os.environ["PATH"]])
    process = subprocess.Popen(
        ["setsid", "--ctty", shell, SHELLS[shell], "-i"],
        cwd=folder,
        env={"HOME": str(folder), "PATH": path, "TERM": "dumb", "LANG": "C.UTF-8"},
        **dict.fromkeys(("stdin", "stdout", "stderr"), theirs),
    )

    def enter(keys):
        os.write(ours, f"{keys}\n".encode())
        said = b""
        while not (found := re.search(rb"<<(.*)>>", said)):
            assert select.select([ours], [], [], PATIENCE_S)[0], said
            said += os.read(ours, 4096)
        return found[1].decode()

    try:
        yield enter
    finally:
        process.kill()
        process.wait()
        os.close(ours)
        os.close(theirs)


@pytest.mark.parametrize("program", ["quarkparsec", "scripts/quarkparsec"])
@pytest.mark.parametrize("shell", SHELLS)
def test_tab_completes_commands_options_choices_and_paths(shell, program, tmp_path):
    if program == "quarkparsec":
        install_command(tmp_path)
    (tmp_path / "scripts").symlink_to(ROOT / "scripts")
    (tmp_path / "folder").mkdir()
    for name in ("my file.lua", "folder/inner.json"):
        (tmp_path / name).touch()
    setup = re.search(rf"(.*completion {shell}.*)#", completion.main.help)[1]
    with terminal(shell, tmp_path) as enter:
        enter(f"{setup.replace('quarkparsec', program)}; show")
        for typed, whole in COMPLETED.items():
            # Ctrl-A goes to the beginning of the line.
            assert enter(f"{program} {typed}\t\x01show ") == f"{program} {whole}"


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("--in-m", "--in-memory"),
        ("--ver", "--version"),
        ("--dev --replicas ", "1 3 5"),
        ("--data-dir 'my f", ":paths"),
        ("run --genesis ", "devnet testnet :paths"),
        ("run --rpc-http-tls-enabled --sync s", "snap"),
        ("run --port wrong --no-p", "--no-page"),
        ("log ", "leave refill"),
        ("log refill --con", "--config"),
        ("__", ""),
    ],
)
def test_the_candidates_of_a_line(line, words):
    result = CliRunner().invoke(
        main, ["__complete", f"quarkparsec {line}"], catch_exceptions=False
    )
    assert [each.split("\t")[0] for each in result.output.splitlines()] == words.split()


@pytest.mark.parametrize("program", ["~/bin/quarkparsec", "python3 $HOME/scripts/quarkparsec"])
@pytest.mark.parametrize("shell", SHELLS)
def test_tab_completes_behind_aliases(shell, program, tmp_path):
    (tmp_path / "bin").mkdir()
    install_command(tmp_path / "bin")
    (tmp_path / "scripts").symlink_to(ROOT / "scripts")
    aliases = {"quarkparsec": program, "qp": "quarkparsec", "qlua": "quarkparsec compile-lua"}
    setup = re.search(rf"(.*completion {shell}.*)#", completion.main.help)[1]
    with terminal(shell, tmp_path) as enter:
        for name, meaning in aliases.items():
            enter(f"alias {name}='{meaning}'; show")
        enter(f"{setup}; show")
        assert enter("quarkparsec resh\t\x01show ") == "quarkparsec reshard"
        assert enter("qp completion f\t\x01show ") == "qp completion fish"
        assert enter("qlua --list\t\x01show ") == "qlua --list-examples"
        if shell == "zsh":
            enter("setopt complete_aliases; show")
            assert enter("quarkparsec completion f\t\x01show ") == "quarkparsec completion fish"


@pytest.mark.parametrize("shell", SHELLS)
def test_tab_completes_behind_launchers_and_aliases_of_aliases(shell, tmp_path):
    program = ROOT / "scripts/quarkparsec"
    aliases = {
        "qa": f"FOO=1 {program}",
        "qb": f"nice {program}",
        "qc": f"python3 {program}",
        "qd": "qb",
    }
    setup = re.search(rf"(.*completion {shell}.*)#", completion.main.help)[1]
    with terminal(shell, tmp_path) as enter:
        for name, meaning in aliases.items():
            enter(f"alias {name}='{meaning}'; show")
        enter(f"{setup.replace('quarkparsec', str(program))}; show")
        for name in aliases:
            assert enter(f"{name} resh\t\x01show ") == f"{name} reshard"


def commands_below(group, line):
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        yield f"{line} {name}", command
        if isinstance(command, click.Group):
            yield from commands_below(command, f"{line} {name}")


def test_completing_runs_no_callback_or_converter_of_any_option(monkeypatch):
    """Some read a file, and a named pipe would block the shell."""
    called = Mock()
    for line, command in commands_below(main, "quarkparsec"):
        options = [option for option in command.params if isinstance(option, click.Option)]
        for option in options:
            monkeypatch.setattr(option, "callback", called)
            monkeypatch.setattr(
                option, "type", click.types.FuncParamType(lambda text: called(text))
            )
        given = " ".join(f"{option.opts[0]}=1" for option in options if not option.is_flag)
        result = CliRunner().invoke(main, ["__complete", f"{line} {given} --hel"])
        assert ("--help" in result.output, called.call_count) == (True, 0), line
