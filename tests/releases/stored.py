"""The chains that earlier releases have written (docs/internals/testing.md), unpacked for a test.

The archives, each with its data format and its contents:

    505ee70           2   payments, a token, calls across shards, a split
    505ee70-killed    2   well-known contracts used under two keys. Killed during a sweep, while its shards were held
                          back from applying a committed block
    505ee70-migrated  5   `505ee70` after its migration
    b273210           5   like `505ee70`, with a contract in Lua and an EIP-7702 delegation
    b273210-backup    5   a backup of that chain
    b273210-dev       5   a development chain with a snapshot
    4182a7d           6   true blocks whose shards interleave, a split, a change of rules that holds, and one that is
                          still to come
    4182a7d-backup    6   a backup of that chain
    07506ec           6   the same in short rows, with an allow-list and a code size limit
    07506ec-backup    6   a backup of that chain
    ffb7593-dev       6   a development chain with a gap, a snapshot, and changes of accounts that no block has yet
    4670a4d           6   like `07506ec`, with spread contracts
    edd686b           6   release 0.3.0: a producer, a spread token, Lua, a delegation, changes of rules and a split.
                          Its answers include traces and proofs
    edd686b-backup    6   a backup of that chain
    edd686b-pruned    6   such a chain after pruning
    edd686b-dev       6   such a development chain, with a snapshot
    ef427d0           7   like `4670a4d`, with revision 1 of the rules and calls of several transactions
    ef427d0-backup    7   a backup of that chain
    ef427d0-dev       7   like `ffb7593-dev`, with revision 1 of the rules
    cecdfec           7   release 0.4.0: like `edd686b`
    cecdfec-backup    7   a backup of that chain
    cecdfec-pruned    7   such a chain after pruning
    cecdfec-dev       7   such a development chain, with a snapshot
    c8c384f           8   like `ef427d0`, with revision 2 of the rules: routed calls, and references to their code
    c8c384f-backup    8   a backup of that chain
    c8c384f-dev       8   like `ffb7593-dev`, with revision 2 of the rules
    f803192           9   like `c8c384f`, with revision 3: a base fee that follows time, a lowest one, a deny-list,
                          and a fixed base fee that is still to come
    f803192-backup    9   a backup of that chain
    f803192-dev       9   like `ffb7593-dev`, with revision 3 of the rules
    dcadde9           9   release 0.8.0: like `edd686b`, with routed calls, the history index, changes of the
                          base fee's rules, a deny-list, and a saved transaction that waits for its nonce
    dcadde9-backup    9   a backup of that chain
    dcadde9-pruned    9   such a chain after pruning
    dcadde9-dev       9   such a development chain, with a snapshot
    4397567          10   like `f803192`, with revision 4 of the rules
    4397567-backup   10   a backup of that chain
    4397567-dev      10   like `ffb7593-dev`, with revision 4 of the rules
    4397567-members  10   members with certificates, two approved changes, a boundary, a role and a split
    0769842          10   release 0.9.0: like `dcadde9`, with revision 4 of the rules
    0769842-backup   10   a backup of that chain
    0769842-pruned   10   such a chain after pruning
    0769842-dev      10   such a development chain, with a snapshot
    0769842-members  10   a producer and a member, each with one of the two keys that must sign: a checkpoint, roles,
                          a mint, a split, approved changes, users' tokens, saved receipts and a signed proposal
    0769842-members-backup   a backup of that chain, with the receipts
    0f57244          11   like `4397567`, with revision 5 of the rules
    0f57244-backup   11   a backup of that chain
    0f57244-dev      11   like `ffb7593-dev`, with revision 5 of the rules
    0f57244-members  11   like `4397567-members`, with all that revision 5 adds, and a certificate of landmarks
    c927833          11   like `0f57244`, with a factory's children at their homes
    c927833-backup   11   a backup of that chain
    c927833-dev      11   like `0f57244-dev`
    c927833-members  11   like `0f57244-members`
    6902e15          11   release 0.10.0: like `0769842`, with revision 5, a factory's children, the autopilot's
                          settings, and a saved payment that has replaced another one
    6902e15-backup   11   a backup of that chain
    6902e15-pruned   11   such a chain after pruning
    6902e15-dev      11   such a development chain, with a snapshot
    6902e15-members  11   like `0769842-members`, with approvers, expiries, a signed summary, a refill, a direct mint
                          and certified landmarks. The member has an anchor, and is paused
    6902e15-members-backup   a backup of that chain, with the receipts
    c169fb8          12   like `c927833`, with revision 6 of the rules
    c169fb8-backup   12   a backup of that chain
    c169fb8-dev      12   like `c927833-dev`, with revision 6 of the rules
    c169fb8-members  12   like `c927833-members`, with revision 6 of the rules
    02827e8          12   like `c169fb8`
    02827e8-backup   12   a backup of that chain
    02827e8-pruned   12   like `6902e15-pruned`
    02827e8-dev      12   like `c169fb8-dev`
    02827e8-members  12   like `c169fb8-members`
    02827e8-spreading         one token has been spread, and the slots of another are being copied, through a split
                              and busy blocks. With an exemption, and a continuous backup that is encrypted from the
                              middle on
    02827e8-spreading-backup  a backup of that chain, while the second token's old storage is being cleared
    877cefe          12   release 0.11.0: like `6902e15`, with revision 6, calls that ran by sums, and the rule
                          `live_spreading` from a later block on
    877cefe-backup   12   a backup of that chain
    877cefe-pruned   12   such a chain after pruning
    877cefe-dev      12   such a development chain, with a snapshot
    877cefe-members  12   like `6902e15-members`, with sums, and a refill whose number has nine bytes
    877cefe-members-backup        a backup of that chain, with the receipts
    877cefe-members-encrypted     an encrypted continuous backup of that chain, with its key
    877cefe-spreading             one token is spread, another is being copied, and a third is exempt. With proofs at
                                  every block, which need the deltas of saved tries
    877cefe-spreading-backup      a backup of that chain
    877cefe-spreading-continuous  its continuous backup, in plain files
    1d42f0a          13   a short chain with revision 7, which begins to collect its base fee, and splits
    acd64ca          13   release 0.12.0: like `02827e8`, with revision 7, a collected base fee, and inclusion rows
    acd64ca-backup   13   a backup of that chain
    acd64ca-dev      13   like `02827e8-dev`
    acd64ca-members  13   like `02827e8-members`
    acd64ca-spreading         like `02827e8-spreading`
    acd64ca-spreading-backup  like `02827e8-spreading-backup`
"""

import json
import tarfile
from contextlib import closing
from pathlib import Path

from cluster.disk.leveldb import LevelDBStore
from quarkparsec.primitives.store import MemoryStore

FOLDER = Path(__file__).parent
FORMAT_2 = ("505ee70", "505ee70-killed")
WITH_A_MEMBER = ("0769842-members", "6902e15-members", "877cefe-members")
"""The archives that have a second cluster, in `member/`."""

ENTRY_POINT = "0x0000000071727de22e5e9d8baf0edac6f37da032"
MULTICALL = "0xca11bde05977b3631167028862be2a173976ca11"
PERMIT2 = "0x000000000022d473030f116ddee9f6b43ac78ba3"
MINT_FOR_PERMIT2 = f"0x4f5aaaba{int(PERMIT2, 16):064x}{5:064x}"
"""The data of a mint of 5 wei for that contract, which refuses ether."""


def unpack(name, folder):
    """The data directory of a stored chain; it doesn't exist if the chain is a backup."""
    with tarfile.open(FOLDER / f"{name}.tar.xz") as archive:
        archive.extractall(folder, filter="data")
    return folder / "data"


def recorded(data_dir):
    """What the release answered, and how to go on."""
    return json.loads((data_dir.parent / "answers.json").read_text())


def rows_of(database):
    """A database of any format, in memory."""
    with closing(LevelDBStore(database, is_old=True)) as store:
        return MemoryStore(dict(store.scan(b"", b"\xff")))


def files_of(folder):
    """The contents of all files below a folder, by their paths in it."""
    paths = (path for path in folder.rglob("*") if path.is_file())
    return {path.relative_to(folder): path.read_bytes() for path in paths}
