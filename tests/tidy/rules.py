"""The house rules. Each is a function that returns complaints about a source file, so each has its own small test.

A rule that needs many exceptions is a bad rule. The only exceptions are the places that may catch any exception,
and those that write files on which no start depends.
"""

import ast
import re
from ast import parse
from collections.abc import Iterable, Iterator
from pathlib import PurePath
from typing import Final, NamedTuple

from quarkparsec.chain.fork import FORKS

FUNCTION_LINES_MAX: Final = 60
NESTING_MAX: Final = 4

BANNED_NAMES: Final = {"utils", "util", "helpers", "helper", "common", "manager", "misc"}
BANNED_CALLS: Final = {"eval", "exec", "breakpoint", "print"}
BANNED_MODULES: Final = {"pickle", "marshal", "shelve"}
NESTING_NODES: Final = (ast.If, ast.For, ast.While, ast.With, ast.Try, ast.AsyncFor, ast.AsyncWith)

BROAD_EXCEPT_FILES: Final = {
    "cluster/bus/connection.py",  # a request that fails at once is handled again, in a task
    "quarkparsec/jsonrpc/service.py",  # a request must never stop the server
    "cluster/gateway/local_calls.py",  # a bug goes to its request, and other calls go on
    "quarkparsec/shard/calls/light_calls.py",  # a run on guesses may fail in any way, and is repeated
    "quarkparsec/runners/evm/runner.py",  # a transaction must never stop the shard
    "quarkparsec/runners/lua/bridge.py",  # no exception passes through Lua: it goes around
    "quarkparsec/shard/blocks/replay.py",  # a bug of ours must never make a block look invalid
    "quarkparsec/shard/lanes/run.py",  # a round that fails is dropped, and the shard goes on
    "cluster/runtime/driver.py",  # a broken machine stops alone
    "cluster/slave/replicas.py",  # a shard that can't be opened doesn't stop the others
    "cluster/development/service.py",  # a chain whose memory and disk may disagree stops
    "cluster/testing/thread.py",  # the error of a start is raised in the thread that waits for it
}

DURABLE_WRITERS: Final = {"cluster/disk/durable.py", "cluster/disk/write_log.py"}
SCRATCH_WRITERS: Final = {
    "cluster/disk/checkpoint.py": {"open", "copytree"},  # a lock, and temporary copies
    "cluster/disk/data_lock.py": {"open"},  # a lock ends with its process
    "cluster/disk/faults.py": {"fsync"},  # a probe, which has no name
    "cluster/local/directory/layout.py": {"mkdir"},  # the folders for logs and process ids
    "cluster/local/supervisor/log_files.py": {"copyfile"},  # an old log
    "cluster/local/supervisor/watchdog.py": {"open", "write_text"},  # logs and process ids
    "cluster/slave/crash_file.py": {"write_bytes", "replace"},  # a power cut is no crash
}
"""The calls that may write without syncing, by file."""
OWN_READERS: Final = {
    "cluster/disk/bounded.py": {"open"},
    # Texts and paths that cluster.disk.bounded has checked, or that the process has made itself.
    "cluster/access/certificates.py": {"load_cert_chain", "create_default_context"},
    "cluster/bus/tls.py": {"load_cert_chain", "load_verify_locations"},
    # Files that are read in pieces, or not at all.
    "cluster/backups/folder.py": {"open"},
    "cluster/commands/backups/backup.py": {"open"},
    "cluster/commands/backups/continuous/full_backup.py": {"open"},
    "cluster/commands/backups/backup_file.py": {"open"},
    "cluster/configuration/genesis_file.py": {"open"},
    "cluster/disk/data_lock.py": {"open"},
    "cluster/hosts/bundle.py": {"open", "GzipFile"},
    "cluster/local/supervisor/log_files.py": {"open"},
    # Parts of databases, which are as large as the node has written them.
    "cluster/disk/manifest.py": {"read_bytes", "read_text"},
    "cluster/etcd/alone.py": {"read_bytes"},
    "cluster/slave/crash_file.py": {"read_bytes"},
    "cluster/disk/recovery.py": {"read_bytes"},
    "cluster/slave/journal_file.py": {"read_bytes"},
    # Files of the kernel and of this package, and the code that is compiled from them.
    "cluster/commands/loadtest/token.py": {"read_bytes"},
    "cluster/gateway/page/files.py": {"read_bytes"},
    "cluster/local/sizing/huge_pages.py": {"open", "read_bytes", "read_text"},
    "cluster/runtime/cores.py": {"read_text"},
    "cluster/runtime/engine.py": {"read_bytes", "fdopen"},
}
"""The ways of reading that a file may use beside cluster.disk.bounded."""
READING_NAMES: Final = {
    *("read_bytes", "read_text", "File", "open_file", "GzipFile", "ZipFile"),
    *("load_cert_chain", "load_verify_locations", "create_default_context"),
}
WRITING_METHODS: Final = {
    *("write_text", "write_bytes", "touch", "mkdir", "rename", "hardlink_to", "symlink_to"),
}
WRITING_FUNCTIONS: Final = {
    "os": {"makedirs", "replace", "renames", "link", "symlink", "fsync", "fdatasync"},
    "shutil": {"copy", "copy2", "copyfile", "copytree", "move"},
}
WRITING_MODE: Final = re.compile(r"'[rbt]*[wax+][bt+]*'|.*O_(CREAT|WRONLY|RDWR).*")
TEST_MODULE: Final = re.compile(r"tests(\.\w+)*\.test_")
LEANING: Final = re.compile(
    r"(The same|Those|These|That|Of|Its?|They|Their|And|But|Or|So|Then|Such|Also|Likewise|Otherwise)\b"
)
"""How a docstring begins that can't be understood alone."""


class Source(NamedTuple):
    """A source file: its path from the root, and its text."""

    path: PurePath
    text: str

    @property
    def is_pure(self) -> bool:
        return self.path.parts[0] == "quarkparsec"

    @property
    def is_product(self) -> bool:
        return self.path.parts[0] in ("quarkparsec", "cluster")


def complaints(source: Source) -> Iterator[str]:
    """Everything that breaks a rule in one file."""
    tree = parse(source.text)
    yield from _names(source)
    yield from _sizes(source, tree)
    for node in _walk_statements(tree):
        yield from _docstrings(source, node)
        yield from _imports_of_tests(source, node)
    if source.is_product:
        for node in ast.walk(tree):
            yield from _calls(source, node)
            yield from _asserts(source, node)
            yield from _excepts(source, node)
            yield from _writes(source, node)
            yield from _reads(source, node)
            yield from _forks(source, node)
    if source.is_pure and not ast.get_docstring(tree):
        yield f"{source.path}: a module of quarkparsec opens with prose"


def _names(source: Source) -> Iterator[str]:
    for part in source.path.parts:
        if BANNED_NAMES & set(part.removesuffix(".py").split("_")):
            yield f"{source.path}: `{part}` says nothing; name what it holds"


def _docstrings(source: Source, node: ast.AST) -> Iterator[str]:
    match node:
        case ast.Expr(value=ast.Constant(value=str(text))) if found := LEANING.match(text):
            yield f"{source.path}:{node.lineno}: `{found[0]}` needs a neighbour; say what the thing is"


def _imports_of_tests(source: Source, node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.Import | ast.ImportFrom):
        package = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
        if any(TEST_MODULE.match(package + each.name) for each in node.names):
            yield f"{source.path}:{node.lineno}: imports from a file of tests; give the tool a module"


def _forks(source: Source, node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.Compare):
        values = (each.value for each in ast.walk(node) if isinstance(each, ast.Constant))
        if any(value in FORKS for value in values):
            yield f"{source.path}:{node.lineno}: ask for a feature, not for a fork's name"


def _sizes(source: Source, tree: ast.Module) -> Iterator[str]:
    for node in _walk_statements(tree):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            length = (node.end_lineno or node.lineno) - node.lineno + 1
            if length > FUNCTION_LINES_MAX:
                yield f"{source.path}:{node.lineno}: {node.name} has {length} lines; split it"
            if (depth := _nesting(node)) > NESTING_MAX:
                yield f"{source.path}:{node.lineno}: {node.name} nests {depth} deep"


def _inner_statements(node: ast.AST) -> Iterator[ast.AST]:
    """The statements and clauses directly in a node. No expression has one, and most nodes are expressions."""
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        yield from getattr(node, field, ())


def _walk_statements(node: ast.AST) -> Iterator[ast.AST]:
    for child in _inner_statements(node):
        yield child
        yield from _walk_statements(child)


def _nesting(node: ast.AST) -> int:
    deepest = 0
    for child in _inner_statements(node):
        # `elif` is an If inside the orelse of an If, but it reads as one level.
        is_elif = isinstance(node, ast.If) and child in node.orelse and isinstance(child, ast.If)
        step = isinstance(child, NESTING_NODES) and not is_elif
        deepest = max(deepest, _nesting(child) + step)
    return deepest


def _calls(source: Source, node: ast.AST) -> Iterator[str]:
    match node:
        case ast.Call(func=ast.Name(id=name)) if name in BANNED_CALLS:
            yield f"{source.path}:{node.lineno}: {name}() doesn't belong here"
    if isinstance(node, ast.Import):
        for imported in node.names:
            if imported.name in BANNED_MODULES:
                yield f"{source.path}:{node.lineno}: {imported.name} reads code from data"


def _asserts(source: Source, node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.Assert):
        yield f"{source.path}:{node.lineno}: `python -O` removes assert; use invariant()"


def _excepts(source: Source, node: ast.AST) -> Iterator[str]:
    if not isinstance(node, ast.ExceptHandler) or str(source.path) in BROAD_EXCEPT_FILES:
        return
    name = node.type.id if isinstance(node.type, ast.Name) else None
    if node.type is None or name in ("Exception", "BaseException"):
        yield f"{source.path}:{node.lineno}: catches everything, which only the edges may"


def _writes(source: Source, node: ast.AST) -> Iterator[str]:
    path = str(source.path)
    if source.is_pure or path in DURABLE_WRITERS or not isinstance(node, ast.Call):
        return
    receiver, _, name = ast.unparse(node.func).rpartition(".")
    arguments = map(ast.unparse, (*node.args, *(each.value for each in node.keywords)))
    writes = (
        (name in WRITING_METHODS and receiver)
        or name in WRITING_FUNCTIONS.get(receiver, ())
        or (name in ("open", "fdopen") and any(map(WRITING_MODE.fullmatch, arguments)))
        # the method of a path, not of a string
        or (name == "replace" and receiver and len(node.args) == 1 and not node.keywords)
    )
    if writes and name not in SCRATCH_WRITERS.get(path, ()):
        yield f"{path}:{node.lineno}: {name}() may not survive a power cut; use cluster.disk.durable"


def _reads(source: Source, node: ast.AST) -> Iterator[str]:
    if source.path.parts[0] != "cluster":
        return
    name = ""
    if isinstance(node, ast.Attribute):
        is_input = node.attr.startswith("read") and "stdin" in ast.unparse(node.value)
        name = node.attr if is_input or node.attr in READING_NAMES else ""
    elif isinstance(node, ast.Call):
        receiver, _, called = ast.unparse(node.func).rpartition(".")
        given = [
            ast.unparse(value) for value in (*node.args, *(word.value for word in node.keywords))
        ]
        has_mode = any(re.fullmatch(r"'r[bt]?([:|].*)?'", value) for value in given)
        is_file = re.search(r"^(|gzip|tarfile|io)$|path|file|/", receiver, re.IGNORECASE)
        reads = has_mode or (
            is_file and not any(re.search(r"'[wax]b?'|\+", value) for value in given)
        )
        name = called if called in ("open", "fdopen") and reads else ""
    if name and name not in OWN_READERS.get(str(source.path), ()):
        yield f"{source.path}:{node.lineno}: {name}() reads without a limit; use cluster.disk.bounded"


def shared_class_names(sources: Iterable[Source]) -> dict[str, list[PurePath]]:
    """Class names that several modules of one package define, with their paths."""
    found: dict[tuple[PurePath, str], list[PurePath]] = {}
    for source in sources:
        for node in parse(source.text).body:
            if isinstance(node, ast.ClassDef):
                found.setdefault((source.path.parent, node.name), []).append(source.path)
    return {name: paths for (_, name), paths in found.items() if len(paths) > 1}


def listed_modules(package: Source) -> list[str]:
    """The modules and folders that the docstring of a package lists, each before its description."""
    text = ast.get_docstring(parse(package.text)) or ""
    rows = re.findall(r"^ *([a-z_]+/?(?:, [a-z_]+)*)  +\S", text, re.MULTILINE)
    return [name for row in rows for name in row.split(", ")]
