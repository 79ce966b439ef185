"""web3_*: the node's software, and a hash function."""

from quarkparsec.versions import RELEASE


def test_the_client_says_its_name_and_version(door) -> None:
    assert door.request("web3_clientVersion").startswith(f"QuarkParsec/v{RELEASE}/")


def test_sha3_is_keccak(door) -> None:
    expected = "0x47173285a8d7341e5e972fc677286384f802f8ef42a5ec5f03bbfa254cb01fad"
    assert door.request("web3_sha3", "0x68656c6c6f20776f726c64") == expected
    assert door.refusal("web3_sha3", "hello")["code"] == -32602
