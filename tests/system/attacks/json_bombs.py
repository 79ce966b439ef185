"""Gives texts past the limits to everything that reads JSON, under a cap on memory and on processor time.

Prints the words of each refusal. A parser that got such a text would crash, or exceed a cap.
"""

import gzip
import json
import resource
import sys
import zlib
from pathlib import Path

import psutil

from cluster.configuration.cluster_file import load_config
from cluster.configuration.genesis_file import import_file, load_genesis
from cluster.network.source_client import _decode
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.methods.development.arguments import parse_typed_data
from quarkparsec.jsonrpc.methods.development.dumps import parse_dump
from quarkparsec.network.evidence import Evidence

MEMORY_BYTES = 400 * 2**20
PROCESSOR_S = 120
"""Thirty times what is needed. Waiting for a busy core doesn't count."""


def spaces_in_gzip(megabytes):
    deflater = zlib.compressobj(1, wbits=31)
    first, other = (
        deflater.compress(b" " * 2**20) + deflater.flush(zlib.Z_FULL_FLUSH) for _ in range(2)
    )
    return first + other * (megabytes - 1)


def attempts(path):
    def file(read):
        return lambda text: (path.write_bytes(text), read(path))

    def dump(text):
        parse_dump(f"0x{text.hex()}")

    def answer(text):
        _decode(text, object)

    def wide(values):
        return b'{"accounts":[' + b"[]," * (values // 2) + b"0]}"

    deep = b'{"accounts":' + b"[" * 200_000
    files = [file(each) for each in (load_config, load_genesis, import_file)]
    for read in (
        *files,
        dump,
        answer,
        Evidence.decode,
        lambda text: parse_typed_data(text.decode()),
    ):
        yield "levels", read, deep
    for read in (dump, file(import_file)):
        yield "levels", read, gzip.compress(deep)
        yield "levels", read, deep.decode().encode("utf-16")
        yield "holds more than", read, spaces_in_gzip(600)
    for read in (file(load_config), answer, Evidence.decode):
        yield "values", read, wide(2**23)
    yield "values", dump, gzip.compress(wide(2**23), 1)
    yield "values", file(import_file), gzip.compress(wide(2**25), 1)
    yield "isn't JSON", file(import_file), b'//\n"' + b'\\"' * 2**20
    with path.open("wb") as sparse:
        sparse.truncate(5 * 2**30)
    for read in (load_config, load_genesis, import_file):
        yield "bytes", read, path


def main():
    cap_bytes = psutil.Process().memory_info().vms + MEMORY_BYTES
    resource.setrlimit(resource.RLIMIT_AS, (cap_bytes, cap_bytes))
    resource.setrlimit(resource.RLIMIT_CPU, (PROCESSOR_S, PROCESSOR_S))
    for expected, read, given in attempts(Path(sys.argv[1])):
        try:
            read(given)
            words = ""
        except QuarkparsecError as error:
            words = str(error)
        sys.stdout.write(json.dumps([expected, words]) + "\n")


if __name__ == "__main__":
    main()
