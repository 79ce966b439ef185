"""Files are read up to their limits."""

import gzip
import io
import os
import re
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from cluster.access.certificates import client_context, load_client_certificate
from cluster.commands.entry import main
from cluster.commands.members.approving import read_proposal, read_signature
from cluster.disk import bounded
from quarkparsec.errors import InvalidInput


@pytest.fixture(params=["a sparse file", "a device"])
def huge(request, tmp_path):
    if request.param == "a device":
        return Path("/dev/zero")
    (path := tmp_path / "huge").touch(0o600)
    os.truncate(path, 2**31)
    return path


def test_a_stream_may_reach_its_limit_but_not_exceed_it():
    kind = bounded.FileKind("a test", 2**20 + 1)
    contents = bytes(kind.bytes_max)
    assert bounded.read_stream(io.BytesIO(contents), "input", kind) == contents
    with pytest.raises(
        OSError, match="input: it is too large for a test, with more than 1,048,577"
    ):
        bounded.read_stream(io.BytesIO(contents + b"x"), "input", kind)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-16-be", "utf-32", "gzip"])
def test_long_json_is_read_in_any_encoding(encoding):
    text = f'"{Random(0).randbytes(2**20).hex()}"'
    given = gzip.compress(text.encode(), 1) if encoding == "gzip" else text.encode(encoding)
    assert bounded.read_stream(io.BytesIO(given), "input", bounded.GENESIS_TEXT) == given


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "compile-lua {}",
        "verify {}",
        "add-key --password-file {}",
        "new-genesis --chain-id 7 --output new.json --base {}",
        "new-genesis --chain-id 7 --output new.json --allow-sender @{}",
    ],
)
def test_a_command_names_a_huge_file(line, huge, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(main, line.format(huge), catch_exceptions=False)
    assert result.exit_code == 2
    assert re.search(f"cannot read {huge}: it (is too large|holds binary data)", result.output)


def test_a_huge_file_is_no_proposal_or_signature(huge):
    with pytest.raises(InvalidInput, match="too large for a proposal"):
        read_proposal(huge, {})
    with pytest.raises(InvalidInput, match="too large for a token or a signature"):
        read_signature(f"@{huge}")


def test_openssl_gets_no_huge_file(huge):
    with pytest.raises(bounded.UnfitFile):
        client_context(huge)
    for cert, key in ((huge, None), (__file__, huge)):
        with pytest.raises(bounded.UnfitFile):
            load_client_certificate(client_context(None), cert, key)
