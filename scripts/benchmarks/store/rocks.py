"""RocksDB with the checks, filters, compression and memory that `cluster.disk.leveldb` uses."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

import rocksdict

from cluster.disk.leveldb import BLOOM_FILTER_BITS, STORE_BUFFER_BYTES_MAX, STORE_CACHE_BYTES


class RocksStore:
    """As much of a store as blocks need."""

    def __init__(self, path: Path) -> None:
        self.path: Final = path
        self._database: Final[Any] = rocksdict.Rdict(str(path), _options())
        reading = rocksdict.ReadOptions()
        reading.set_verify_checksums(True)
        self._database.set_read_options(reading)

    def get(self, key: bytes) -> bytes | None:
        value: bytes | None = self._database.get(key)
        return value

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        return takewhile(lambda row: row[0] < stop, self._database.items(from_key=start))

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        writer = rocksdict.WriteBatch(raw_mode=True)
        for key, value in batch.items():
            if value is None:
                writer.delete(key)
            else:
                writer.put(key, value)
        writing = rocksdict.WriteOptions()
        writing.sync = sync
        self._database.write(writer, writing)

    def flush(self) -> None:
        self._database.flush()

    def close(self) -> None:
        self._database.close()


def _options() -> rocksdict.Options:
    tables = rocksdict.BlockBasedOptions()
    tables.set_bloom_filter(BLOOM_FILTER_BITS, False)
    tables.set_block_cache(rocksdict.Cache(STORE_CACHE_BYTES))
    options = rocksdict.Options(raw_mode=True)
    options.create_if_missing(True)
    options.set_paranoid_checks(True)
    options.set_write_buffer_size(STORE_BUFFER_BYTES_MAX)
    options.set_compression_type(rocksdict.DBCompressionType.none())
    options.set_block_based_table_factory(tables)
    return options
