"""An operator's commands on one machine. Each step runs one, and compares its exit status with the model's."""

import re
import shutil
from contextlib import ExitStack
from copy import deepcopy
from itertools import count
from pathlib import Path
from random import Random

import psutil
from click.testing import CliRunner

from cluster.commands.entry import main
from cluster.configuration.cluster_file import load_config
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys, recipient_of
from tests.patience import wait_for
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.running_slave import running_slave
from tests.system.sequences.model import Chain, Edit, Shape

ACCOUNTS = [f"0x{recipient_of(key).hex()}" for key in derive_keys(TEST_MNEMONIC, 4)]
"""The first one is never denied."""
PAYEE = "0x" + "5a" * 19 + "5b"

FIRST_SHARDS, SHARDS_MAX, SLAVES_MAX = 2, 8, 4
LATER_BLOCKS = 60
"""How far ahead a change is scheduled. A busy machine makes few blocks until the command has recorded it."""

USERS_FILES = ("notes.txt", "logs/mine.log", "master-0.saved/CURRENT", "slave-1/notes.txt")

DONE, NO, NOT_TRIED = 0, 1, 2


class Steps:
    """A cluster, and its model. `close` stops it."""

    def __init__(self, folder: Path, random: Random) -> None:
        self._folder, self._random, self._numbers = folder, random, count()
        self._data = folder / "data"
        self._cluster: RunningCluster | None = None
        self._added_slaves = ExitStack()
        self._users_files: set[Path] = set()
        self._backups: list[tuple[Path, Chain]] = []
        self.chain, self.shape = Chain(FIRST_SHARDS), Shape(slaves=2)

    def close(self) -> None:
        if self._cluster is not None:
            self._cluster.stop()
        self._added_slaves.close()
        self._cluster = None

    @property
    def is_running(self) -> bool:
        return self._cluster is not None

    # --- starts and stops

    def start(self, *flags: str) -> None:
        if self.is_running:
            self._expect(NO, "run", "--port", "0", *flags)
            return
        if not self._data.exists() or "--clean" in flags:
            flags = (*flags, "--shards", str(FIRST_SHARDS))
            self.chain, self.shape = Chain(FIRST_SHARDS), Shape(slaves=2)
        if "--min-epoch-ms" not in flags:
            self.shape.min_epoch_ms = None
        self._cluster = RunningCluster(self._data, *flags)
        self._cluster.start()

    def stop(self) -> None:
        self.close()

    def kill(self) -> None:
        if self._cluster is not None:
            family = psutil.Process(self._cluster.launcher_pid).children(recursive=True)
            self._cluster.kill_descendants()
            wait_for(lambda: all(map(_has_ended, family)), "a killed process keeps its files")
        self.close()

    def clean(self) -> None:
        self.start("--clean")

    def change_replicas(self) -> None:
        self.stop()
        self.shape.replicas = 4 - self.shape.replicas
        self.shape.slaves = max(self.shape.slaves, self.shape.replicas)
        self.start("--replicas", str(self.shape.replicas))

    def change_pace(self) -> None:
        self.stop()
        self.shape.min_epoch_ms = self._random.randint(10, 20)
        self.start("--min-epoch-ms", str(self.shape.min_epoch_ms))

    def keep_files(self) -> None:
        for path in (self._data / name for name in USERS_FILES):
            if path.parent.name != "slave-1" or path.parent.exists():
                path.parent.mkdir(exist_ok=True)
                path.write_text("dear")
                self._users_files.add(path)

    # --- the chain

    def send(self, account: int | None = None) -> None:
        if self._cluster is None:
            return
        head, value = self._head(), self._random.randint(1, 1_000)
        if account is None:
            account = self._random.choice(sorted({*range(4)} - self.chain.changing(head)))
        status = NOT_TRIED if account in self.chain.denied(head) else DONE
        line = f"send --devnet-account {account} --timeout-s 200"
        said = self._expect(status, *line.split(), "--to", PAYEE, "--value", str(value))
        if status == DONE:
            (sent,) = re.findall(r"0x[0-9a-f]{64}", said)
            self.chain.receipts.append(self._cluster.rpc("eth_getTransactionReceipt", sent))
            self.chain.paid += value

    def change_rules(self, *, is_later: bool = False) -> None:
        if self._cluster is None:
            self._expect(NOT_TRIED, "change-rules", "--deny-sender", ACCOUNTS[1])
            return
        head = self._head()
        if not (free := sorted({1, 2, 3} - self.chain.changing(head))):
            return
        account = self._random.choice(free)
        is_denied = account not in self.chain.denied(head)
        flags = ["--deny-sender" if is_denied else "--undeny-sender", ACCOUNTS[account]]
        flags += ["--at-block", str(head + LATER_BLOCKS)] if is_later else []
        (block,) = re.findall(
            r"hold from block ([\d,]+)", self._expect(DONE, "change-rules", *flags)
        )
        self.chain.edits.append(Edit(int(block.replace(",", "")), account, is_denied))

    def schedule_rules(self) -> None:
        self.change_rules(is_later=True)

    def reach_scheduled_rules(self) -> None:
        while self.is_running and self.chain.changing(head := self._head()):
            self.send(account=0)
            wait_for(lambda: self._head() > head + 10, "no blocks confirm a payment")

    # --- shards and slaves

    def reshard(self) -> None:
        shards = self.chain.shards
        wanted = self._random.choice([shards // 2, shards, *[min(2 * shards, SHARDS_MAX)] * 4])
        self._expect(
            self._if_running(NO if wanted < shards else DONE), "reshard", "--shards", str(wanted)
        )
        if self.is_running:
            self.chain.shards = max(shards, wanted)

    def rebalance(self) -> None:
        self._expect(self._if_running(DONE), "rebalance", "--yes")

    def remove_slave(self, name: str = "") -> None:
        name = name or self._random.choice(self._slaves())
        status = self._if_running(DONE if self.shape.slaves > self.shape.replicas else NO)
        self._expect(status, "rebalance", "--yes", "--remove", name)
        if status == DONE:
            self.shape.slaves -= 1
            self.shape.removed.add(name)

    def remove_slave_unasked(self) -> None:
        name = self._random.choice(self._slaves())
        self._expect(self._if_running(NO), "rebalance", "--remove", name)

    def add_slave(self) -> None:
        if self._cluster is not None and self.shape.slaves < SLAVES_MAX:
            name = self._random.choice(["added-{}", "slave-{}0"]).format(next(self._numbers) + 1)
            self._added_slaves.enter_context(running_slave(self._cluster, name))
            self.shape.slaves += 1

    # --- backups and repairs

    def backup(self) -> None:
        path = self._folder / f"{next(self._numbers)}.qpbackup"
        self._expect(DONE, "backup", str(path))
        self._backups.append((path, deepcopy(self.chain)))

    def restore(self) -> None:
        if not self._backups:
            self.backup()
        path, chain = self._random.choice(self._backups)
        self._expect(NO, "restore", str(path))
        self.stop()
        self._data = self._folder / f"restored-{next(self._numbers)}"
        self._expect(DONE, "restore", str(path))
        self.chain, self.shape = deepcopy(chain), Shape(slaves=2)
        self.start()
        wait_for(lambda: "handover --resume" in self._run("status", "--json").output, "no warning")

    def repair(self) -> None:
        shard = self._random.randrange(2)
        self._expect(NOT_TRIED if self.is_running else DONE, "repair", "--shard", str(shard))
        if len(damaged := sorted(self._data.glob(f"*/shard-000{shard}.damaged-*"))) > 1:
            shutil.rmtree(damaged[0])

    def audit(self) -> None:
        self._expect(DONE, "audit")

    # --- what holds after every step

    def check(self) -> None:
        assert all(path.read_text() == "dear" for path in self._users_files)
        config, slaves = load_config(self._data / "cluster.json"), self._slaves()
        assert (len(slaves), config.replicas) == (self.shape.slaves, self.shape.replicas)
        assert not self.shape.removed.intersection(slaves)
        assert config.min_epoch_ms == self.shape.min_epoch_ms
        if (cluster := self._cluster) is None:
            return
        wait_for(self._has_settled, "the cluster doesn't get the model's shape")
        wait_for(lambda: self._run("status").exit_code == DONE, "status finds a problem")
        assert int(cluster.rpc("eth_getBalance", PAYEE, "latest"), 16) == self.chain.paid
        for receipt in self.chain.receipts:
            assert cluster.rpc("eth_getTransactionReceipt", receipt["transactionHash"]) == receipt
        head = self._head()
        denied = cluster.rpc("qp_getRules", hex(head)).get("deniedSenders") or ()
        assert {ACCOUNTS.index(each.lower()) for each in denied} == self.chain.denied(head)

    # --- within

    def _has_settled(self) -> bool:
        try:
            view = JsonRpc(self._cluster.url).request("qp_getCluster")
        except NoAnswer, Refused:
            return False
        wanted = sorted(["leading", *["following"] * (self.shape.replicas - 1)])
        states = [
            sorted(str(one["state"]) for one in shard["replicas"]) for shard in view["shards"]
        ]
        connected = [slave["name"] for slave in view["slaves"] if slave["connected"]]
        return states == [wanted] * self.chain.shards and sorted(connected) == self._slaves()

    def _slaves(self) -> list[str]:
        return sorted(each.name for each in load_config(self._data / "cluster.json").slaves)

    def _head(self) -> int:
        return int(self._cluster.rpc("eth_blockNumber"), 16)

    def _if_running(self, status: int) -> int:
        return status if self.is_running else NOT_TRIED

    def _run(self, *words: str):
        line = [*words, "--data-dir", str(self._data)]
        return CliRunner().invoke(main, line, catch_exceptions=False, env={"COLUMNS": "200"})

    def _expect(self, status: int, *words: str) -> str:
        result = self._run(*words)
        assert result.exit_code == status, f"{' '.join(words)}: {result.output}"
        return result.output


def _has_ended(process: psutil.Process) -> bool:
    try:
        return process.status() == psutil.STATUS_ZOMBIE and process.num_threads() == 1
    except psutil.NoSuchProcess:
        return True
