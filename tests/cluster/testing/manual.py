"""The examples on the manual's page about development chains."""

import re

from tests.system.processes.running_cluster import ROOT


def example_under(heading):
    """The first Python code after a heading of the page on development chains."""
    section = (ROOT / "docs/how-to/dev-chain.md").read_text().partition(heading)[2]
    return re.findall(r"```python\n(.*?)```", section, re.DOTALL)[0]
