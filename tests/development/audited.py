"""A development chain in memory whose blocks a test can audit."""

from contextlib import ExitStack, contextmanager
from functools import partial
from unittest import mock

from cluster.testing import start_chain
from quarkparsec.development.chain import DevChain
from quarkparsec.maintenance.audit.auditor import Auditor, Databases
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore


@contextmanager
def audited_chain(shards, genesis=None):
    """As `start_chain`. The chain's `findings()` runs all its blocks again, and returns what is wrong."""
    with ExitStack() as stack:
        with mock.patch.object(
            DevChain, "__init__", autospec=True, side_effect=DevChain.__init__
        ) as made:
            chain = stack.enter_context(start_chain(shards=shards, genesis=genesis))
        chain.findings = partial(_findings, made.call_args.args[0])
        yield chain


def _findings(core):
    stores = {shard_id: {"leader": each} for shard_id, each in enumerate(core.databases.stores)}
    databases = Databases(
        core.genesis, core.databases.root, stores, (), True, lambda _: MemoryStore()
    )
    auditor = Auditor(databases, untracked)
    auditor.check(0, auditor.head(), replay=True)
    return auditor.findings.noted
