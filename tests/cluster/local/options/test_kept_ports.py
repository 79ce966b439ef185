"""A follower comes back on the ports that it had, unless its command line names others."""

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cluster.configuration.cluster_file import save_config
from cluster.local import launcher
from cluster.local.directory.layout import DataDirectory, Options
from quarkparsec.errors import Rejected


@pytest.mark.parametrize(
    ("follows", "flags", "ports"),
    [
        (True, "", (9545, 9600)),
        (True, "--port 8545", (8545, 9600)),
        (True, "--admin-port 7000", (9545, 7000)),
        (True, "--port 9600", (9600, 8546)),
        (True, "--port 0", (0, 0)),
        (True, "--clean", (8545, 8546)),
        (False, "", (8545, 8546)),
    ],
)
def test_the_ports_of_a_second_start(tmp_path, monkeypatch, follows, flags, ports):
    def stop_here(options):
        raise Rejected(str(tuple(options.rpc_ports)))

    directory = DataDirectory(tmp_path)
    config = directory.prepare(Options(None, None, None, 9545, 9600, None))
    if follows:
        save_config(directory.config, replace(config, follow=("http://127.0.0.1:1",)))
    monkeypatch.setattr(launcher, "check_options", stop_here)
    said = CliRunner().invoke(launcher.main, ["--data-dir", str(tmp_path), *flags.split()]).output
    assert said == f"Error: {ports}\n"
