"""Only the scheme, the host and the port of a source's URL are ever shown."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.network.urls import check_url, shown_url, without_secrets

URL = "https://me:hunter2@rpc.example:8443/v3/0123456789?key=abcdefghij"


@pytest.mark.parametrize(
    ("url", "shown"),
    [
        (URL, "https://rpc.example:8443"),
        ("http://me:12/34@rpc.example", "http://…"),
        ("token", "…"),
    ],
)
def test_a_url_is_shown_without_its_login_path_and_query(url, shown):
    assert shown_url(url) == shown


def test_a_servers_message_loses_the_secrets_of_its_url():
    said = "v3 refuses hunter2, 0123456789 and abcdefghij"
    assert without_secrets(said, URL) == "v3 refuses …, … and …"


@pytest.mark.parametrize("url", ["ftp://rpc.example", "http://", "http://a:0", "http://a/b c"])
def test_a_url_that_no_source_can_have_is_refused(url):
    with pytest.raises(InvalidInput, match="is no URL"):
        check_url(url)
