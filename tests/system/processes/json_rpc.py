"""A JSON-RPC client without a wallet library, for many fast requests."""

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

import urllib3

BATCH_MAX: Final = 100
TIMEOUT_S: Final = 20.0
UNAVAILABLE: Final = -32002


class Refused(Exception):
    """The node answered with an error."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code: Final = code
        self.message: Final = message

    @property
    def is_passing(self) -> bool:
        """Whether the error is temporary, because a shard is unavailable."""
        return self.code == UNAVAILABLE


class NoAnswer(Exception):
    """The node can't be reached, or has sent no JSON in time."""


Query = tuple[str, Sequence[Any]]
"""A method and its parameters."""


class JsonRpc:
    """A client of one URL. Raises Refused or NoAnswer.

    The tests ask hundreds of thousands of times, and urllib3 needs less than half the CPU time of requests.
    """

    def __init__(
        self, url: str, headers: Mapping[str, str] | None = None, timeout_s: float = TIMEOUT_S
    ) -> None:
        self._headers: Final = {"Content-Type": "application/json", **(headers or {})}
        self._path: Final = urllib3.util.parse_url(url).request_uri
        self._pool: Final = urllib3.connection_from_url(url, timeout=timeout_s, retries=False)

    def request(self, method: str, *arguments: Any) -> Any:
        """The result of one request."""
        return _result(self._post(_call(0, method, arguments)))

    def request_all(self, queries: Sequence[Query]) -> list[Any]:
        """The results of many requests, in the same order, sent in as few batches as possible."""
        answers: list[Any] = []
        for start in range(0, len(queries), BATCH_MAX):
            part = queries[start : start + BATCH_MAX]
            calls = [_call(index, *query) for index, query in enumerate(part)]
            answers += map(_result, sorted(self._post(calls), key=lambda answer: answer["id"]))
        return answers

    def _post(self, body: Any) -> Any:
        encoded = json.dumps(body).encode()
        try:
            return self._pool.urlopen("POST", self._path, encoded, self._headers).json()
        except (urllib3.exceptions.HTTPError, json.JSONDecodeError) as error:
            raise NoAnswer(str(error)) from error


def _call(index: int, method: str, arguments: Sequence[Any]) -> dict[str, Any]:
    return {"jsonrpc": "2.0", "id": index, "method": method, "params": list(arguments)}


def _result(answer: Any) -> Any:
    if "error" in answer:
        raise Refused(answer["error"]["code"], answer["error"]["message"])
    return answer["result"]
