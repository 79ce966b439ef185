"""A simulated cluster in which nothing happens unless a script says so. All checkers watch as in any run.

A script sends transactions, holds back, drops or repeats messages, and crashes processes. Time passes only in
`until`, `wait` and `settle`. The seed still draws each delay and the shuffling of lane 1, so a script waits for what
must happen, and `until` fails if it doesn't: that proves that the scenario has reached its situation.
"""

from collections.abc import Callable
from functools import partial
from itertools import count
from typing import Any, Final, NamedTuple

from quarkparsec.chain.creation import create2_address
from quarkparsec.limits import RESEND_MS
from quarkparsec.types import home_key, shard_of
from quarkparsec.wire.lanes import LaneMessages
from tests.serializability.violation import require
from tests.simulation.contracts import DEPLOYER, NEWBORN, words
from tests.simulation.faults import Faults
from tests.simulation.gateway import Gateway
from tests.simulation.halves import small_pieces
from tests.simulation.replicas.world import ReplicatedWorld
from tests.simulation.scenery import WALLETS_PER_SHARD
from tests.simulation.slow.hosts import Slowness
from tests.simulation.slow.world import SlowWorld
from tests.simulation.traffic import CALL_GAS, CREATION_GAS, Traffic
from tests.simulation.wallet import wallets
from tests.simulation.world import CALM_MS, Machines, World

SCRIPT_MS: Final = 60_000
"""Whatever a script waits for happens within this time."""


class Missed(AssertionError):
    """A script hasn't reached its situation."""


class Happening(NamedTuple):
    """An event that reaches a process, or an effect that a process announces."""

    process: Any
    what: Any
    go_on: Callable[[], None]
    at_ms: int


class Pattern:
    """Happenings of one type, at one process if `at` names it, with these values in their fields.

    An item of a lane stands for the whole message that carries it, and has that message's fields, too.
    """

    def __init__(self, kind, at=None, **fields):
        self._kind, self._at, self._fields = kind, at, fields

    def __repr__(self):
        return f"{self._kind} at {self._at.name if self._at else 'any process'} {self._fields}"

    def matches(self, happening):
        """The event, effect or items that match."""
        whole = happening.what
        return [
            part
            for part in (whole.items if isinstance(whole, LaneMessages) else (whole,))
            if isinstance(part, self._kind)
            and self._at in (None, happening.process)
            and all(
                getattr(part if hasattr(part, name) else whole, name) == value
                for name, value in self._fields.items()
            )
        ]


class Hold:
    """Keeps back whatever matches a pattern, until it is released or dropped."""

    def __init__(self, scene, pattern):
        self.pattern, self.caught, self._scene = pattern, [], scene

    def until_caught(self, times=1):
        self._scene.until(lambda: len(self.caught) >= times, f"{times} of {self.pattern}")
        return self

    def release(self):
        """Deliver what was caught, in its order."""
        self._scene.end_hold(self)
        for each in self.caught:
            self._scene.let_happen(each)

    def drop(self):
        """Lose what was caught. What comes later passes."""
        self._scene.end_hold(self)
        self._scene.disturb()


class Scripted:
    """The vocabulary of scripts, for any kind of `World`."""

    has_lookups = False
    min_epochs_ms, heartbeats_ms, pieces, reads = (2_000,), (0,), (5,), 0
    """Epochs are far apart, so whatever a script sends between two of them gets into the next one."""

    def begin(self, traffic):
        """Start all processes, and let them find each other."""
        self._sent, self._groups = traffic.to_send, traffic.groups
        self._holds, self._past, self._slow_disks = [], [], {}
        self._calm_since_ms = -CALM_MS
        self._operator.target = traffic.shard_count
        self._start()
        self.until(self.has_begun, "the start")
        self.wait(100)

    def has_begun(self):
        machines = [each.machine for each in self.shards.values()]
        return all(each is not None and each.term for each in machines)

    def end(self):
        self.settle()
        self._check_end()

    # --- clients and operators

    def user(self, group, index=0):
        """An account with money. `group`: its shard after all splits."""
        return wallets(self._groups, WALLETS_PER_SHARD)[group][index]

    def sign(self, user, to, value=0, data=b"", gas=CALL_GAS, **fields):
        """The user's next transaction, which must be executed before the scene ends."""
        row = self._sent.setdefault(user.recipient, [])
        row.append(user.sign(len(row), getattr(to, "recipient", to), value, data, gas, **fields))
        return row[-1]

    def send(self, *arguments, **fields):
        """Sign a transaction and admit it."""
        transaction = self.sign(*arguments, **fields)
        self.admit(transaction)
        return transaction

    def admit(self, transaction):
        """Admit it through a new gateway, which knows the committed blocks and nothing else."""
        gateway = Gateway(self, self.clients.directory, self.random)
        gateway.follow()
        if (answer := gateway.ask([transaction])) is not None:
            answer()

    def pay(self, user, to):
        return self.send(user, to, 1_000, gas=60_000)

    def call(self, user, contract, *arguments, value=0):
        """Call a contract with these words, among which a user stands for its address."""
        data = words(*[getattr(each, "recipient", each) for each in arguments])
        return self.send(user, contract, value, data)

    def salt_for(self, home):
        """A salt, and the address with this home shard that the deployer gives a ledger with it."""
        found = ((salt, create2_address(DEPLOYER, salt, NEWBORN)) for salt in count())
        return next(each for each in found if shard_of(home_key(each[1]), self._groups) == home)

    def deploy(self, user, home):
        """Create a ledger in the user's shard, at an address whose home is this shard. Returns the address."""
        salt, address = self.salt_for(home)
        self.send(user, DEPLOYER, 0, words(salt) + NEWBORN, CREATION_GAS)
        return address

    def split(self):
        """Ask the master to double the shards. Raises Rejected."""
        wanted = 2 * self.checker.roots[-1].shard_count
        self.master.do(lambda machine: machine.reshard(self.now_ms, wanted))
        self._operator.target = wanted

    # --- faults

    def hold(self, kind, at=None, **fields):
        """From now on, keep back what matches this `Pattern`."""
        self._holds.append(Hold(self, Pattern(kind, at, **fields)))
        return self._holds[-1]

    def repeat(self, kind, at=None, **fields):
        """Deliver the first such message once more."""
        self._first(Pattern(kind, at, **fields)).go_on()

    def slow_down(self, process, delay_ms):
        """Each write of the process waits this long, and so does its confirmation."""
        self._slow_disks[process] = delay_ms

    def kill(self, process):
        """End a process. Its disk keeps everything."""
        process.crash(power_cut=False)
        self.disturb()

    def restart(self, process):
        """Start a process, after killing it if it runs."""
        self.kill(process)
        self._restart(process)

    # --- time

    def until(self, is_reached, what):
        """Run until something holds. Raises Missed if it doesn't come to that."""
        if not self._run_for(SCRIPT_MS, is_reached):
            raise Missed(f"the script waits in vain for {what}")

    def until_seen(self, kind, at=None, **fields):
        """Run until such a thing has happened, unless it has already. Returns the first one."""
        pattern = Pattern(kind, at, **fields)
        return pattern.matches(self._first(pattern))[0]

    def _first(self, pattern):
        self.until(lambda: any(map(pattern.matches, self._past)), pattern)
        return next(filter(pattern.matches, self._past))

    def until_in(self, process, state):
        """Run until a process's machine is in this state."""
        self.until(
            lambda: process.machine is not None and isinstance(process.machine.state, state),
            f"{process.name} in {state}",
        )

    def forget(self):
        """From now on, `until_seen` and `repeat` ignore what has happened so far."""
        self._past.clear()

    def wait(self, duration_ms):
        self._run_for(duration_ms, lambda: False)

    def settle(self):
        """Run until all that was asked for is done, and the cluster is idle."""
        assert not self._holds, "a script must release or drop what it holds"
        self._insist(self._is_done)
        self.wait(50)  # for the last messages

    def until_receipt(self, transaction):
        self._insist(lambda: transaction.hash in self.checker.acknowledged)

    def _insist(self, is_done):
        """Clients repeat what a crash has lost."""
        deadline_ms = self.now_ms + self.liveness_ms
        while not self._run_for(3 * RESEND_MS, is_done):
            require(self.now_ms < deadline_ms, f"no liveness: {self._missing()}")
            for each in self.clients.transactions:
                if each.hash not in self.checker.committed:
                    self.admit(each)

    def _run_for(self, duration_ms, is_reached):
        end_ms = self.now_ms + duration_ms
        while not is_reached():
            if not self._queue or self._queue[0][0] > end_ms:
                self.now_ms = end_ms
                return False
            self._next()
        return True

    # --- between the world and its processes

    def step(self, process, event):
        go_on = partial(super().step, process, event)
        self.let_happen(Happening(process, event, go_on, self.now_ms))

    def announced(self, process, effect):
        go_on = partial(super().announced, process, effect)
        self.let_happen(Happening(process, effect, go_on, self.now_ms))

    def let_happen(self, happening):
        if not self._is_caught(happening):
            happening.go_on()

    def _is_caught(self, happening):
        for hold in self._holds:
            if hold.pattern.matches(happening):
                hold.caught.append(happening)
                return True
        self._past.append(happening)
        return False

    def end_hold(self, hold):
        if not self._is_calm:
            self.disturb()
        self._holds.remove(hold)

    def disturb(self):
        self._calm_since_ms = self.now_ms

    @property
    def _is_calm(self):
        """A message that is held for less than the time until its repetition is just slow."""
        held = [each.at_ms for hold in self._holds for each in hold.caught]
        return super()._is_calm and self.now_ms - min(held, default=self.now_ms) < RESEND_MS

    def disk_delay_ms(self, process):
        return self._slow_disks.get(process) or super().disk_delay_ms(process)


class Scene(Scripted, World):
    """One master, and one replica of each shard."""

    def __init__(self, seed, machines, traffic, shuffle=None):
        super().__init__(seed, machines, Faults(), traffic, shuffle=shuffle)

    @property
    def lookups(self):
        return self._lookups


class ReplicatedScene(Scripted, ReplicatedWorld):
    """Three masters, and three replicas of each shard. Scripts can hold and repeat an `EtcdWrite`, too."""

    def __init__(self, seed, machines, traffic):
        super().__init__(seed, machines, Faults(), may_change_rules=False, traffic=traffic)

    def has_begun(self):
        return super().has_begun() and self._are_equal()

    def reaches_etcd(self, write, carry_out):
        return not self._is_caught(Happening(None, write, carry_out, self.now_ms))


class SlowScene(Scripted, SlowWorld):
    """Checks that no transaction fails or starves."""

    def __init__(self, seed, _, traffic):
        super().__init__(seed, Slowness(), traffic)

    def _go_on(self):
        """The script makes the load."""


class Scenario(NamedTuple):
    """A script, and the cluster on which it plays."""

    script: Callable[[Any], None]
    traffic: Traffic
    stage: Callable[..., Any]

    def play(self, seed, machines=None):
        """Raises Missed, or what a run of the simulator raises."""
        traffic = self.traffic._replace(to_send={})
        scene = self.stage(seed, machines or Machines(), traffic)
        with small_pieces(scene.piece):
            scene.begin(traffic)
            self.script(scene)
            scene.end()


SCENARIOS: Final[dict[str, Scenario]] = {}
"""The scenarios of all modules that have been imported."""


def scenario(shards, stage=Scene, **traffic):
    """Make a script a `Scenario`. `traffic`: further fields of a `Traffic`."""

    def register(script):
        SCENARIOS[script.__name__] = Scenario(script, Traffic(shards, {}, **traffic), stage)
        return SCENARIOS[script.__name__]

    return register
