"""The network between three hosts is cut in many ways, while clients of all gateways read and write.

Nobody is told that a packet was dropped. Still, the chain goes on within seconds wherever a majority is connected.
Nothing acknowledged is lost or changed, everything that clients saw has a serial order in real time, and in the end
all replicas are equal.

QUARKPARSEC_FAULT_ROUNDS sets the number of rounds; the default is a few. The recoveries are printed with
`pytest -s`.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from typing import Final, NamedTuple

import pytest

from tests.settings import amount
from tests.system.faults.rounds import Rounds
from tests.system.hosts.guide import HOSTS
from tests.system.hosts.running_hosts import RunningHosts, url
from tests.system.processes import json_rpc
from tests.system.processes.crowd import Crowd
from tests.system.processes.replicas import check_replicas

MASTER_PORT, SLAVE_PORT = 18_545, 18_546
ETCD_PORTS = (2_379, 2_380)
CLIENT_TIMEOUT_S: Final = 2.0
"""After this time, a client tries another gateway."""
RECEIPTS: Final = 5
"""Transactions that are committed during each cut."""


class Fault(NamedTuple):
    """Hosts that are separated, at least in part."""

    words: str
    hosts: Sequence[int]
    cuts: Sequence[AbstractContextManager[None]]


def the_leading_masters_host_is_cut_off(hosts: RunningHosts) -> Fault:
    host = hosts.master()
    return Fault(
        "the leading master's host is cut off", [host], [hosts.network.cut_both_ways(host)]
    )


def it_hears_nothing(hosts: RunningHosts) -> Fault:
    host = hosts.master()
    return Fault(
        "the leading master's host hears nothing", [host], [hosts.network.cut(target=host)]
    )


def nobody_hears_it(hosts: RunningHosts) -> Fault:
    host = hosts.master()
    return Fault(
        "nobody hears the leading master's host", [host], [hosts.network.cut(source=host)]
    )


def the_leading_master_loses_etcd(hosts: RunningHosts) -> Fault:
    host = hosts.master()
    cuts = [hosts.network.cut_both_ways(host, port=port) for port in ETCD_PORTS]
    return Fault("the leading master loses only etcd", [host], cuts)


def a_leader_loses_its_secondaries(hosts: RunningHosts) -> Fault:
    """The leader still reaches the master."""
    host = hosts.leader(0)
    cuts = [hosts.network.cut_both_ways(host, port=SLAVE_PORT)]
    return Fault("a shard's leader loses only its secondaries", [host], cuts)


def two_slaves_lose_each_other(hosts: RunningHosts) -> Fault:
    """Both still reach the third one, and the master."""
    host = hosts.leader(0)
    other = next(each for each in HOSTS if each != host)
    cuts = [hosts.network.cut_both_ways(host, other, port=SLAVE_PORT)]
    return Fault("two hosts' slaves lose only each other", [host, other], cuts)


def a_host_loses_the_masters(hosts: RunningHosts) -> Fault:
    """The host's slave and its gateway still reach the other slaves."""
    host = next(host for host in HOSTS if host != hosts.master())
    cuts = [hosts.network.cut_both_ways(host, port=MASTER_PORT)]
    return Fault("a slave and a gateway lose only the masters", [host], cuts)


FAULTS: Final[list[Callable[[RunningHosts], Fault]]] = [
    the_leading_masters_host_is_cut_off,
    two_slaves_lose_each_other,
    a_leader_loses_its_secondaries,
    it_hears_nothing,
    the_leading_master_loses_etcd,
    nobody_hears_it,
    a_host_loses_the_masters,
]
ROUNDS: Final = amount("FAULT_ROUNDS", 3)

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900 + 60 * ROUNDS)]


def test_the_chain_goes_on_and_loses_nothing_when_the_network_is_cut(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with RunningHosts(tmp_path) as hosts:
        rounds = Rounds(hosts, [url(host) for host in HOSTS])
        monkeypatch.setattr(json_rpc, "TIMEOUT_S", CLIENT_TIMEOUT_S)
        for round_number in range(ROUNDS):
            rounds.go_on()
            fault = FAULTS[round_number % len(FAULTS)](hosts)
            with ExitStack() as cuts:
                for cut in fault.cuts:
                    cuts.enter_context(cut)
                rounds.measure(fault.words, [f"gateway-{host - 1}" for host in fault.hosts])
                commit_more(rounds.crowd)
            hosts.until_whole()
        monkeypatch.undo()  # the checks ask only once
        rounds.go_on()
        reached = rounds.check(hosts.data(), hosts.stop)
        check_replicas(hosts.data(), shard_count=4, reached=reached)


def commit_more(crowd: Crowd) -> None:
    """Let the clients work for a while. Those that choose the separated gateway take longer."""
    enough = len(crowd.receipts) + RECEIPTS
    crowd.work_until(lambda: len(crowd.receipts) >= enough)
