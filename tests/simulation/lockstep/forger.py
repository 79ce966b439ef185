"""A dishonest producer without ideas: it changes each field of a scene's block, and makes everything else fit.

A field changes alone, or together with *matching* ones: those with the same name and value, about the same account.
A change in a body is tried twice: with the other legs as they were, and with the write sets, row credits and fees
that follow from it.
"""

import struct
from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from functools import cache
from itertools import combinations, pairwise
from typing import NamedTuple

from quarkparsec.chain.block import (
    BodyEntry,
    RootBlock,
    ShardBlock,
    ShardSummary,
    encode_body,
    extra_data_of,
)
from quarkparsec.chain.commitments import ListRoots, list_roots, root_state_root
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import Credit, CreditsFrom, ExecutionLeg, Legs, WriteSet
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from quarkparsec.network.block_range import BlockRange
from quarkparsec.root.blocks import root_header
from quarkparsec.root.importing.successor import plan_of
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.building import build_block, with_list_parts
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.replay import run_lanes
from quarkparsec.shard.checks.loans import lent_at
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.opening import open_block_again
from quarkparsec.state.account import Account
from quarkparsec.wire.borrowing import EntryCopy
from tests.simulation.lockstep.cluster import MASTER, sign
from tests.simulation.lockstep.fields import Walker, others
from tests.simulation.lockstep.scenes import scenes

WALKER = Walker({(EntryCopy, "account"): Account, (ShardSummary, "header"): Header})
ALL_PAIRS_MAX = 4
"""Among more matching fields, only neighbours are paired."""

_SHARD_SUMS = ("state_root", "transactions_root", "receipts_root", "logs_bloom", "gas_used")


class Body(NamedTuple):
    entries: tuple[BodyEntry, ...]
    legs: Legs
    fees: int
    sweep: bytes


class Epoch(NamedTuple):
    """All that travels of a block."""

    root: RootBlock
    bodies: tuple[Body, ...]


class Forgery(NamedTuple):
    paths: tuple[tuple, ...]
    name: str
    value: object
    has_consequences: bool

    @property
    def is_in_bodies(self):
        return all(path[0] == "bodies" for path in self.paths)

    def __str__(self):
        places = " and ".join(".".join(map(str, path)) for path in self.paths)
        return f"{places} = {self.value!r:.150}{', with consequences' * self.has_consequences}"


def epoch_of(scene):
    root, bodies, _ = scene.block
    headers = [root.summaries[each].header for each in root.participants]
    blocks = [
        ShardBlock.decode(rlp.wrap_list(a + b)) for a, b in zip(headers, bodies, strict=True)
    ]
    return Epoch(root, tuple(Body(*map(each.__getattribute__, Body._fields)) for each in blocks))


@cache
def _seen():
    """The values of all scenes, by the names of their fields."""
    found = defaultdict(dict)
    for scene in scenes().values():
        for field in WALKER.fields(epoch_of(scene)):
            found[field.name, type(field.value), field.path[-1] == field.name][field.value] = None
    return found


class Forger:
    """The forgeries of one scene."""

    def __init__(self, scene):
        self.scene, self._honest, genesis = scene, epoch_of(scene), scene.genesis
        self._shards = self._honest.root.participants
        self.chain = RootStore(scene.disks[MASTER])
        self.states = [
            open_shard(scene.disks[each], genesis, each)
            for each in range(scene.parent.shard_count)
        ]
        self._execute = cache(self._execute)

    def forgeries(self):
        fields = list(WALKER.fields(self._honest))
        owners = {each.path[:-1]: each.value for each in fields if each.name == "recipient"}
        matching = defaultdict(list)
        for field in fields:
            about = [
                owners[field.path[:end]]
                for end in range(len(field.path))
                if field.path[:end] in owners
            ]
            matching[field.name, type(field.value), field.value, *about].append(field)
        for group in matching.values():
            first, paths = group[0], [each.path for each in group]
            pairs = combinations(paths, 2) if len(paths) <= ALL_PAIRS_MAX else pairwise(paths)
            seen = _seen()[first.name, type(first.value), first.path[-1] == first.name]
            for some in dict.fromkeys([*zip(paths), *pairs, tuple(paths)]):
                ways = (False, True) if some[-1][0] == "bodies" else (False,)
                for value in others(first, seen):
                    yield from (Forgery(some, first.name, value, way) for way in ways)

    def seal(self, forgery):
        """The signed block; None if the forged value can't even be encoded."""

        def forged(epoch):
            for path in forgery.paths:
                with suppress(AttributeError, IndexError):  # the forgery has ruined its own path
                    epoch = WALKER.put(epoch, path, forgery.value)
            return epoch

        try:
            epoch = forged(self._honest)
            if forgery.has_consequences:
                epoch = self._with_consequences(epoch)
            root, bodies = epoch.root, [encode_body(*each) for each in epoch.bodies]
            for fit in (self._with_summaries, self._with_sums, _with_state_root):
                root = fit(epoch._replace(root=root))
                root = forged(self._honest._replace(root=root)).root
            block = sign(self.scene.genesis, root, bodies)
            BlockRange.of([block], 1)
            return block
        except TypeError, ValueError, OverflowError, struct.error, InvalidInput:
            return None

    def _built(self, epoch):
        """The blocks that can be executed, and what their calls return."""
        found = {}
        for shard_id, body in zip(self._shards, epoch.bodies, strict=False):
            with suppress(Exception):
                header = epoch.root.summaries[shard_id].shard_header()
                blank = {name: getattr(self.scene.parent.header, name) for name in _SHARD_SUMS}
                header = replace(header, extra_data=b"", **blank)
                found[shard_id] = self._execute(
                    shard_id, ShardBlock(header, *body, epoch.root.rules)
                )
        return found

    def _execute(self, shard_id, block):
        state, returned = self.states[shard_id], {}

        def watch(working, leg):
            if isinstance(leg, ExecutionLeg):
                returned[leg] = working.borrowed.returned()

        opening = open_block_again(
            self.scene.genesis,
            block.header.parent_hash,
            block,
            len(self.states),
            self.chain.hash_of,
        )
        draft = BlockDraft(opening.context.working_state(state, state.place), opening.context)
        draft.begin_spreading(opening.spreading, state)
        for _ in run_lanes(draft, block, watch):
            pass
        draft.credits = {each.source: each.credits for each in block.legs.credits}
        return build_block(state, draft, block.fees, opening), returned

    def _with_consequences(self, epoch):
        built = self._built(epoch)
        if not len(built) == len(epoch.bodies) == len(self._shards):
            return epoch
        count, written, credited = (len(self.states), defaultdict(list), defaultdict(list))
        for shard_id, (block, returned) in built.items():
            for call, copies in returned.items():
                lenders = {it.recipient: lent_at(it).shard_key % count for it in call.borrowed}
                for lender in {lenders[it.recipient] for it in copies}:
                    some = tuple(it for it in copies if lenders[it.recipient] == lender)
                    written[lender].append(WriteSet(call.position, call.ticket, some))
            for credit in block.block.legs.row_credits:
                credited[shard_id, credit.need.shard_key % count].append(credit)
        tips, bodies = sum(block.summary.tips for block, _ in built.values()), []
        for shard_id, body in zip(self._shards, epoch.bodies, strict=True):
            money = {
                it.source: [c for c in it.credits if isinstance(c, Credit)]
                for it in body.legs.credits
            }
            sent = {it: (*money.get(it, ()), *credited[it, shard_id]) for it in self._shards}
            legs = body.legs._replace(
                tickets=tuple(
                    sorted([*body.legs.calls, *written[shard_id]], key=lambda it: it[:2])
                ),
                credits=tuple(CreditsFrom(*each) for each in sent.items() if each[1]),
                row_credits=built[shard_id][0].block.legs.row_credits,
            )
            bodies.append(body._replace(legs=legs, fees=tips if body.fees else 0))
        return epoch._replace(bodies=tuple(bodies))

    def _with_summaries(self, epoch):
        """A block that can't be executed keeps its honest results."""
        root, built = (epoch.root, {key: it for key, (it, _) in self._built(epoch).items()})
        summaries = list(self._honest.root.summaries)
        for shard_id, body in zip(self._shards, epoch.bodies, strict=False):
            summary = built[shard_id].summary if shard_id in built else summaries[shard_id]
            header = replace(summary.shard_header(), extra_data=extra_data_of(*body, root.rules))
            summaries[shard_id] = summary._replace(header=header.encode())
        with suppress(Exception):
            outlines = {key: it.summary.outline for key, it in built.items() if it.receipts}
            parts = [with_list_parts(each, outlines).list_parts for each in built.values()]
            roots = list_roots(sum(len(each.receipts) for each in built.values()), parts)
            header = replace(root.header, transactions_root=roots[0], receipts_root=roots[1])
            root = replace(root, header=header)
        return replace(root, summaries=tuple(summaries))

    def _with_sums(self, epoch):
        root, parent = epoch.root, self.scene.parent
        tips, fees = (sum(it.tips for it in root.summaries), sum(it.fees for it in epoch.bodies))
        pending = max(0, parent.fees_pending + tips - fees)
        supply = max(0, parent.supply + sum(it.minted - it.burned for it in root.summaries))
        root = replace(root, fees_pending=pending, supply=supply)
        roots = ListRoots(root.header.transactions_root, root.header.receipts_root)
        with suppress(Exception):
            plan = plan_of(root, parent)
            header = root_header(
                parent, plan, root.summaries, pending, supply, roots, root.upcoming
            )
            root = replace(root, header=header)
        return root


def _with_state_root(epoch):
    root = epoch.root
    state_root = root_state_root(
        root.summaries, root.fees_pending, root.supply, root.rules, root.upcoming
    )
    return replace(root, header=replace(root.header, state_root=state_root))
