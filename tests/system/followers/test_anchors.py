"""Real followers and restores hold a chain with late members against a block that the operator trusts."""

from itertools import count
from types import SimpleNamespace

import pytest
import requests

from cluster.commands.backups.backup import main as backup
from cluster.commands.backups.backup_file import write_backup
from cluster.commands.backups.restore import main as restore
from quarkparsec.state.tables import CHANGED, DIFF
from tests.cluster.commands.backups.restoring import read, run
from tests.patience import PATIENCE_S, wait_for
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    log_of,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.members import KEYS, give_key, until_finalized
from tests.system.followers.sources import changing, source

pytestmark = pytest.mark.processes

OTHER = "0x" + "11" * 32


@pytest.fixture(scope="module")
def producer(tmp_path_factory):
    """A producer whose member has stopped signing before the last two payments."""
    folder = tmp_path_factory.mktemp("anchors")
    with cluster_in(folder, "producer", *devnet_with(folder, shard_count=2)) as running:
        succeeds(running, "change_rules", "--add-member", f"a={KEYS['a'].address}")
        pay_at(running)
        with follower_of(running, folder, "--anchor", hash_of(running, "0x0")) as member:
            give_key(member, "a")
            until_finalized(running)
            assert "--anchor is from before the members" in log_of(member)
        pay_at(running, 2)
        yield running


def hash_of(node, block="finalized"):
    return node.rpc("eth_getBlockByNumber", block, False)["hash"]


def test_a_follower_shows_nothing_until_it_has_its_anchor(producer, tmp_path):
    with follower_of(producer, tmp_path, "--anchor", OTHER) as follower:
        wait_for(
            lambda: "doesn't have it" in network_of(follower)["trouble"], "no reason is named"
        )
        wait_for(lambda: "chain id" in log_of(follower), "the launcher still waits")
        assert (head_of(follower), "is not responding" in log_of(follower)) == (0, False)
        assert requests.get(f"{follower.url}/health", timeout=PATIENCE_S).status_code == 503
        with pytest.raises(RuntimeError, match="until it has the one of its --anchor"):
            follower.rpc("eth_getBalance", BOB, "finalized")
    for name, flags in (("follower", ()), ("fast", ("--sync", "snap"))):
        with follower_of(
            producer, tmp_path, "--anchor", hash_of(producer), *flags, name=name
        ) as follower:
            wait_for(lambda: not network_of(follower)["trouble"], "it doesn't reach the anchor")
            catch_up(follower, producer)
            assert follower.rpc("eth_getBalance", BOB, "latest") == "0x3"
    assert "Warning" not in log_of(follower)


def test_snap_sync_asks_again_for_its_anchor_if_an_answer_is_cut(producer, tmp_path):
    honest, asked = changing(producer.url), count()

    def cutting(request):
        (whole,) = honest(request)
        is_cut = "eth_getBlockByHash" in str(request) and next(asked) < 3
        yield whole[:20] if is_cut else whole

    with source(cutting) as url:
        behind = SimpleNamespace(url=url, data_dir=producer.data_dir)
        flags = "--sync", "snap", "--anchor", hash_of(producer)
        with follower_of(behind, tmp_path, *flags) as follower:
            assert "Verified the state" in log_of(follower)


def test_a_restore_executes_the_uncertified_blocks_from_the_certified_state(producer, tmp_path):
    succeeds(producer, "backup", str(path := tmp_path / "backup"))
    anchored = path, "--data-dir", tmp_path / "data", "--anchor"
    assert "doesn't have the block of --anchor" in run(restore, *anchored, OTHER, status=1)
    run(backup, "--verify", path, "--anchor", OTHER, status=1)
    said = run(restore, *anchored, hash_of(producer))
    assert ("are valid, but not certified" in said, "Warning" in said) == (True, False)
    description, genesis, (root, *shards) = read(path)
    without_history = [
        [row for row in rows if row[0][:1] not in (DIFF, CHANGED)] for rows in shards
    ]
    write_backup(tmp_path / "forged", description, [genesis], [root, *without_history])
    forged = tmp_path / "forged", "--data-dir", tmp_path / "other"
    assert "isn't whole" in run(restore, *forged, status=1)
    run(restore, *forged, "--force")


@pytest.mark.parametrize("block", ["0x0", "finalized"])
def test_verify_warns_of_late_members_unless_the_anchor_names_them(producer, block):
    chain = "--genesis", producer.data_dir / "genesis.json", "--url", producer.url
    code, said = run_script(
        "verify", *chain, "--account", BOB, "--anchor", hash_of(producer, block)
    )
    assert (code, "has named the first members" in said) == (0, block == "0x0"), said
