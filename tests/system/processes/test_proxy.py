"""Behind nginx, configured as docs/how-to/deploying.md shows, each user is a client of its own."""

import io
import re
from collections.abc import Iterator
from contextlib import AsyncExitStack
from typing import Any

import aiohttp
import orjson
import pytest
import requests

from quarkparsec.jsonrpc.limits import (
    RPC_BODY_BYTES_MAX,
    SUBSCRIPTIONS_MAX,
    SUBSCRIPTIONS_PER_CONNECTION_MAX,
)
from tests.patience import wait_for
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.running_nginx import (
    NAME,
    SUBSCRIBE,
    Site,
    run,
    serving_site,
)

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("proxy")
    section = (ROOT / "docs/how-to/deploying.md").read_text().partition("## Behind a proxy")[2]
    command, text, *_ = re.findall(r"```\w+\n(.*?)```", section, re.DOTALL)
    with RunningCluster(folder / "data", "--shards", "1", *command.split()[2:]) as cluster:
        wait_for(lambda: requests.get(f"{cluster.url}/health", timeout=60).ok, "it isn't healthy")
        with serving_site(folder, text.replace(":8545", f":{cluster.port}")) as served:
            yield served


def test_a_user_who_takes_its_share_of_subscriptions_leaves_some_for_others(site: Site) -> None:
    async def subscribe(user: aiohttp.ClientSession, stack: AsyncExitStack, count: int) -> int:
        """How many subscriptions another WebSocket gets."""
        opened = await stack.enter_async_context(user.ws_connect("/", origin=f"https://{NAME}"))
        await opened.send_json([SUBSCRIBE] * count)
        answers: Any = {}
        while not isinstance(answers, list):  # else it is a notification
            answers = await opened.receive_json()
        return sum("result" in answer for answer in answers)

    async def scene() -> None:
        async with AsyncExitStack() as stack:
            greedy, disguised, other = [
                await stack.enter_async_context(user)
                for user in (
                    site.user("127.0.0.2"),
                    site.user("127.0.0.2", **{"X-Forwarded-For": "192.0.2.1"}),
                    site.user("127.0.0.3"),
                )
            ]
            taken = 0
            while more := await subscribe(greedy, stack, SUBSCRIPTIONS_PER_CONNECTION_MAX):
                taken += more
            assert taken == SUBSCRIPTIONS_MAX // 2
            assert await subscribe(disguised, stack, 1) == 0
            assert await subscribe(other, stack, 1) == 1

    run(scene())


def test_the_largest_body_and_the_page_pass_but_not_the_metrics(site: Site) -> None:
    body = orjson.dumps({"jsonrpc": "2.0", "id": 1, "method": "eth_chainId"})
    payload = aiohttp.BytesIOPayload(
        io.BytesIO(body.ljust(RPC_BODY_BYTES_MAX)), content_type="application/json"
    )

    async def scene() -> None:
        async with site.user("127.0.0.4") as user:
            async with user.post("/", data=payload, expect100=True) as response:
                assert (await response.json())["result"] == "0x5143"
            for path, status in (("/", 200), ("/health", 200), ("/metrics", 403)):
                async with user.get(path) as response:
                    assert response.status == status

    run(scene())
