"""Sources that misbehave, on this machine."""

import asyncio
import contextlib
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import requests
from aiohttp import web


@contextlib.contextmanager
def source(answer):
    """The URL of a server that sends the pieces which `answer` yields for a request."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            with contextlib.suppress(OSError):
                self.send_response(200)
                self.end_headers()
                for piece in answer(request):
                    self.wfile.write(piece)

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def changing(url, **changes):
    """An `answer` that asks a real node. Each change gets the result and the parameters of its method."""

    def answer(request):
        reply = requests.post(url, json=request, timeout=60).json()
        if isinstance(request, dict) and request["method"] in changes and "result" in reply:
            reply["result"] = changes[request["method"]](reply["result"], request["params"])
        yield json.dumps(reply).encode()

    return answer


@contextlib.contextmanager
def serving(handle, tls=None):
    """The port of a server that passes every request to an aiohttp handler."""

    async def start():
        runner = web.ServerRunner(web.Server(handle, access_log=None), shutdown_timeout=0.1)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=tls).start()
        return runner

    with contextlib.closing(asyncio.new_event_loop()) as loop:
        runner = loop.run_until_complete(start())
        thread = threading.Thread(target=loop.run_forever, daemon=True)
        thread.start()
        try:
            yield runner.addresses[0][1]
        finally:
            asyncio.run_coroutine_threadsafe(runner.cleanup(), loop).result()
            loop.call_soon_threadsafe(loop.stop)
            thread.join()
