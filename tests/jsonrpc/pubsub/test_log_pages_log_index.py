"""The index finds exactly the logs that match."""

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.chain.log import Log, LogFilter
from quarkparsec.jsonrpc.pubsub.log_pages import LogIndex
from quarkparsec.types import Hash32, Recipient

RECIPIENTS = st.sampled_from([Recipient(bytes([each]) * 20) for each in range(3)])
TOPICS = st.sampled_from([Hash32(bytes([each]) * 32) for each in range(3)])
FILTERS = st.builds(
    LogFilter,
    st.frozensets(RECIPIENTS),
    st.lists(st.none() | st.frozensets(TOPICS, min_size=1), max_size=4).map(tuple),
)
LOGS = st.builds(Log, RECIPIENTS, st.lists(TOPICS, max_size=4).map(tuple), st.just(b""))


@given(FILTERS, st.lists(LOGS, max_size=20))
def test_the_index_finds_what_a_comparison_with_each_log_finds(
    wanted: LogFilter, logs: list[Log]
) -> None:
    expected = [position for position, log in enumerate(logs) if wanted.matches(log)]
    index = LogIndex(logs)
    assert (index.matching(wanted), index.count(wanted)) == (expected, len(expected))
