"""`scripts/bench picture` takes the README's picture of the live page."""

import asyncio
from base64 import b64decode
from pathlib import Path
from typing import Final

import click

from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.page.browser import HEIGHT_PX, WIDTH_PX, open_tab
from cluster import ROOT
from cluster.command_line.options import UserPath
from cluster.local.directory.admin_port import admin_client

PICTURE: Final = ROOT / "docs" / "pictures" / "live-page.webp"


@click.command()
@click.option(
    "--output",
    type=UserPath(),
    default=PICTURE,
    help="The WebP file.",
    show_default="the README's",
)
def picture(output: Path) -> None:
    """Take a picture of the live page: a minute of its demo traffic, and a split."""
    with running_cluster(None) as local:
        output.write_bytes(asyncio.run(_take_picture(local)))


async def _take_picture(local: LocalCluster) -> bytes:
    async with open_tab() as tab, admin_client(local.data_dir) as admin:
        await tab.visit(local.url)
        await tab.evaluate("document.querySelector('#traffic').click()")
        await asyncio.sleep(52)
        await admin.call("admin_reshard", 8)
        await asyncio.sleep(3)
        await tab.evaluate("probe.freeze()")
        clip = {"x": 0, "y": 0, "width": WIDTH_PX, "height": HEIGHT_PX, "scale": 1.5}
        taken = await tab.send("Page.captureScreenshot", format="webp", quality=88, clip=clip)
        return b64decode(taken["data"])
