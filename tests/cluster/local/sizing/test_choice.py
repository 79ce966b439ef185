"""The processes that a new cluster gets for its cores, and that a later start keeps them."""

import json

import pytest

from cluster.configuration.cluster_file import load_config
from cluster.local.directory.hosts import names_here
from cluster.local.directory.layout import DataDirectory, Options, check_options
from cluster.local.launcher import processes
from cluster.local.sizing.choice import choose, describe
from quarkparsec.errors import InvalidInput

ORDINARY = Options(None, None, None, 0, 0, None)


@pytest.mark.parametrize("cores", [1, 2])
@pytest.mark.parametrize(
    ("shards", "replicas", "slaves"), [(1, 1, 1), (2, 1, 2), (256, 1, 2), (1, 3, 3), (8, 5, 5)]
)
def test_a_small_machine_has_two_slaves_and_one_gateway(cores, shards, replicas, slaves):
    assert choose(cores, shards, replicas) == (slaves, 1)


@pytest.mark.parametrize(
    ("cores", "shards", "expected"),
    [
        (3, 4, (2, 1)),
        (4, 1, (1, 2)),
        (4, 4, (2, 2)),
        (5, 4, (2, 3)),
        (6, 4, (4, 3)),
        (7, 4, (4, 3)),
        (8, 1, (1, 2)),
        (8, 4, (4, 4)),
        (12, 8, (8, 6)),
        (14, 8, (8, 7)),
        (20, 256, (9, 11)),
        (32, 4, (4, 8)),
        (32, 16, (16, 16)),
        (1_000, 256, (64, 32)),
    ],
)
def test_a_larger_machine_gets_more_processes(cores, shards, expected):
    assert choose(cores, shards) == expected


def test_at_most_a_sixth_of_the_cores_is_shared_and_no_slave_lacks_a_shard():
    for cores in range(3, 200):
        for shards in (1 << power for power in range(9)):
            slaves, gateways = choose(cores, shards)
            assert slaves <= shards
            assert slaves + gateways <= cores * 7 / 6


def test_gateways_get_about_half_of_the_cores_if_there_are_shards_enough():
    for cores in range(4, 60):
        assert 0.5 <= choose(cores, 256).gateways / cores <= 0.6


def test_gateways_get_the_cores_that_the_users_slaves_leave_but_at_least_half():
    assert [choose(8, 8, slaves=slaves) for slaves in (3, 6)] == [(3, 5), (6, 4)]


def test_a_later_start_keeps_the_layout_unless_it_names_gateways(tmp_path):
    directory = DataDirectory(tmp_path)

    def started(**options):
        return [each.name for each in processes(directory.prepare(ORDINARY._replace(**options)))]

    others = ["master-0", "slave-0", "slave-1"]
    assert started(cores=4) == started(cores=64) == [*others, "gateway-0", "gateway-0-1"]
    assert (
        started(changes={"gateways.processes": 3})
        == started()
        == [*others, "gateway-0", "gateway-0-1", "gateway-0-2"]
    )
    assert set(started()) == names_here(load_config(directory.config))
    assert (
        started(changes={"gateways.processes": 1}) == started(cores=64) == [*others, "gateway-0"]
    )
    assert "processes" not in directory.config.read_text()


def test_with_replicas_only_the_first_port_has_several_processes(tmp_path):
    config = DataDirectory(tmp_path).prepare(
        ORDINARY._replace(replicas=3, changes={"gateways.processes": 2})
    )
    shares = {each.name: each.shares for each in processes(config) if "gateway" in each.name}
    first = config.gateways[0]
    assert shares == {
        "gateway-0": first,
        "gateway-0-1": first,
        "gateway-1": None,
        "gateway-2": None,
    }


def test_a_development_chain_is_one_process_on_any_machine(tmp_path):
    config = DataDirectory(tmp_path).prepare(ORDINARY._replace(dev=True, cores=64))
    assert len(config.slaves) == 2
    assert [child.arguments for child in processes(config, dev=True)] == [
        ("master", "--name", "master-0")
    ]
    with pytest.raises(InvalidInput, match="without --gateways"):
        check_options(ORDINARY._replace(dev=True, changes={"gateways.processes": 2}))


@pytest.mark.parametrize("count", [0, -1, 33])
def test_a_file_with_an_impossible_number_of_processes_is_refused(tmp_path, count):
    directory = DataDirectory(tmp_path)
    directory.prepare(ORDINARY)
    edited = json.loads(directory.config.read_text())
    edited["gateways"][0]["processes"] = count
    directory.config.write_text(json.dumps(edited))
    with pytest.raises(InvalidInput, match=f"gateway-0 has {count} processes, but"):
        load_config(directory.config)


@pytest.mark.parametrize(
    ("cores", "shards", "advice"),
    [(5, 1, None), (6, 1, 4), (7, 1, 4), (8, 4, None), (8, 2, 4), (32, 4, 16)],
)
def test_one_more_line_advises_more_shards_only_if_they_are_the_limit(
    tmp_path, monkeypatch, cores, shards, advice
):
    monkeypatch.setattr("cluster.local.sizing.choice.BREAK_EVEN_CORES", 6)
    config = DataDirectory(tmp_path).prepare(ORDINARY._replace(cores=cores, shards=shards))
    choice, *more = describe(config, cores, shards)
    assert f"cluster: {len(config.slaves)} slave" in choice
    assert f"on {cores} cores" in choice
    assert [f"--shards {advice}," in line for line in more] == ([True] if advice else [])
