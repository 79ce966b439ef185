"""The quick tier: what `scripts/test` runs without `--all`.

It has every test that neither starts processes nor lies in a `SLOW` place, and besides those a few for each promise
of the README. Properties and seeds get fewer examples in it (tests/settings.py).

Each tier has two parts, which `scripts/test` runs side by side: the tests in a `COMPUTING` place, and the others.
"""

SLOW = (
    "tests/system/attacks",
    "tests/audit/test_auditor.py",
    "tests/audit/test_importing.py",
    "tests/audit/test_restoring.py",
    "tests/system/clients",
    "tests/cluster/bus/test_connection_cuts.py",
    "tests/cluster/commands/backups",
    "tests/cluster/commands/test_entry.py",
    "tests/cluster/disk/test_checkpoint.py",
    "tests/cluster/disk/test_cursor.py",
    "tests/cluster/gateway/test_remote_calls.py",
    "tests/cluster/gateway/tracing/test_remote_traces.py",
    "tests/cluster/local/test_lost_member.py",
    "tests/cluster/master/test_etcd.py",
    "tests/cluster/master/test_etcd_log.py",
    "tests/cluster/master/test_leadership.py",
    "tests/cluster/master/test_standby.py",
    "tests/cluster/migration",
    "tests/cluster/slave/test_calls.py",
    "tests/cluster/slave/test_sandbox.py",
    "tests/cluster/test_lifeline.py",
    "tests/conformance",
    "tests/system/faults",
    "tests/system/followers",
    "tests/system/hosts",
    "tests/system/platforms",
    "tests/system/processes",
    "tests/releases",
    "tests/replication/test_leader_group.py",
    "tests/reshard",
    "tests/runners/lua/test_machine_determinism.py",
    "tests/scripts",
    "tests/shard/lanes/tickets/test_lane_shuffled.py",
    "tests/simulation",
    "tests/sync/test_consistent_cut.py",
)

PROMISES = {
    "a receipt is final": (
        "tests/system/faults/test_kill.py",
        "tests/simulation/test_simulation.py::test_the_promises_hold_despite_crashes_and_lost_messages",
    ),
    "all shards commit a block, or none does": (
        "tests/system/processes/test_between_shards.py",
        "tests/simulation/test_invariants.py",
    ),
    "Ethereum's rules hold": (
        "tests/conformance/test_random_programs.py",
        "tests/system/processes/test_wallets.py",
    ),
    "shards double while the cluster runs": (
        "tests/system/processes/test_reshard.py::test_waiting_transactions_move_to_their_half_of_the_shard",
        "tests/reshard/test_equivalence.py",
    ),
    "a client can't stop the node": ("tests/system/attacks/test_bodies.py",),
    "no single machine can stop it": (
        "tests/system/processes/test_masters.py::test_receipts_stay_when_the_leading_master_is_killed",
        "tests/simulation/test_replicas.py::test_the_promises_hold",
    ),
    "anybody can check it": (
        "tests/simulation/test_clusters.py::test_followers_show_the_producers_blocks",
        "tests/simulation/lockstep/test_forger.py::test_a_sample",
        "tests/simulation/lockstep/test_injection.py::test_a_sample",
    ),
    "data of releases opens": (
        "tests/releases/test_reopen.py::test_a_chain_of_a_release_goes_on[b273210]",
    ),
}

THE_MANUAL = ("tests/scripts/benchmarks/test_report.py", "tests/scripts/test_references.py")

CHOSEN = (*(test for tests in PROMISES.values() for test in tests), *THE_MANUAL)
"""Beginnings of test ids."""

COMPUTING = (
    "tests/audit",
    "tests/broker",
    "tests/chain",
    "tests/codec",
    "tests/conformance/test_accessed_keys.py",
    "tests/conformance/test_random_programs.py",
    "tests/conformance/test_rlp_tests.py",
    "tests/conformance/test_state_tests.py",
    "tests/conformance/test_transaction_tests.py",
    "tests/conformance/test_trie_tests.py",
    "tests/crypto",
    "tests/gateway",
    "tests/index",
    "tests/moving",
    "tests/ordering",
    "tests/replication",
    "tests/reshard",
    "tests/root",
    "tests/runners",
    "tests/serializability",
    "tests/shard",
    "tests/simulation",
    "tests/sync",
    "tests/tidy",
    "tests/trie",
    "tests/wire",
)
"""Places whose tests never wait for a real clock, so they may stand still for minutes while others need the cores."""


def has_quick_tests(path):
    """Whether a file or folder, from the root, is worth collecting."""
    return not _is_slow(path) or any(test.startswith(path) for test in CHOSEN)


def is_quick(test_id, *, starts_processes):
    """Whether a test belongs to the quick tier."""
    return test_id.startswith(CHOSEN) or not (starts_processes or _is_slow(test_id.split("::")[0]))


def part_of(path):
    """The part of a tier in which a test file runs: "computing" or "waiting"."""
    return "computing" if _lies_in(path, COMPUTING) else "waiting"


def _is_slow(path):
    return _lies_in(path, SLOW)


def _lies_in(path, places):
    return f"{path}/".startswith(tuple(f"{place}/" for place in places))
