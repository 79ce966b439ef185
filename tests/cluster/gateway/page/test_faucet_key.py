"""The faucet's key is read as people save it, and a damaged one is refused before anybody asks for money."""

import pytest

from cluster.bus.identity import load_identity
from cluster.gateway.page.faucet_key import FAUCET_FILE, load_faucet_key
from cluster.local.directory.layout import DataDirectory, Options
from quarkparsec.errors import InvalidInput

KEY = "0x" + "12" * 32


def load(folder, contents):
    directory = DataDirectory(folder)
    (gateway,) = directory.prepare(Options(None, None, None, 8545, 8546, None)).gateways
    (folder / FAUCET_FILE).write_bytes(contents)
    return load_faucet_key(load_identity(directory.config), gateway)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_key_may_have_any_usual_encoding(tmp_path, encoding):
    assert load(tmp_path, f"{KEY}\r\n".encode(encoding)) == b"\x12" * 32


@pytest.mark.parametrize("text", [KEY[:20], KEY[:21], KEY + "12", "00" * 32, "ff" * 32, ""])
def test_a_damaged_key_is_refused_and_not_shown(tmp_path, text):
    with pytest.raises(InvalidInput, match=r"faucet.key must hold a valid .* digits$"):
        load(tmp_path, text.encode())
