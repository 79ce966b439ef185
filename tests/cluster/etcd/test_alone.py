"""A copy of a real member shows the entries that it hasn't noted as committed, except a torn one."""

from contextlib import closing

import pytest

from cluster.etcd.alone import commit_tail, copy_alone
from cluster.master.consensus.etcd_client import Etcd, get, put
from tests.cluster.one_loop import make_identity
from tests.cluster.running_etcd import ANSWER_MS, running_etcd

pytestmark = pytest.mark.slow

FIRST, LAST = b"first", b"last" * 1_000


def test_a_power_cut_takes_no_write_that_was_confirmed(tmp_path):
    member = tmp_path / "etcd-0"
    database = member / "member/snap/db"
    with running_etcd(make_identity(tmp_path), 1) as (_, etcd):
        etcd.pause(0)
        stale = database.read_bytes()
        etcd.resume(0)
        with closing(Etcd(etcd.access)) as client:
            for value in (FIRST, LAST):
                client.commit([], [put("key", value)], [], ANSWER_MS)
        etcd.kill(0)
        database.write_bytes(stale)
        (path,) = member.glob("member/wal/*.wal")
        log, end = path.read_bytes()[: 2**20], 0
        while LAST not in log[:end]:
            end += 8 + (int.from_bytes(log[end : end + 7], "little") + 7) // 8 * 8

        def read(name, left, **options):
            path.write_bytes(left + bytes(2**16))
            with copy_alone(member, etcd.access, tmp_path / name, **options) as copy:
                return [pair.value for pair in copy.read([get("key")], ANSWER_MS)[0]]

        assert read("plain", log[:end]) != [LAST]
        assert read("whole", log[:end], with_tail=True) == [LAST]
        torn = log[: (end - 1_024) // 512 * 512]
        assert read("torn", torn, with_tail=True) == [FIRST]
        commit_tail(path.parent)
        assert not any(path.read_bytes()[len(torn) :])  # etcd would ignore a mark there
