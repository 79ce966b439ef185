"""A leading master signs with the members' keys on its host, at a limited rate."""

import asyncio
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cluster.commands.members import add_key
from cluster.network import attesting, keys
from quarkparsec.codec.quantities import parse_data
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.root.members.attester import MaySign
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.answers.samples import whole
from tests.simulation.clusters.consortium import members_named
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.lockstep.cluster import MASTER, Cluster, new_disks
from tests.simulation.lockstep.scenes import Clients, genesis_with, user

GENESIS = replace(genesis_with(1), members=members_named("a"), threshold=1)
PRODUCES = SimpleNamespace(follows=False)


class Leader(Cluster):
    """A producer whose leading master has its files in a folder."""

    def __init__(self, folder, disks, monkeypatch):
        super().__init__(GENESIS, disks)
        monkeypatch.setattr(attesting, "now_ms", lambda: self.now_ms)
        self.clients, self.signed_s = Clients(), []
        self.attesting = attesting.Attesting(
            SimpleNamespace(genesis=GENESIS, folder=folder),
            self.machines[MASTER],
            SimpleNamespace(run=self._drive),
            self.disks[MASTER],
            lambda: self.signed_s.append(asyncio.get_running_loop().time()),
        )

    async def make_blocks(self, count):
        """A hundred a second."""
        for _ in range(count):
            self.send([self.clients.pay(user(0), user(1).recipient)])
            self.attesting.tick()
            await asyncio.sleep(0.01)

    def ask_admin(self, _, method, *params):
        if method == "admin_beginAttesting":
            return self.attesting.begin(parse_data(params[0]), PRODUCES, *params[1:])
        status = {"epoch": "0x0", "rules": {"upcoming": []}, "network": {"role": "producer"}}
        return whole(AdminStatus, status)

    def _drive(self, step):
        self.told.clear()
        for effect in step():
            self._carry_out(MASTER, effect)
        self.run(lambda: True)
        for effect in self.of_kind(MaySign):
            self.attesting.announced(effect)


@pytest.mark.slow
def test_a_member_signs_three_times_a_second_however_many_blocks_come(tmp_path, monkeypatch):
    leader = Leader(tmp_path, new_disks(GENESIS), monkeypatch)
    keys.add_key(tmp_path / keys.MEMBER_KEY_FILE, key_of("a"))
    leader.attesting.begin(address_of("a"), PRODUCES)
    run_steadily(leader.make_blocks(110))
    assert [int(each) for each in leader.signed_s] == [0, 0, 0, 1]


@pytest.mark.parametrize(
    "hosts", [("leader",), ("leader", "standby"), ("standby", "leader")], ids=str
)
def test_a_member_signs_after_a_failover_if_add_key_has_run_on_each_host(
    hosts, tmp_path, monkeypatch
):
    leader, key = Leader(tmp_path / "leader", new_disks(GENESIS), monkeypatch), tmp_path / "key"
    keys.add_key(key, key_of("a"))
    monkeypatch.setattr(add_key, "ask_admin", leader.ask_admin)
    monkeypatch.setattr(add_key.DataDirectory, "check_is_there", lambda _: None)
    for host in hosts:
        (tmp_path / host).mkdir()
        done = CliRunner().invoke(
            add_key.main, ["member", f"--file={key}", f"--data-dir={tmp_path / host}"]
        )
        is_early = host == hosts[0] == "standby"
        assert bool(done.exit_code) == ("on every master's host" in done.output) == is_early
    standby = Leader(tmp_path / "standby", leader.disks, monkeypatch)
    run_steadily(standby.make_blocks(1))
    assert bool(standby.signed_s) == ("standby" in hosts)


def test_add_key_refuses_to_accept_a_block_at_which_the_member_does_not_wait(
    tmp_path, monkeypatch
):
    keys.add_key(key := tmp_path / "key", key_of("a"))
    monkeypatch.setattr(
        add_key, "ask_admin", Leader(tmp_path, new_disks(GENESIS), monkeypatch).ask_admin
    )
    monkeypatch.setattr(add_key.DataDirectory, "check_is_there", lambda _: None)
    done = CliRunner().invoke(
        add_key.main, ["member", f"--file={key}", f"--data-dir={tmp_path}", "--accept=7"]
    )
    assert (done.exit_code, "doesn't wait at block 7" in done.output) == (1, True)
