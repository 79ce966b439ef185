"""Gives forged blocks to a follower, and checks what becomes of them.

An accepted block is compared with the development chain's sequencer, which runs one transaction after the other on
the shards' true states, and uses none of the block's legs.
"""

from collections import Counter

from quarkparsec.chain.block import RootBlock
from quarkparsec.development.sequencer import Sequencer
from quarkparsec.errors import InvalidInput
from quarkparsec.maintenance.audit.importing import EpochImport
from quarkparsec.network.block_range import BlockRange, authenticate
from quarkparsec.network.evidence import invalid_block
from quarkparsec.root.importing.importer import find_root_block_error
from quarkparsec.root.importing.successor import plan_of
from tests.serializability.violation import Violation, require
from tests.simulation.lockstep.cluster import MASTER, Cluster, state_in
from tests.simulation.lockstep.forger import Forger

TIES = {"parent_hash", "state_root", "extra_data", "header", "summaries", "participants", "bodies"}
"""The fields that tie a block to its parent and its signature. With a wrong one, a source may be lying."""
UNSIGNED = {*TIES, "base_fee"}
"""A base fee that fits another demand may mean that a source has lied about the parent's, which no hash covers."""


class ForgeryChecker:
    """Gives the forgeries of one scene to a follower, and counts what becomes of them."""

    def __init__(self, scene):
        self.forger, self.verdicts = Forger(scene), Counter()
        self._scene, self._follower, self._known = scene, None, set()

    def check(self, forgery):
        """Raises Violation unless a forgery is harmless, or proves the producer wrong."""
        block = self.forger.seal(forgery)
        if block is None or (block.root.encode(), block.bodies) in self._known:
            return
        self._known.add((block.root.encode(), block.bodies))
        try:
            self.verdicts[self.verdict(block, forgery.name)] += 1
        except Violation as violation:
            self._follower = None
            raise Violation(f"a forged {forgery.name}: {violation}: {forgery}") from violation

    def verdict(self, block, name=""):
        scene = self._scene
        try:
            blocks = authenticate(scene.genesis, None, scene.parent, BlockRange.of([block], 1))
        except InvalidInput as error:
            is_garbled = name in UNSIGNED or not _is_whole(block.root, scene.parent)
            require(is_garbled, f"it is ignored ({error})")
            return "not authentic"
        follower = self._follower or Cluster(scene.genesis, scene.disks, follows=True)
        self._follower = None
        refuted = follower.follow(blocks)
        require(
            not (follower.stops and follower.chain.head_number() > scene.parent.number),
            "it stops a process",
        )
        if refuted is not None:
            self._follower = None if follower.stops else follower
            require(refuted.is_provable, "there is no evidence")
            invalid_block(scene.genesis, refuted.blocks, refuted.reason)
            require(self.fault_of(blocks[0]), "the evidence convinces nobody")
            return "evidence"
        if follower.machines[MASTER].importer.early:
            return "too early"
        self._compare(follower, blocks[0].root)
        return "harmless"

    def fault_of(self, block):
        """What another node finds."""
        genesis, parent, forger = self._scene.genesis, self._scene.parent, self.forger
        if fault := find_root_block_error(genesis, block.root, parent):
            return fault
        epoch = EpochImport(genesis, forger.chain, block.root, parent, block.bodies)
        return epoch.execute_and_find_error(forger.states)

    def _compare(self, follower, root):
        scene, forger, results = self._scene, self.forger, follower.results(root.number)
        plan, sent = (
            plan_of(root, scene.parent),
            {it.transaction.raw: it for it in scene.candidates},
        )
        sequencer = Sequencer(
            scene.genesis, forger.states, scene.parent, plan, forger.chain.hash_of
        )
        for entry, _ in results:
            candidate = sent.get(entry.raw)
            require(candidate, "it is accepted with a transaction that nobody has signed")
            require(not sequencer.run(candidate), "it is accepted with an invalid transaction")
        honest = sequencer.seal()
        receipts = honest.root.order.merge({key: it.receipts for key, it in honest.shards.items()})
        shown = [shown_of(receipt) for _, receipt in results]
        require(shown == list(map(shown_of, receipts)), "it is accepted with false receipts")
        stores = [scene.disks[each].snapshot() for each in follower.shards]
        for shard_id, built in honest.shards.items():
            stores[shard_id].write(built.state.batch, sync=False)
        require(follower.state == state_in(stores), "it is accepted with a false state")


def shown_of(receipt):
    return receipt.status, receipt.gas_used, receipt.logs, receipt.contract


def _is_whole(root, parent):
    """Whether a root block can be decoded, and comes with a body for each new header."""
    try:
        RootBlock.decode(root.encode())
        headers = [[each.shard_header() for each in it.summaries] for it in (root, parent)]
    except InvalidInput:
        return False
    return root.participants == tuple(n for n, it in enumerate(headers[0]) if it != headers[1][n])
