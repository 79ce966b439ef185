"""Solidity is compiled once for each text, and the compiler's refusal is shown."""

import shutil
import sys

import pytest
from benchmarks import solidity

from quarkparsec.errors import Unavailable


def test_a_source_is_compiled_again_only_if_it_has_changed(tmp_path, monkeypatch):
    texts = []

    def compile_it(source, *_):
        texts.append(source.read_text())
        return {"A": source.read_bytes().hex()}

    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setattr(solidity, "_compile", compile_it)
    source = tmp_path / "a.sol"
    for text in ("one", "one", "two"):
        source.write_text(text)
        assert solidity.compiled.__wrapped__(source) == {"A": text.encode()}
    assert texts == ["one", "two"]


@pytest.mark.skipif(shutil.which("npm") is None, reason="the compiler comes from npm")
def test_a_mistake_is_shown_in_the_compilers_words(tmp_path):
    (tmp_path / "a.sol").write_text("contract A is Missing {}")
    with pytest.raises(Unavailable, match=r"(?s)can't compile a.sol.*Identifier not found"):
        solidity.compiled(tmp_path / "a.sol")


def test_without_node_js_it_says_what_to_install(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    (tmp_path / "a.sol").write_text("contract NeverCompiled {}")
    with pytest.raises(Unavailable, match=r"install Node\.js"):
        solidity.compiled(tmp_path / "a.sol")
