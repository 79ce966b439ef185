"""Runs the audit command, and changes the databases that it reads."""

from collections.abc import Callable
from pathlib import Path

from click.testing import Result

from cluster.commands.auditing.command import main
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.state.stored import decode_account
from quarkparsec.state.tables import ACCOUNT
from quarkparsec.types import Wei
from tests.command import runner_with_stderr


def audit(data_dir: Path, *flags: str) -> Result:
    return runner_with_stderr().invoke(main, ["--data-dir", str(data_dir), *flags])


def with_store[Response](path: Path, change: Callable[[LevelDBStore], Response]) -> Response:
    store = LevelDBStore(path)
    answer = change(store)
    store.close()
    return answer


def a_wei_more(store: LevelDBStore) -> None:
    rows = ((key, decode_account(row)) for key, row in store.scan(ACCOUNT, prefix_stop(ACCOUNT)))
    key, account = next((key, account) for key, account in rows if account.balance)
    store.write({key: account._replace(balance=Wei(account.balance + 1)).encode()}, sync=True)
