"""The cache of machine code, and the choice of the interpreter."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import ROOT
from cluster.runtime import engine
from cluster.runtime.engine import CACHED_MAX, cache_folder, cached, wanted_engine
from quarkparsec import limits
from quarkparsec.errors import InvalidInput
from quarkparsec.kernels.running import has_machine_code
from quarkparsec.kernels.subset import Record, entry


@pytest.fixture
def folder(tmp_path):
    assert cached(tmp_path / "cache", "name", lambda: b"first") == b"first"
    return tmp_path / "cache"


def test_code_is_made_once_and_kept_privately(folder):
    assert cached(folder, "name", lambda: b"second") == b"first"
    assert cached(folder, "another", lambda: b"second") == b"second"
    assert {path.stat().st_mode & 0o077 for path in (folder, *folder.iterdir())} == {0}


def test_of_those_that_start_together_only_one_compiles(tmp_path):
    made = []

    def make():
        made.append(os.urandom(8))
        return made[-1]

    with ThreadPoolExecutor(8) as threads:
        assert {*threads.map(lambda _: cached(tmp_path / "new", "name", make), range(8))} == {
            made[0]
        }
    assert len(made) == 1


@pytest.mark.parametrize(
    "spoil",
    [
        lambda path: path.write_bytes(path.read_bytes()[:-1]),
        lambda path: path.write_bytes(b""),
        lambda path: path.chmod(0o666),
        lambda path: path.symlink_to(path.rename(path.with_name("elsewhere"))),
    ],
    ids=["cut off", "empty", "writable by others", "a link"],
)
def test_a_file_that_can_not_be_trusted_is_replaced(folder, spoil):
    spoil(next(folder.iterdir()))
    assert cached(folder, "name", lambda: b"second") == b"second"
    assert cached(folder, "name", lambda: b"third") == b"second"


@pytest.mark.parametrize("whose", ["everybody's", "another user's"])
def test_a_folder_of_others_is_neither_read_nor_written(folder, whose, monkeypatch, caplog):
    caplog.set_level("INFO")
    before = [path.read_bytes() for path in folder.iterdir()]
    if whose == "everybody's":
        folder.chmod(0o1777)
    else:
        monkeypatch.setattr(engine.os, "geteuid", lambda: folder.stat().st_uid + 1)
    assert cached(folder, "name", lambda: b"second") == b"second"
    assert [path.read_bytes() for path in folder.iterdir()] == before
    assert f"can't be cached in {folder} (others can write to it)" in caplog.text


def test_the_engine_works_without_a_cache_folder(folder):
    assert cached(next(folder.iterdir()) / "below a file", "name", lambda: b"new") == b"new"


def test_old_files_are_removed(folder):
    for number in range(CACHED_MAX + 3):
        cached(folder, str(number), bytes)
    assert len([*folder.iterdir()]) == CACHED_MAX


def test_the_folder_follows_the_environment(monkeypatch):
    monkeypatch.setenv("HOME", "/home")
    monkeypatch.setenv("XDG_CACHE_HOME", "not absolute")
    monkeypatch.delenv("CACHE_DIRECTORY", raising=False)
    assert str(cache_folder()) == "/home/.cache/quarkparsec"
    monkeypatch.setenv("XDG_CACHE_HOME", "/caches")
    assert str(cache_folder()) == "/caches/quarkparsec"
    monkeypatch.setenv("CACHE_DIRECTORY", "/service")
    assert str(cache_folder()) == "/service"


def test_an_unknown_engine_is_refused(monkeypatch):
    monkeypatch.setenv(engine.VARIABLE, "fast")
    with pytest.raises(InvalidInput, match="must be native or plain, not 'fast'"):
        wanted_engine()


@pytest.mark.slow
def test_the_launcher_refuses_it_before_it_starts_anything(tmp_path):
    command = [sys.executable, ROOT / "scripts/run_cluster.py", "--data-dir", tmp_path / "data"]
    wrong = {**os.environ, engine.VARIABLE: "fast"}
    ended = subprocess.run([*command, "--port", "0"], env=wrong, capture_output=True, timeout=120)
    assert (ended.returncode, [*tmp_path.iterdir()]) == (2, [])
    assert b"must be native or plain" in ended.stderr


@pytest.mark.slow
def test_without_llvmlite_the_plain_interpreter_runs():
    program = (
        "import sys; sys.modules['llvmlite'] = None; from cluster.runtime.engine import start_engine;"
        "print(*start_engine())"
    )
    unset = {**os.environ, engine.VARIABLE: ""}
    said = subprocess.check_output([sys.executable, "-c", program], env=unset, text=True)
    assert said.startswith("plain ")
    assert "llvmlite" in said


@pytest.mark.slow
def test_a_later_start_compiles_nothing(compiler):
    program = (
        "import sys; from cluster.runtime.engine import start_engine; "
        "print(start_engine().name, 'quarkparsec.kernels.compiler' in sys.modules)"
    )
    unset = {**os.environ, engine.VARIABLE: ""}
    _, later = (
        subprocess.check_output([sys.executable, "-c", program], env=unset, text=True)
        for _ in range(2)
    )
    assert later == "native False\n"


@pytest.fixture
def compiler():
    return pytest.importorskip("quarkparsec.runners.evm.native.compiler")


@pytest.mark.parametrize(("words", "obstacle"), [("bad\nobject", "bad"), ("", "RuntimeError")])
def test_after_an_error_of_llvm_the_plain_interpreter_runs(compiler, monkeypatch, words, obstacle):
    def fail():
        raise RuntimeError(words)

    monkeypatch.delenv(engine.VARIABLE, raising=False)
    monkeypatch.setattr(compiler, "target", fail)
    monkeypatch.setattr(engine, "load_machine", engine.load_machine.__wrapped__)
    assert engine.start_engine.__wrapped__() == ("plain", obstacle)


def test_another_release_or_limit_gets_machine_code_of_its_own(compiler, monkeypatch):
    targets = {compiler.target()}
    monkeypatch.setattr(compiler, "RELEASE", "99.0.0")
    targets.add(compiler.target())
    for name in ("STACK_WORDS_MAX", "BLOCK_HASH_WINDOW", "GAS_PER_DEADLINE_CHECK"):
        monkeypatch.setattr(limits, name, 7)
        targets.add(compiler.target())
    assert len(targets) == 5


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "words", "seconds"),
    [
        ("llvmlite", "the plain interpreter (", 7),
        ("blake2b", "blake2b-py is missing", 190),
        ("mclbn256", "mclbn256 is missing", 160),
        ("btclib_secp256k1", "btclib-secp256k1 is missing", 60),
        ("sha3", "safe-pysha3 is missing", 3),
    ],
)
def test_a_node_on_a_fallback_says_what_a_stranger_could_do(module, words, seconds):
    program = f"import sys; sys.modules[{module!r}] = None; from cluster.runtime import engine; "
    program += "engine.warn_of_fallbacks()"
    unset = {**os.environ, engine.VARIABLE: "", "ETH_HASH_BACKEND": "pycryptodome"}
    command = [sys.executable, "-c", program]
    said = subprocess.check_output(command, env=unset, text=True, stderr=subprocess.STDOUT)
    (line,) = [line for line in said.splitlines() if words in line]
    assert f"can hold up all blocks for about {seconds} seconds" in line


def test_a_node_with_all_libraries_says_nothing(caplog, monkeypatch):
    monkeypatch.setattr(engine, "start_engine", lambda: engine.Engine("native"))
    monkeypatch.setattr(engine, "FAILURES", {})
    engine.warn_of_fallbacks()
    assert not caplog.records
    monkeypatch.setattr(engine, "start_engine", lambda: engine.Engine("plain"))
    engine.warn_of_fallbacks()
    assert "QUARKPARSEC_ENGINE says so" in caplog.text


@pytest.mark.parametrize("wanted", ["debug", "plain"])
def test_no_kernel_is_compiled_if_the_environment_asks_for_python(wanted, monkeypatch):
    class Untranslatable(Record):
        @entry
        def stop(self) -> None:
            sorted("no kernel may call this")

    monkeypatch.setenv(engine.VARIABLE, wanted)
    engine.load_kernels([Untranslatable])
    assert not has_machine_code(Untranslatable)


OPTIONAL = ("llvmlite", "blake2b", "mclbn256", "btclib_secp256k1", "sha3")
USE_ALL = """
from cluster.runtime import engine
from quarkparsec.crypto import keccak, secp256k1
from quarkparsec.runners.evm.precompiles import alt_bn128, blake2f
engine.warn_of_fallbacks()
key = keccak.keccak(b"key")
signer = secp256k1.recover_public_key(key, secp256k1.signer_of(key)(key))
product = alt_bn128.multiply((1).to_bytes(32) + (2).to_bytes(32) + key)
print((key + signer + product + blake2f.run(bytes(213))).hex())
"""
HOLLOW = """
class Hollow:
    def __call__(self, *_): raise AttributeError("undefined symbol")
    def __getattr__(self, _): return self
def __getattr__(name):
    if name.startswith("__"): raise AttributeError(name)
    return Hollow()
"""
"""A library that can be imported, but does nothing."""


def use_all(*folders):
    paths = os.pathsep.join(map(str, (*folders, ROOT)))
    variables = {**os.environ, engine.VARIABLE: "", "ETH_HASH_BACKEND": "", "PYTHONPATH": paths}
    command = [sys.executable, "-c", USE_ALL]
    done = subprocess.run(command, env=variables, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.slow
@pytest.mark.parametrize(
    "source",
    [
        "raise AttributeError('undefined symbol')",
        "raise BaseException('undefined symbol')",
        HOLLOW,
    ],
    ids=["error", "panic", "hollow"],
)
def test_any_failure_of_a_library_leads_to_its_fallback_and_is_named(tmp_path, source):
    for module in OPTIONAL:
        (tmp_path / module).mkdir()
        for name in ("__init__", "binding", "ir", "mclbn256", "_libsecp256k1", "context"):
            (tmp_path / module / f"{name}.py").write_text(source)
    broken = use_all(tmp_path)
    assert broken.stdout == use_all().stdout
    warnings = broken.stderr.splitlines()
    assert len(warnings) == len(OPTIONAL)
    assert all("can't be loaded (" in line for line in warnings[1:])
    assert source is HOLLOW or all("(undefined symbol)" in line for line in warnings)
