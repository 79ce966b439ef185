"""The benchmark reads from the metrics why transactions ran again."""

from benchmarks.growth.reruns import parse_counts, shares_between

BEFORE = """# TYPE quarkparsec_transactions_total counter
quarkparsec_transactions_total{process="slave-0",lane="tickets"} 100
quarkparsec_reruns_total{process="slave-0",cause="guess"} 900
"""
AFTER = """quarkparsec_transactions_total{process="slave-0",lane="tickets"} 200
quarkparsec_transactions_total{process="slave-1",lane="in_shard"} 100
quarkparsec_shard_transactions_total{process="slave-1",shard="1"} 100
quarkparsec_reruns_total{process="slave-0",cause="guess"} 1000
quarkparsec_reruns_total{process="slave-1",cause="guess"} 100
quarkparsec_reruns_total{process="slave-1",cause="lock"} 0
quarkparsec_ticket_causes_total{process="slave-1",cause="barred"} 50
"""


def test_the_causes_of_all_slaves_count_for_each_transaction_between_two_readings():
    shares = shares_between(parse_counts(BEFORE), parse_counts(AFTER))
    assert shares == {"guess": 1, "ticket: barred": 0.25}


def test_a_node_without_these_metrics_has_no_causes():
    assert shares_between(parse_counts(""), parse_counts("Not found")) == {}
