"""A pool keeps a constant number of connections, however many requests are in flight."""

import asyncio

from aiohttp import web
from aiohttp.test_utils import TestServer as Server
from benchmarks.soak.connections import POOL_MIN, pool

from quarkparsec.errors import Rejected


def test_single_requests_and_a_burst_use_the_same_connections():
    ports = []

    async def answer(request):
        ports.append(request.transport.get_extra_info("peername")[1])
        is_good = (await request.json())["method"] == "good"
        return web.json_response({"result": 1} if is_good else {"error": {"message": "no"}})

    async def run():
        app = web.Application()
        app.router.add_post("/", answer)
        async with Server(app) as server, pool(str(server.make_url("/")), 1) as send:
            assert await send([("good", [])] * POOL_MIN) == [1] * POOL_MIN
            return await asyncio.gather(*(send([("bad", [])]) for _ in range(3 * POOL_MIN)))

    assert {type(error) for (error,) in asyncio.run(run())} == {Rejected}
    assert len(set(ports[:POOL_MIN])) == len(set(ports)) == POOL_MIN
