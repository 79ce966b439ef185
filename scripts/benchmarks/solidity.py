"""Compiles Solidity that imports OpenZeppelin's contracts as "package/…".

The compiler and that library have their own licences, so they are fetched from npm when they are first needed. What
they make stays beside them, in the Python environment.
"""

import posixpath
import re
import shutil
import subprocess
import sys
import tarfile
from functools import cache
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import orjson

from benchmarks.npm import file_in, packed
from quarkparsec.errors import Unavailable

SOLC: Final = "solc@0.8.36"
OPEN_ZEPPELIN: Final = "@openzeppelin/contracts@5.4.0"
_ADVICE: Final = "the contracts are compiled with packages from npm; install Node.js with npm"
_COMPILE: Final = """
const compile = require(process.argv[1]).cwrap("solidity_compile", "string", ["string", "number", "number"]);
process.stdout.write(compile(require("fs").readFileSync(0, "utf8"), 0, 0));
"""
"""Calls the compiler itself. Its wrapper in JavaScript needs further packages, whose versions it leaves open."""


@cache
def compiled(source: Path, *, is_optimised: bool = True) -> dict[str, bytes]:
    """Return the creation codes of a file's contracts, by name. Raises Unavailable."""
    inputs = orjson.dumps([SOLC, OPEN_ZEPPELIN, is_optimised, source.read_text()])
    kept = Path(sys.prefix) / f"{source.stem}-{sha256(inputs).hexdigest()[:12]}.json"
    if not kept.exists():
        with TemporaryDirectory(dir=kept.parent) as folder:  # half a file must not stay
            draft = Path(folder) / kept.name
            draft.write_bytes(orjson.dumps(_compile(source, is_optimised, Path(folder))))
            draft.replace(kept)
    return {name: bytes.fromhex(code) for name, code in orjson.loads(kept.read_bytes()).items()}


def _compile(source: Path, is_optimised: bool, folder: Path) -> dict[str, str]:
    if (node := shutil.which("node")) is None:
        raise Unavailable(_ADVICE)
    compiler = folder / "soljson.cjs"
    compiler.write_bytes(file_in(packed(SOLC, without_npm=_ADVICE), "soljson.js"))
    settings = {
        "outputSelection": {source.name: {"*": ["evm.bytecode.object"]}},
        "evmVersion": "cancun",
        "optimizer": {"enabled": is_optimised},
    }
    job = {"language": "Solidity", "sources": _with_imports(source), "settings": settings}
    done = subprocess.run(
        [node, "-e", _COMPILE, compiler], input=orjson.dumps(job), capture_output=True
    )
    answer = {} if done.returncode else orjson.loads(done.stdout)
    if not answer.get("contracts"):
        errors = [error["formattedMessage"] for error in answer.get("errors", ())]
        reason = "".join(errors) or done.stderr.decode()[-1_000:]
        raise Unavailable(f"solc can't compile {source.name}:\n{reason}")
    contracts = answer["contracts"][source.name]
    return {name: contract["evm"]["bytecode"]["object"] for name, contract in contracts.items()}


def _with_imports(source: Path) -> dict[str, dict[str, str]]:
    """Return `source` with only those files of the library that it imports, because the compiler is slow."""
    with tarfile.open(packed(OPEN_ZEPPELIN, without_npm=_ADVICE)) as archive:
        library = {
            member.name: file.read().decode()
            for member in archive
            if member.name.endswith(".sol") and (file := archive.extractfile(member))
        }
    sources, wanted = {}, [(source.name, source.read_text())]
    for name, text in wanted:
        if name not in sources:
            sources[name] = {"content": text}
            for found in re.findall(r'^import [^"]*"(.*)";', text, re.MULTILINE):
                path = posixpath.normpath(posixpath.join(posixpath.dirname(name), found))
                wanted.append((path, library[path]))
    return sources
