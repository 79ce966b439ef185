"""Where a gateway of real processes has run its calls."""

import re

import requests

from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.json_rpc import JsonRpc


def places_after_a_call(url):
    """Make a call, and return how many have run in each place."""
    JsonRpc(url).request("eth_call", {"to": "0x" + "11" * 20})
    metrics = requests.get(f"{url}/metrics", timeout=PATIENCE_S).text
    found = re.findall(r'^quarkparsec_calls_total\{place="(\w+)".* (\S+)$', metrics, re.MULTILINE)
    return {place: float(count) for place, count in found}


def until_gateway_runs_calls(url):
    """Wait until the gateway has loaded the EVM, which takes some memory for good."""
    wait_for(lambda: places_after_a_call(url).get("gateway"), "the gateway runs no call", 0.2)
