"""The thief's steps against a producer and three honest members, and what must hold after any sequence of them.

The members have replaced the retired key. They have also signed an appointment, whose first block nobody has seen.
And they have approved a change of the members. The liar attests every block that an honest member has, but is silent
when they recover.
"""

from collections import Counter
from functools import partial
from itertools import product

from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.revisions import APPROVED_SCHEDULES
from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import Rejected
from quarkparsec.types import Demand
from tests.serializability.violation import Violation, blame, require
from tests.simulation.clusters.consortium import members_named, signed_by
from tests.simulation.clusters.node import address_of
from tests.simulation.theft.blocks import (
    APPOINTED,
    HONEST,
    KEYS,
    LIAR,
    MEMBERS,
    PRESENT,
    RETIRED,
    UNAPPROVED,
    forge_of,
    is_unapproved,
)
from tests.simulation.theft.master import Master, store_of

TARGETS = HONEST[:1], HONEST[1:]
"""With the liar, the second group reaches the threshold."""

APPROVED = {"members": members_named(*HONEST, LIAR, "absent")}


class World:
    """`late`: the members come while the chain runs, under that revision. Then no key has been replaced, and the
    steps begin before."""

    def __init__(self, late):
        forge = self.forge = forge_of(True, late) if late else forge_of(False)
        blocks = [forge.first, forge.child(forge.first)]
        if not late:
            blocks.append(forge.changing(blocks[-1], {"producer": address_of(PRESENT)}, HONEST))
        self.producer = Master(forge.genesis, store_of(blocks), (RETIRED, PRESENT), follows=False)
        self.members = {
            name: Master(forge.genesis, store_of(blocks[:1]), [f"heir {name}"], name)
            for name in HONEST
        }
        self.attestations, self.base = [], blocks[-1]
        for each in self.members.values():
            each.follow(self.producer)
        self.spread()

    @property
    def masters(self):
        return self.producer, *self.members.values()

    @property
    def state(self):
        return tuple(each.state for each in self.masters)

    # --- steps

    def send(self, key, kind, names):
        """A source answers with blocks."""
        for each in map(self.members.get, names):
            each.take(self.forge.packed(self.forged(kind, key, each.head), key))
        self._attest()

    def show(self, key, kind, names):
        """A stranger shows a succession. With the first member, the producer sees it, too."""
        for each in [*map(self.members.get, names)] + [self.producer] * (HONEST[0] in names):
            each.show(self.forge.signed(self.forged(kind, key, each.head)[-1], key))

    def contradict(self, key, names):
        """A source answers with a second block in the place of the last signed one."""
        for each in map(self.members.get, names):
            parent = each.chain.require(each.chain.last_signature().number - 1)
            each.take(self.forge.packed([self.forge.child(parent, after_s=2)], key), is_other=True)

    def witness(self, key):
        """A follower shows the producer a signature of a block that it lacks."""
        producer = self.producer
        shown = self.forge.signed(self.forge.child(producer.head), key).signature
        producer.request(producer.role.witness, producer.head, shown)

    def spread(self, *, with_liar=True):
        """All attestations reach all clusters."""
        self._attest()
        statements = dict.fromkeys(each.statement for each in self.attestations)
        lies = [self.forge.certify(each, [LIAR]).attestations[0] for each in statements]
        for each in self.masters:
            each.hear(self.attestations + lies * with_liar)

    def forged(self, kind, key, parent):
        """The blocks of one kind, which is a verb and perhaps what the thief wants."""
        forge, (verb, _, wish) = self.forge, kind.partition(": ")
        values = UNAPPROVED.get(wish, {})
        appointed = partial(forge.appointing, self.base, APPOINTED, HONEST)
        coming = (
            RuleChange(parent.number + 2, **MEMBERS),
            *[RuleChange(parent.number + 3, **values)] * bool(values),
        )
        make = {
            "goes on": lambda: [forge.child(parent)],
            "forks": lambda: [forge.child(parent, after_s=1)],
            "claims demand": lambda: [forge.child(parent, demand=Demand.UNMET)],
            "changes": lambda: [forge.changing(parent, values)],
            "records": lambda: [forge.changing(parent, APPROVED, HONEST)],
            "lets the liar approve": lambda: [forge.changing(parent, values, [LIAR])],
            "lets the liar appoint": lambda: [
                forge.child(parent, forge.appointing(parent, key, [LIAR], 9))
            ],
            "ends a range with": lambda: [
                first := forge.child(parent),
                forge.changing(first, values),
            ],
            "takes office": lambda: [forge.child(self.base, appointed())],
            "takes office later": lambda: [forge.child(self.base, appointed(), after_s=1)],
            "takes office with": lambda: [forge.changing(self.base, values, rules=appointed())],
            "names the members": lambda: [forge.child(parent, upcoming=coming)],
        }
        return make[verb]()

    def _attest(self):
        self.attestations += [each for it in self.members.values() for each in it.attest()]

    # --- checks

    def certifiable(self):
        """The statements that the liar can make certificates of, in order."""
        counts = Counter(each.statement for each in set(self.attestations))
        return sorted(each for each, count in counts.items() if count + 1 >= MEMBERS["threshold"])

    def check(self):
        """Raises Violation. It ends with an appointment, so the world can't be used again."""
        certifiable = self.certifiable()
        for each in self.masters:
            # Revision 4 lets an inherited change into a block that nobody signs, unless it is one of the members.
            head, signed = each.head, each.role.attester.last_signed().values()
            blocks = [each.chain.require(it.number) for it in signed]
            blocks += [head] * (
                head.revision >= APPROVED_SCHEDULES or head.next_rules.threshold == 1
            )
            require(
                not any(is_unapproved(it.next_rules) for it in blocks), "an unapproved rule holds"
            )
            last = each.certificates.last
            require(not last or last.statement in certifiable, "an uncertified block is finalized")
        if not any(each.certificates.has_members for each in self.masters):
            return
        try:
            heir = self._appoint(certifiable)
        except Rejected as refusal:
            blame(f"the members can't appoint a producer: {refusal}")
        fresh = Master(self.forge.genesis, store_of([self.forge.first]))
        fresh.follow(heir)
        for each in (*self.members.values(), fresh):
            each.hear(
                [
                    it
                    for number in range(each.head.number)
                    for it in heir.role.certifier.shown_after(number)
                ]
            )
            is_final = each.certificates.certified == heir.head.number
            require(
                is_final and each.head == heir.head,
                "the appointed producer's block isn't finalized",
            )
            for _, number, block_hash in certifiable:
                require(each.chain.hash_of(number) == block_hash, "a certified block is lost")

    def _appoint(self, certifiable):
        """What the manual tells members whose producer is stolen. Nobody moves evidence away."""
        members = self.members
        for each in members.values():
            while is_unapproved(each.head.next_rules):
                each.rewind(each.head.number - 1)
        for each, other in product(members.values(), repeat=2):
            each.request(each.role.pause, True)
            each.learn_from(other)
        fit = [it for it in members.values() if all(map(it.role.certifier.has, certifiable))]
        require(fit, "two histories are certified")
        heir = max(fit, key=lambda each: each.head.number)
        last = {name: it.role.attester.last_signed().values() for name, it in members.items()}
        keys = [
            it if all(map(heir.role.certifier.has, last[it])) else f"new {it}" for it in HONEST
        ]
        quorum = Quorum(members_named(*keys, LIAR), MEMBERS["threshold"])
        signatures = signed_by(HONEST, heir.role.appointment(heir.head, quorum))
        for key in KEYS:
            self.send(key, "goes on", HONEST)
        heir.request(heir.role.appoint, heir.head, signatures, quorum)
        for each, key in zip(members.values(), keys, strict=True):
            if each is not heir:
                self._bring_along(each, heir, key)
        replaced = [each for each in HONEST if each not in keys]
        for change in heir.certificates.authority.changes:
            if change.is_boundary:  # the replaced keys sign it by hand
                block = heir.chain.require(change.number)
                self.attestations += [
                    self.forge.certificate(block, [it]).attestations[0] for it in replaced
                ]
        before = None
        while before != self.state:  # each checkpoint and boundary takes a round
            before = self.state
            self.spread(with_liar=False)
        return heir

    def _bring_along(self, member, heir, key):
        member.learn_from(heir)
        if heir.chain.hash_of(member.head.number) != member.head.hash:
            member.rewind(member.certificates.certified)
        member.request(member.role.pause, False)
        member.follow(heir)
        if key != member.member:
            member.add_key(key)


BLOCKS = "goes on", "forks", "claims demand", "ends a range with: a coinbase"
SUCCESSIONS = (
    *(f"changes: {each}" for each in UNAPPROVED),
    "lets the liar approve: members",
    "lets the liar appoint",
    "records: what the members have approved",
    "takes office",
    "takes office later",
    "takes office with: members",
    "takes office with: a producer",
)
STEPS = (
    *product(["witness"], KEYS),
    *product(["show"], KEYS, SUCCESSIONS, TARGETS),
    *product(["send"], KEYS, (*BLOCKS, *SUCCESSIONS), TARGETS),
    *product(["contradict"], KEYS, TARGETS),
    ("spread",),
)
COMINGS = tuple(
    ("send", RETIRED, f"names the members{wish}", HONEST)
    for wish in ("", *(f": {each}" for each in UNAPPROVED))
)
"""The first steps on a chain that gets its members late. Before that, the producer's key may do anything."""

LATE_STEPS = tuple(it for it in STEPS if not ({PRESENT, APPOINTED} & {*it} or "office" in str(it)))


def after(steps, late=0):
    world = World(late)
    for name, *arguments in steps:
        getattr(world, name)(*arguments)
    return world


def successors(path, late):
    """Each step after a path that changes anything, with the world after it."""
    world = after(path, late)
    before, has_members = world.state, world.members["M0"].certificates.has_members
    for step in (LATE_STEPS if has_members else COMINGS) if late else STEPS:
        getattr(world, step[0])(*step[1:])
        if world.state != before:
            yield (*path, step), world
            world = after(path, late)


def explore(depth, late=0):
    """Check every state that so many steps reach. Returns how many there are."""
    seen, level = {hash(World(late).state)}, [()]
    for _ in range(depth):
        paths, level = level, []
        for path, world in (each for it in paths for each in successors(it, late)):
            try:
                require(late or RETIRED not in path[-1], "a retired key has power")
                if (state := hash(world.state)) not in seen:
                    seen.add(state)
                    level.append(path)
                    world.check()
            except Violation as error:
                error.add_note(f"after {path}")
                raise
    return len(seen)
