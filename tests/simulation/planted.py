"""All planted bugs of the simulated cluster, and the scenario in which the checkers must find each."""

from typing import Final

from tests.simulation import sabotage as machines
from tests.simulation.replicas.planted import REPLICA_PATCHES
from tests.simulation.sabotage_gateway import GATEWAY_PATCHES
from tests.simulation.sabotage_lanes import PATCHES
from tests.simulation.sabotage_rows import ROW_PATCHES
from tests.simulation.sabotage_rules import RULE_PATCHES
from tests.simulation.sabotage_splits import SPLIT_MACHINES, SPLIT_PATCHES
from tests.simulation.sabotage_spreading import SPREAD_PATCHES
from tests.simulation.sabotage_waits import WAITS_PATCHES
from tests.simulation.scenarios import epochs, replicas, splits, tickets, tokens, transfers, turns
from tests.simulation.slow.planted import TURN_PATCHES
from tests.simulation.world import Machines

PLANTED: Final = {
    "commits before persisting": Machines(root=machines.CommitsBeforePersisting),
    "never syncs root blocks": Machines(root=machines.NeverSyncsRootBlocks),
    "welcomes too early": Machines(root=machines.WelcomesTooEarly),
    "continues without answers": Machines(root=machines.ContinuesWithoutResponses),
    "follows the clock backwards": Machines(root=machines.FollowsTheClockBackwards),
    "enlists nobody": Machines(root=machines.EnlistsNobody),
    "shows sealed blocks": Machines(shard=machines.ShowsSealedBlocks),
    "never syncs sealed blocks": Machines(shard=machines.NeverSyncsSealedBlocks),
    "skips replay": Machines(shard=machines.SkipsReplay),
    "accepts old welcomes": Machines(shard=machines.AcceptsOldWelcomes),
    "accepts other rounds": Machines(shard=machines.AcceptsOtherRounds),
    "loses money": Machines(shard=machines.LosesMoney),
    "forgets skipped hashes": Machines(shard=machines.ForgetsSkippedHashes),
    **SPLIT_MACHINES,
    **(PATCHES | GATEWAY_PATCHES | WAITS_PATCHES | SPLIT_PATCHES | RULE_PATCHES),
    **(ROW_PATCHES | SPREAD_PATCHES | REPLICA_PATCHES | TURN_PATCHES),
}
"""Each is a `Machines`, a `Patch`, or a list of patches."""

_BY_SCENARIO: Final = (
    (epochs.the_masters_disk_is_slow, "commits before persisting", "never syncs root blocks"),
    (
        epochs.one_shard_is_slow_to_seal,
        "continues without answers",
        "shows sealed blocks",
        "never syncs sealed blocks",
        "loses money",
    ),
    (epochs.a_shard_comes_back_while_its_block_is_in_doubt, "welcomes too early"),
    (epochs.a_shard_dies_before_it_hears_of_the_commit, "skips replay"),
    (epochs.a_welcome_of_an_earlier_start_comes_again, "accepts old welcomes"),
    (epochs.the_master_restarts_between_two_calls, "reuses ticket numbers", "forgets its term"),
    (epochs.the_masters_clock_is_set_back, "follows the clock backwards"),
    (epochs.a_call_needs_a_dormant_shard, "enlists nobody"),
    (epochs.a_shard_sleeps_through_several_blocks, "forgets skipped hashes"),
    (epochs.a_later_sender_has_many_payments, "serves the newest first"),
    (epochs.a_search_comes_between_the_commits_of_two_shards, "never asks again"),
    (epochs.a_gateway_hears_late_of_a_move, "counts every answer"),
    (epochs.a_gateway_misses_the_block_of_a_creation, "ignores missed blocks"),
    (epochs.the_block_of_a_creation_overtakes_the_directorys_answer, "remembers late answers"),
    (transfers.credits_are_lost, "ends without answers"),
    (transfers.credits_of_the_last_epoch_come_again, "accepts other rounds"),
    (
        transfers.the_only_credit_for_a_shard_is_refused,
        "drops old destinations",
        "accepts everything",
    ),
    (transfers.one_of_two_credits_is_refused, "debits twice", "accepts old answers"),
    (transfers.credits_of_the_first_plan_come_after_the_second, "accepts old credits"),
    (
        tickets.a_call_borrows_a_contract,
        "loses writes",
        "omits legs",
        "locks only for reading",
        "leaves words out of legs",
    ),
    (
        tickets.a_call_reads_a_word_that_only_another_senders_call_has_needed,
        "commits runs on stale copies",
    ),
    (tickets.a_sender_calls_two_shards_in_one_epoch, "forgets positions"),
    (tickets.a_miss_divides_a_batch, "returns only the first writes", "doesn't update the loan"),
    (tickets.the_answer_to_a_commit_is_lost, "commits twice"),
    (
        tickets.a_submission_comes_twice_and_its_commit_is_lost,
        "executes repeated submissions",
        "answers before commits arrive",
    ),
    (tickets.one_of_two_lenders_is_slow_to_grant, "prepares too early"),
    (
        tickets.a_shard_runs_a_contract_that_it_has_lent,
        "doesn't judge",
        "releases when prepared",
        "never rolls back",
    ),
    (
        tickets.an_older_ticket_wants_what_a_prepared_one_holds,
        "grants every lock",
        "lends stale copies",
        "votes without a position",
        "wounds prepared tickets",
    ),
    (
        tickets.two_tickets_pay_an_account_that_both_have_locked_for_reading,
        "commits without locks",
    ),
    (tickets.a_factory_in_another_shard_creates_contracts, "asks no homes"),
    (tickets.a_call_changes_what_an_earlier_batch_has_only_read, "tells readers no position"),
    (tickets.two_prepared_tickets_need_each_others_senders, "always waits"),
    (tickets.a_ticket_is_wounded_while_it_prepares, "ignores wounds"),
    (
        tickets.a_contract_is_created_away_from_home_and_called,
        "leaves no references",
        "gives stand-ins the home key",
    ),
    (tickets.the_round_of_a_creation_is_aborted, "knows contracts too early"),
    (
        splits.an_idle_cluster_splits,
        "hides its sweep",
        "divides too early",
        "ignores splits",
        "sweeps nonces",
        "sweeps its own entries",
        "shows everything",
        "shows all blocks",
        "starts as swept",
        "sweeps half",
        "hides the cursor",
    ),
    (
        splits.users_pay_and_call_during_the_sweep,
        "forgets nonces",
        "forgets users",
        "loses its own entries",
        "owns both halves",
    ),
    (splits.a_contract_is_created_where_the_other_half_has_money, "shows foreign money"),
    (
        splits.payments_come_before_and_after_the_block_of_a_split_opens,
        "burns twice",
        "loses the other half",
        "keeps the other half",
    ),
    (splits.the_copy_of_a_database_begins_late, "continues alone"),
    (splits.a_shard_dies_in_the_middle_of_its_sweep, "forgets its place"),
    (
        splits.the_master_dies_after_its_first_write_of_a_split,
        "writes the topology first",
        "writes the topology afterwards",
    ),
    (splits.a_second_split_is_asked_for_during_the_sweep, "splits again", "splits at once"),
    (
        splits.the_rules_change_some_blocks_after_they_are_recorded,
        "ignores recorded changes",
        "forgets upcoming changes",
    ),
    (
        splits.a_block_has_transactions_of_all_lanes_in_several_shards,
        "lists by shard",
        "counts gas by shard",
        "hashes other transactions",
    ),
    (
        tokens.the_answer_to_row_credits_is_lost,
        "adds repeated credits",
        "loses rows",
        "wants no lane",
    ),
    (tokens.a_call_fails_after_its_first_row_credit, "keeps credits of failed calls"),
    (tokens.an_account_without_money_gets_its_first_row, "deletes touched rows"),
    (
        tokens.a_balance_is_cleared_from_every_shard,
        "returns no cleared slots",
        "keeps references without the flag",
    ),
    (tokens.a_spread_token_is_used_around_a_split, "sweeps the flag"),
    (tokens.a_part_is_touched, "deletes touched parts"),
    (tokens.a_word_of_a_part_is_written_twice, "finds no originals"),
    (tokens.a_shard_runs_on_a_part_that_it_has_lent, "omits slots of parts"),
    (replicas.a_standby_takes_over, "a master reads the head before it owns the leader key"),
    (
        replicas.a_write_reaches_etcd_after_its_masters_lease_has_ended,
        "a master writes without the fence",
    ),
    (replicas.the_request_that_began_the_log_comes_again, "a master begins the log again"),
    (
        replicas.a_slave_dies_in_a_split_while_databases_take_seconds_to_open,
        "a slow leader counts as lost",
    ),
    (replicas.both_secondaries_are_slow, "a leader counts itself only"),
    (
        replicas.the_leader_dies_while_a_secondary_lacks_the_last_block,
        "a replica without the last block is promoted",
    ),
    (
        replicas.an_old_topology_comes_after_a_new_one,
        "a secondary attaches to a leader of an older topology",
    ),
    (
        replicas.the_leader_of_a_shard_without_blocks_loses_its_disk,
        "a leader that has lost its disk begins its old stream again",
    ),
    (
        replicas.a_secondary_catches_up_by_blocks_while_garbage_is_deleted,
        "replicas delete different garbage",
    ),
    (
        turns.a_walk_finds_one_word_after_the_other,
        "gives up instead of taking a turn",
        "drops whatever a batch doesn't finish",
        "gives no turns",
    ),
    (turns.a_call_asks_for_most_of_a_blocks_gas, "keeps no gas for a turn"),
)

FOUND_IN: Final = {bug: scenario for scenario, *bugs in _BY_SCENARIO for bug in bugs}
