"""Prints the interface of the checkout in the current directory, of whichever release. Its argument is a free port.

Tables give the flags, methods, metrics and the fields that have a schema. Other fields, and exit statuses, come from
using a small chain. This file imports nothing of the tests, because the checkout may have none.
"""

import contextlib
import json
import runpy
import signal
import subprocess
import sys
import tempfile
import time
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace

import click
import requests
from eth_account import Account

PATIENCE_S = 300
RICH = Account.from_key("ac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80")
"""The first account of every devnet."""


def found(module, name, default):
    """A table that early releases lack."""
    path = Path(*module.split(".")).with_suffix(".py")
    return getattr(import_module(module), name) if path.exists() else default


def script(path):
    """The command of a script, which may not install the packages of its release."""
    sys.modules["environment"] = SimpleNamespace(ROOT=Path.cwd(), ensure=lambda *_, **__: None)
    return runpy.run_path(str(path)).get("main")


def commands():
    for path in Path("scripts").glob("*.py"):
        if path.stem != "environment":
            yield from flags(str(path), script(path))
    if group := found("cluster.commands.entry", "main", None):
        context = click.Context(group)
        for name in group.list_commands(context):
            yield from flags(f"quarkparsec {name}", group.get_command(context, name))


def flags(name, command):
    yield f"command {name}"
    arguments = [each for each in command.params if isinstance(each, click.Argument)]
    for each in command.params:
        is_argument = each in arguments
        words = (
            [f"<{arguments.index(each) + 1}>"] if is_argument else each.opts + each.secondary_opts
        )
        for word in words:
            yield f"flag {name}: {word}{'' if is_argument or each.is_flag else ' VALUE'}"
            yield from (f"flag {name}: {word} {one}" for one in getattr(each.type, "choices", ()))
            if each.multiple:
                yield f"flag {name}: {word} repeats"
        if each.required:
            yield f"required {name}: {words[0]}"


def methods():
    required = import_module("quarkparsec.jsonrpc.arguments.argument").REQUIRED
    for module, table in (
        ("table", "METHODS"),
        ("admin", "ADMIN_METHODS"),
        ("development.table", "DEVELOPMENT_METHODS"),
    ):
        for name, method in found(f"quarkparsec.jsonrpc.methods.{module}", table, {}).items():
            least = sum(each.default is required for each in method.arguments)
            counts = range(least, len(method.arguments) + 1)
            yield from (f"method {name}/{count}" for count in counts)


def metrics():
    for metric in found("cluster.metrics.catalogue", "Metric", ()):
        yield f"metric {metric.full_name} {metric.kind} {','.join(metric.labels)}".strip()


def described(document):
    """The fields in the answer to rpc.discover."""
    schemas = document["components"]["schemas"]

    def fields(path, schema, within=()):
        if (name := schema.get("$ref", "").rpartition("/")[2]) and name not in within:
            yield from fields(path, schemas[name], (*within, name))
        for name, inner in schema.get("properties", {}).items():
            yield f"schema {path}.{name}"
            yield from fields(f"{path}.{name}", inner, within)
        inners = [schema.get("items"), schema.get("additionalProperties")]
        for inner in (*inners, *schema.get("anyOf", ()), *schema.get("oneOf", ())):
            if isinstance(inner, dict):
                yield from fields(path, inner, within)

    for method in document["methods"]:
        yield from fields(method["name"], method["result"]["schema"])
        for place, parameter in enumerate(method["params"]):
            yield from fields(f"{method['name']}<{place + 1}>", parameter["schema"])


def fields(path, value):
    """The fields of a value, except for those that are named after an account."""
    if isinstance(value, list):
        for each in value:
            yield from fields(path, each)
    elif isinstance(value, dict):
        for name, each in value.items():
            inner = f"{path}.{'*' if name.startswith('0x') else name}"
            yield f"field {inner}"
            yield from fields(inner, each)


def command_line(name, *arguments):
    return [sys.executable, __file__, f"scripts/{name}.py", *map(str, arguments)]


def run(name, *arguments):
    line = command_line(name, *arguments)
    return subprocess.run(line, capture_output=True, text=True, timeout=PATIENCE_S)


def until(condition):
    deadline_s = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline_s:
        with contextlib.suppress(requests.ConnectionError):
            if value := condition():
                return value
        time.sleep(0.05)
    raise TimeoutError("the chain doesn't go on")


def answers(port, data_dir):
    def ask(method, *params, to=port, headers=None):
        call = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
        url = f"http://127.0.0.1:{to}"
        return (
            requests.post(url, json=call, headers=headers, timeout=PATIENCE_S).json().get("result")
        )

    until(lambda: ask("eth_getBalance", RICH.address, "latest"))
    payment = {
        "to": RICH.address,
        "gas": 21_000,
        "nonce": 0,
        "chainId": int(ask("eth_chainId"), 16),
    }
    signed = RICH.sign_transaction(payment | {"maxFeePerGas": 10**11, "maxPriorityFeePerGas": 1})
    sent = until(lambda: ask("eth_sendRawTransaction", signed.raw_transaction.to_0x_hex()))
    block = until(lambda: ask("eth_getTransactionReceipt", sent))["blockNumber"]
    # the audit gets an idle block
    until(lambda: int(ask("eth_blockNumber"), 16) > int(block, 16) + 2)
    for method, *params in (
        ("eth_getBlockByNumber", block, True),
        ("eth_getTransactionReceipt", sent),
        ("eth_feeHistory", "0x1", block, [50]),
        ("qp_getTransactionStatus", sent),
        ("qp_getAddress", RICH.address),
        ("qp_getCluster",),
    ):
        yield from fields(method, ask(method, *params))
    make_token = import_module("quarkparsec.crypto.json_web_token").make_token
    secret = bytes.fromhex((data_dir / "jwt.hex").read_text().strip().removeprefix("0x"))
    login = {"Authorization": f"Bearer {make_token(secret, int(time.time()))}"}
    yield from fields("admin_status", ask("admin_status", to=port + 1, headers=login))
    if document := ask("rpc.discover"):
        yield from described(document)
    if Path("scripts/status.py").exists():
        yield from fields(
            "status", json.loads(run("status", "--data-dir", data_dir, "--json").stdout)
        )


def in_use(port, folder):
    made = run("new_genesis", "--chain-id", 20_900, "--output", folder / "new.json")
    if made.returncode == 0:  # a refusal is no promise
        yield "exit new-genesis without --fund: 0"
    devnet = json.loads(Path("genesis/devnet.json").read_text())
    (folder / "chain.json").write_text(
        json.dumps(devnet | {"heartbeat_ms": 200, "shard_count": 2})
    )
    data_dir = folder / "data"
    options = "--data-dir", data_dir, "--genesis", folder / "chain.json", "--slaves", 1
    line = command_line("run_cluster", *options, "--rpc-port", port, "--admin-port", port + 1)
    with subprocess.Popen(line, stdout=sys.stderr) as launcher:
        try:
            yield from answers(port, data_dir)
        finally:
            launcher.send_signal(signal.SIGINT)
    audited = run("audit", "--data-dir", data_dir, "--json")
    yield f"exit audit: {audited.returncode}"
    yield from fields("audit", json.loads(audited.stdout))


def main():
    sys.path[:1] = [str(Path.cwd()), str(Path.cwd() / "scripts")]
    if sys.argv[1].endswith(".py"):
        del sys.argv[0]
        script(sys.argv[0])()
        return
    with tempfile.TemporaryDirectory() as folder:
        lines = {*commands(), *methods(), *metrics(), *in_use(int(sys.argv[1]), Path(folder))}
    sys.stdout.write("".join(f"{line}\n" for line in lines))


if __name__ == "__main__":
    main()
