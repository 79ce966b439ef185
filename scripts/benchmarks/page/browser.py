"""A headless Chromium with one tab, driven through its DevTools protocol."""

import asyncio
import os
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

import aiohttp

from benchmarks.local_cluster import scratch_folder
from quarkparsec.errors import Rejected, Unavailable

WIDTH_PX: Final = 1_280
HEIGHT_PX: Final = 826
"""All of the page above its list of slaves."""

TIMEOUT_S: Final = 120
POLL_S: Final = 0.1


class Tab:
    """The tab, and the id of the browser's first process."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse, process: int) -> None:
        self.process: Final = process
        self._socket: Final = socket

    async def send(self, method: str, **params: object) -> Any:
        """Send a DevTools command, and return its result. Only one may run at a time. Raises Rejected."""
        await self._socket.send_json({"id": 1, "method": method, "params": params})
        while "id" not in (answer := await self._socket.receive_json(timeout=TIMEOUT_S)):
            pass
        if "error" in answer or "exceptionDetails" in answer["result"]:
            raise Rejected(f"{method} failed in the browser: {answer}")
        return answer["result"]

    async def evaluate(self, expression: str) -> Any:
        """Return the value of the JavaScript `expression`, awaiting it if it is a promise."""
        answer = await self.send(
            "Runtime.evaluate", expression=expression, awaitPromise=True, returnByValue=True
        )
        return answer["result"].get("value")

    async def visit(self, url: str) -> None:
        """Open the live page with probe.js in it, and wait until it has counted the supply."""
        probe = Path(__file__).with_name("probe.js").read_text()
        dark = {"name": "prefers-color-scheme", "value": "dark"}
        await self.send("Page.enable")
        await self.send("Page.addScriptToEvaluateOnNewDocument", source=probe)
        await self.send("Emulation.setEmulatedMedia", features=[dark])
        await self.send(
            "Emulation.setDeviceMetricsOverride",
            width=WIDTH_PX,
            height=HEIGHT_PX,
            deviceScaleFactor=1,
            mobile=False,
        )
        await self.send("Page.navigate", url=url)
        await self.evaluate("probe.until('#supply .good')")

    async def explore(self, path: str) -> None:
        """Open a view of the explorer, and wait until all of it is loaded. Raises Rejected if a part has failed."""
        if failure := await self.evaluate(f"probe.explore({path!r})"):
            raise Rejected(failure)


@asynccontextmanager
async def open_tab() -> AsyncIterator[Tab]:
    """Run a browser while the context lasts. Raises Unavailable."""
    program = shutil.which("chromium") or shutil.which("chromium-browser")
    if program is None:
        raise Unavailable("this needs Chromium: apt-get install chromium")
    with scratch_folder() as folder:
        flags = ["--headless", "--remote-debugging-port=0", f"--user-data-dir={folder}"]
        flags += ["--disable-gpu", "--hide-scrollbars", "--font-render-hinting=none"]
        flags += ["--disable-background-networking", "--disable-component-update"]
        flags += ["--no-sandbox"] if os.geteuid() == 0 else []  # it refuses root otherwise
        browser = await asyncio.create_subprocess_exec(
            program, *flags, "about:blank", stderr=asyncio.subprocess.DEVNULL
        )
        try:
            async with aiohttp.ClientSession() as session:
                async with session.put(f"{await _devtools_url(folder)}/json/new") as answer:
                    url = (await answer.json())["webSocketDebuggerUrl"]
                async with session.ws_connect(url) as socket:
                    yield Tab(socket, browser.pid)
        finally:
            browser.terminate()
            await browser.wait()


async def _devtools_url(profile: Path) -> str:
    path = profile / "DevToolsActivePort"
    for _ in range(int(TIMEOUT_S / POLL_S)):
        if path.exists() and (lines := path.read_text().split()):
            return f"http://127.0.0.1:{lines[0]}"
        await asyncio.sleep(POLL_S)
    raise Unavailable("Chromium did not start")
