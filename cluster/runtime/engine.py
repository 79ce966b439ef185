"""Chooses the interpreter of a process that runs contracts, and keeps the native one's machine code between starts.

The cache is code that the node runs. So it is only used in a folder that belongs to the user, and to which nobody
else can write. Without such a folder, each process compiles for itself.
"""

from __future__ import (
    annotations,  # or `inspect.signature` would fail on the names that only mypy imports
)

import fcntl
import hashlib
import inspect
import logging
import os
import stat
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import cache, partial
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster import IS_MCL_REFUSED
from cluster.disk.durable import make_folder, write_file
from quarkparsec.errors import InvalidInput
from quarkparsec.kernels.running import constants_of, modules_of, use_machine_code
from quarkparsec.kernels.subset import Record
from quarkparsec.primitives.libraries import FAILURES, OptionalLibrary, first_line

if TYPE_CHECKING:
    from quarkparsec.runners.evm.native.interpreter import MachineCode

VARIABLE: Final = "QUARKPARSEC_ENGINE"
CACHED_MAX: Final = 48
"""The files in the cache, three for each release and kind of processor. The oldest ones are deleted."""

_SUFFIX: Final = ".evm"
_UNUSABLE: Final = "machine code can't be cached in %s (%s), so each start takes longer"
_DANGER: Final = (
    "%s: anybody who may send one transaction of 2^24 gas can hold up all blocks for about %d seconds, again and "
    "again. Don't open this node to strangers; see Fallbacks in docs/reference/platforms.md"
)

log = logging.getLogger("engine")


class Engine(NamedTuple):
    """The interpreter in use."""

    name: str
    """The name of the interpreter: "native" or "plain"."""
    obstacle: str = ""
    """Why the native one can't run."""


class _Library(NamedTuple):
    """A native library that has a fallback."""

    package: str
    module: str
    user: str
    """The module of `quarkparsec` that loads it."""
    work: str
    seconds: int
    """What the slowest 2²⁴ gas take without it, by `scripts/bench gas`."""


_PLAIN_S: Final = 7
_LIBRARIES: Final = (
    _Library("blake2b-py", "blake2b", "runners.evm.precompiles.blake2f", "BLAKE2F", 190),
    _Library(
        "mclbn256", "mclbn256", "runners.evm.precompiles.alt_bn128", "arithmetic on alt_bn128", 160
    ),
    _Library(
        "btclib-secp256k1", "btclib_secp256k1", "crypto.secp256k1", "checking signatures", 60
    ),
    _Library("safe-pysha3", "sha3", "crypto.keccak", "hashing in Lua contracts", 3),
)


@cache
def start_engine() -> Engine:
    """Load the EVM, and make it use the native interpreter if that can run here. Raises InvalidInput."""
    from quarkparsec.chain.log_encoding import LogEncoder
    from quarkparsec.runners.evm.forks import use_interpreter
    from quarkparsec.shard.index.postings import Postings
    from quarkparsec.trie.forest import Forest
    from quarkparsec.trie.list_hashing import ListHasher

    if wanted_engine() == "plain":
        return Engine("plain")
    with OptionalLibrary("llvmlite") as library:
        from quarkparsec.runners.evm.native import table
        from quarkparsec.runners.evm.native.interpreter import NativeInterpreter
        from quarkparsec.runners.evm.native.trial_host import TrialHost

        machine = load_machine()
        load_kernels((TrialHost, Forest, ListHasher, LogEncoder, Postings))
        load_decoder()
        interpreter = NativeInterpreter(machine, os.urandom(table.SEED_BYTES))
        use_interpreter(interpreter.run, interpreter.run_batch)
    return Engine("plain", first_line(library.failure)) if library.failure else Engine("native")


@cache
def load_machine() -> MachineCode:
    """Load the native interpreter's machine code. Raises any error of LLVM."""
    from quarkparsec.runners.evm.native import compiler

    sources = [*Path(compiler.__file__).parent.parent.rglob("*.py")]
    name = _cache_key(compiler.target(), sources)
    return compiler.load(cached(cache_folder(), name, compiler.compile_machine))


@cache
def load_decoder() -> None:
    """Load the kernel that decodes transactions, if it can run here."""
    from quarkparsec.chain.usual_transactions import UsualTransactions

    with OptionalLibrary("llvmlite"):
        load_kernels((UsualTransactions,))


def load_kernels(kernels: Sequence[type[Record]]) -> None:
    """Run `kernels` in machine code from now on, unless the environment asks for Python. Raises any error of LLVM."""
    if wanted_engine() != "native":
        return
    from quarkparsec.kernels import llvm

    def write(module: object) -> None:
        from quarkparsec.kernels.compiler import translate

        translate(module, kernels, inspect.getsource)

    modules = modules_of(kernels)
    target = repr((llvm.target(), [kernel.__name__ for kernel in kernels], constants_of(modules)))
    name = _cache_key(target, [Path(str(module.__file__)) for module in modules])
    compiled = cached(cache_folder(), name, partial(llvm.compile_module, write, is_compact=True))
    use_machine_code(kernels, llvm.Library(compiled))


def _cache_key(target: str, sources: Iterable[Path]) -> str:
    """Return the cache key for the code compiled from `sources` for `target`. It also covers the compiler's
    sources."""
    paths = sorted({*sources, *Path(inspect.getfile(Record)).parent.glob("*.py")})
    return _digest(target.encode(), *map(Path.read_bytes, paths)).hex()


def warn_of_fallbacks() -> None:
    """Log a denial-of-service warning for each slow fallback that is in use instead of a native library."""
    engine = start_engine()
    if engine.name == "plain":
        reason = engine.obstacle or f"{VARIABLE} says so"
        log.warning(_DANGER, f"contracts run in the plain interpreter ({reason})", _PLAIN_S)
    for library in _LIBRARIES:
        import_module(f"quarkparsec.{library.user}")
        if failure := FAILURES.get(library.module):
            lack = f"{library.package} {_describe_load_failure(library.module, failure)}"
            log.warning(_DANGER, f"{library.work} is slow, because {lack}", library.seconds)


def _describe_load_failure(module: str, failure: BaseException) -> str:
    """Describe why the library `module` isn't loaded, as a phrase that follows its name."""
    if isinstance(failure, ModuleNotFoundError) and str(failure.name).partition(".")[0] == module:
        return "is missing"
    if module == "mclbn256" and IS_MCL_REFUSED:
        return "can't be loaded until TMPDIR is a folder that isn't mounted noexec"
    return f"can't be loaded ({first_line(failure)})"


def wanted_engine() -> str:
    """Return the engine that QUARKPARSEC_ENGINE selects. Raises InvalidInput."""
    wanted = os.environ.get(VARIABLE) or "native"
    if wanted not in ("native", "plain", "debug"):
        raise InvalidInput(
            f"{VARIABLE} must be native or plain, not {wanted!r}; debug is for stepping through kernels"
        )
    return wanted


def cache_folder() -> Path:
    """Return the folder for machine code: systemd's CACHE_DIRECTORY, or else one in the user's cache."""
    for variable, name in (("CACHE_DIRECTORY", ""), ("XDG_CACHE_HOME", "quarkparsec")):
        if (folder := Path(os.environ.get(variable, ""), name)).is_absolute():
            return folder
    return Path(os.path.expanduser("~/.cache/quarkparsec"))  # unlike Path.home, it raises no error


def cached(folder: Path, name: str, make: Callable[[], bytes]) -> bytes:
    """Return the entry `name` of the cache in `folder`, calling `make` on a miss. Of concurrent processes, one makes
    it and the others wait."""
    try:
        if not folder.is_absolute():
            raise OSError("the user has no home directory")
        make_folder(folder, private=True)
        descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    except OSError as error:
        log.info(_UNUSABLE, folder, error.strerror or error)
        return make()
    try:
        if not _is_private(descriptor):
            log.info(_UNUSABLE, folder, "others can write to it")
            return make()
        with suppress(OSError):
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        with suppress(OSError):
            return _read(descriptor, name)
        made = make()
        try:
            _write(folder, name, made)
        except OSError as error:
            log.info(_UNUSABLE, folder, error.strerror or error)
        return made
    finally:
        os.close(descriptor)


def _read(folder: int, name: str) -> bytes:
    """Return a cached file's contents. Raises OSError unless the file belongs to the user and its checksum
    matches."""
    descriptor = os.open(
        name + _SUFFIX, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder
    )
    with os.fdopen(descriptor, "rb") as file:
        stored = file.read() if _is_private(descriptor) else b""
    digest, made = stored[:32], stored[32:]
    if digest != _digest(name.encode(), made):
        raise OSError("the cached machine code is damaged")
    return made


def _write(folder: Path, name: str, made: bytes) -> None:
    write_file(folder / (name + _SUFFIX), [_digest(name.encode(), made), made], private=True)
    newest_first = sorted(folder.glob("*" + _SUFFIX), key=lambda path: -path.stat().st_mtime)
    for path in newest_first[CACHED_MAX:]:
        path.unlink()


def _is_private(descriptor: int) -> bool:
    status = os.fstat(descriptor)
    return status.st_uid == os.geteuid() and not status.st_mode & (stat.S_IWGRP | stat.S_IWOTH)


def _digest(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()
