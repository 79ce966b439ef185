"""Times are written as the standard library writes them, and read in no other form."""

from datetime import UTC, datetime

import pytest

from quarkparsec.codec.times import TIME_MAX_S, parse_time, time_text
from quarkparsec.errors import InvalidInput


def test_a_time_is_written_and_read_back():
    for time_s in (*range(0, TIME_MAX_S, 987_654_321), 951_868_799, 951_868_800, TIME_MAX_S):
        text = f"{datetime.fromtimestamp(time_s, UTC):%Y-%m-%dT%H:%M:%SZ}"
        assert (time_text(time_s), parse_time(text)) == (text, time_s)


@pytest.mark.parametrize(
    "text", ["2027-02-29T00:00:00Z", "2027-13-01T00:00:00Z", "1969-12-31T23:59:59Z", "2027-01-31"]
)
def test_another_text_is_refused(text):
    with pytest.raises(InvalidInput):
        parse_time(text)
