"""A dishonest producer. It changes an honest epoch, and makes everything else fit, so that one thing alone is
wrong."""

from contextlib import suppress
from dataclasses import replace
from functools import cache
from itertools import count
from random import Random

from quarkparsec.chain.block import extra_data_of
from quarkparsec.chain.commitments import list_roots, root_state_root
from quarkparsec.chain.signed import BlockSignature, SignedBlock
from quarkparsec.errors import QuarkparsecError
from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.maintenance.audit.replaying import ClusterReplay
from quarkparsec.network.block_range import BlockRange
from quarkparsec.network.sources import Answer
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.blocks import root_header
from quarkparsec.root.importing.successor import plan_of
from quarkparsec.root.store import RootStore, term_batch
from quarkparsec.shard.blocks.building import build_block, with_list_parts
from quarkparsec.shard.blocks.replay import own_faults, run_lanes
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.opening import open_block_again
from tests.simulation.clients import WINDOW
from tests.simulation.clusters.node import key_of
from tests.simulation.clusters.world import NetworkWorld
from tests.simulation.faults import Faults
from tests.simulation.scenery import WALLETS_PER_SHARD
from tests.simulation.traffic import draw_traffic
from tests.simulation.wallet import wallets


class _OldWorld(NetworkWorld):
    """A network whose producer has run an older release, and is never told that all processes are new."""

    def boot(self, disk):
        if not RootStore(disk).term():
            disk.write(term_batch(1), sync=True)
        return super().boot(disk)


def honest(*, is_old=False):
    """A finished run on four shards, with all kinds of transactions. An old one has revision 0 of the rules."""
    return _finished(_OldWorld if is_old else NetworkWorld)


@cache
def _finished(kind):
    drawn = (draw_traffic(Random(seed)) for seed in count())
    traffic = next(each for each in drawn if each.shard_count == 4)
    # However the lanes schedule the rest, these make at least five blocks, and the last needs few shards.
    payer, payee = wallets(4, WALLETS_PER_SHARD)[0][:2]
    row = [*traffic.to_send[payer.recipient]]
    row += [payer.sign(nonce, payee.recipient, 1) for nonce in range(len(row), 5 * WINDOW)]
    world = kind(2, Faults(), traffic._replace(to_send={**traffic.to_send, payer.recipient: row}))
    world.run()
    return world


def honest_block(number, *, is_old=False):
    """A block of that run, signed."""
    world = honest(is_old=is_old)
    root = world.checker.roots[number]
    bodies = [BlockStore(world.shards[each].disk).body(number) for each in root.participants]
    return signed(root, bodies)


def signed(root, bodies, name="A"):
    return SignedBlock(
        root, tuple(bodies), BlockSignature.make(honest().genesis, root, key_of(name))
    )


class Epoch:
    """An honest epoch, whose `blocks` a forgery changes before it calls `root`."""

    def __init__(self, number, *, is_old=False):
        world = self._world = honest(is_old=is_old)
        self.genesis, self._chain = world.genesis, world.node.chain
        self.honest, self.parent = self._chain.require(number), self._chain.require(number - 1)
        self._disks = {each: process.disk for each, process in world.shards.items()}
        self.blocks = {
            each: BlockStore(self._disks[each]).block(number) for each in self.honest.participants
        }
        self._originals = dict(self.blocks)

    def change(self, shard_id, **fields):
        """Give a shard's block, or its legs, other values."""
        block = self.blocks[shard_id]
        legs = {name: fields.pop(name) for name in block.legs._fields if name in fields}
        self.blocks[shard_id] = replace(block, legs=block.legs._replace(**legs), **fields)

    def root(self, **summary_changes):
        """The root block over the blocks as they execute now. The changes go into the first participant's summary."""
        built = {each: self._execute(each, block) for each, block in self.blocks.items()}
        summaries = [each.carried_over() for each in self.parent.summaries]
        for shard_id, each in built.items():
            summaries[shard_id] = each.summary
            self.blocks[shard_id] = each.block
        first = min(built)
        summaries[first] = summaries[first]._replace(
            **{
                name: change(getattr(summaries[first], name))
                for name, change in summary_changes.items()
            }
        )
        outlines = {
            each: one.summary.outline for each, one in built.items() if one.summary.outline
        }
        parts = [with_list_parts(each, outlines).list_parts for each in built.values()]
        roots = list_roots(sum(len(each.receipts) for each in built.values()), parts)
        parent, taking_part = self.parent, [summaries[each] for each in built]
        credited = sum(block.fees for block in self.blocks.values())
        pending = max(0, parent.fees_pending + sum(each.tips for each in taking_part) - credited)
        supply = parent.supply + sum(each.minted - each.burned for each in taking_part)
        root = replace(
            self.honest,
            summaries=tuple(summaries),
            participants=tuple(built),
            fees_pending=pending,
            supply=supply,
        )
        header = root_header(
            parent, plan_of(root, parent), root.summaries, pending, supply, roots, root.upcoming
        )
        return replace(root, header=header)

    def with_fields(self, **fields):
        """The honest root block with other values in its fields or its header, and a state root that fits."""
        header = {
            name: fields.pop(name) for name in list(fields) if hasattr(self.honest.header, name)
        }
        root = replace(self.honest, **fields)
        state_root = root_state_root(
            root.summaries, root.fees_pending, root.supply, root.rules, root.upcoming
        )
        return replace(root, header=replace(root.header, **{"state_root": state_root, **header}))

    def _execute(self, shard_id, block):
        """If a block can't be executed at all, it keeps the honest results."""
        with suppress(QuarkparsecError), own_faults(block.header.number):
            return self._replay(shard_id, block)
        built = self._replay(shard_id, self._originals[shard_id])
        extra_data = extra_data_of(block.entries, block.legs, block.fees, block.sweep, block.rules)
        block = replace(block, header=replace(block.header, extra_data=extra_data))
        return built._replace(
            block=block, summary=built.summary._replace(header=block.header.encode())
        )

    def _replay(self, shard_id, block):
        state = _states_after(self._world, self.parent.number)[shard_id]
        opening = open_block_again(
            self.genesis, block.header.parent_hash, block, state.shard_count, self._chain.hash_of
        )
        draft = BlockDraft(opening.context.working_state(state, state.place), opening.context)
        for _ in run_lanes(draft, block):
            pass
        draft.credits = {each.source: each.credits for each in block.legs.credits}
        return build_block(state, draft, block.fees, opening)


@cache
def _states_after(world, number):
    chain, disks = world.node.chain, {each: process.disk for each, process in world.shards.items()}
    replay = ClusterReplay(world.genesis, chain, disks, lambda _: MemoryStore(), Findings(), 0)
    for each in range(1, number + 1):
        replay.follow(chain.require(each), chain.require(each - 1))
    return replay.states


class Script:
    """A source that has these signed blocks, from block 1 on. `tamper` changes each batch."""

    machine = None
    """A script has no master that could exchange attestations."""

    def __init__(self, simulation, name, blocks, tamper=lambda batch: batch):
        self.blocks, self._tamper = list(blocks), tamper
        self.fetches = 0
        simulation.nodes[name] = self

    def answer(self, request):
        head, known = len(self.blocks), request.known
        if (
            known
            and known.number <= head
            and self.blocks[known.number - 1].root.hash != known.block_hash
        ):
            return Answer(head, 0, BlockRange.of(self.blocks[known.number - 1 :], 0).pack(), True)
        some = self.blocks[request.first - 1 :][: min(2, request.blocks)]
        if some:
            self.fetches += 1
        return Answer(
            head, 0, self._tamper(BlockRange.of(some, len(some))).pack() if some else b""
        )
