"""A chain of empty blocks with four members, and the blocks that a thief can add to it."""

from functools import cache

from msgspec.structs import replace

from quarkparsec.chain.members.attestations import Certificate, Statement, split_signatures
from quarkparsec.chain.members.proposals import Proposal
from quarkparsec.chain.rules import LATEST_REVISION, RuleChange
from quarkparsec.chain.signed import BlockSignature, SignedBlock, appointment_text, numbered
from quarkparsec.network.block_range import BlockRange
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.epoch_plan import plan_epoch
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.types import Demand
from quarkparsec.wire.epoch import Round
from tests.simulation.clusters.consortium import members_named, signed_by
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.scenery import genesis_of

HONEST, LIAR = ("M0", "M1", "M2"), "L"
MEMBERS = {"members": members_named(*HONEST, LIAR), "threshold": 3}
KEYS = RETIRED, PRESENT, APPOINTED = "retired", "present", "appointed"
"""The keys of producers. The thief has all three, and the liar's."""

UNAPPROVED = {
    "members": {"members": members_named(LIAR), "threshold": 1},
    "a producer": {"producer": address_of("thief")},
    "a coinbase": {"coinbase": address_of("thief")},
}


def is_unapproved(rules):
    return rules.threshold == 1 or address_of("thief") in (rules.producer, rules.coinbase)


class BlockMaker:
    """Makes blocks of one chain. Its genesis file names the members, unless they come `late`."""

    def __init__(self, late, revision=LATEST_REVISION):
        self._revision = revision
        first = genesis_of(1, 0, 0, keys=(address_of(RETIRED),))
        self.genesis = replace(first, confirmations=0, **({} if late else MEMBERS))
        self.first = genesis_root_block(self.genesis)

    def child(self, parent, rules=None, upcoming=None, after_s=0, demand=Demand.MET):
        time_ms = 1_000 * (parent.header.timestamp + after_s)
        plan = plan_epoch(parent, Round(parent.number + 1, 1, 0), (), {}, time_ms)
        rules = (
            rules
            or parent.next_rules
            or self.genesis.rules.made_true(1).revised(1, self._revision)
        )
        return build_root_block(
            parent, plan.under(rules, parent), {}, 0, upcoming=upcoming, demand=demand
        )

    def changing(self, parent, values, signers=(), rules=None):
        """A block that records a change for the next one, with the signatures of some members."""
        number, rules = parent.number + 1, rules or self.child(parent).rules
        if not signers:
            return self.child(parent, rules, (RuleChange(number + 1, **values),))
        change = RuleChange(0, **values)
        text = str(Proposal.after(self.genesis.hash, rules, change))
        ordered = sorted(signers, key=address_of)
        approval = change._replace(signatures=signed_by(ordered, text)).encode()
        return self.child(parent, rules, (RuleChange(number + 1, **values, approval=approval),))

    def appointing(self, parent, heir, signers, count=1, quorum=None):
        """The rules of the first block of an appointment."""
        text = appointment_text(
            self.genesis, parent.number, parent.hash, address_of(heir), count, quorum
        )
        signatures = numbered(signed_by(signers, text), count)
        return parent.next_rules.appointed(parent.number + 1, address_of(heir), signatures, quorum)

    def signed(self, block, key):
        return SignedBlock(block, (), BlockSignature.make(self.genesis, block, key_of(key)))

    def packed(self, blocks, key):
        signed = [*(SignedBlock(each, ()) for each in blocks[:-1]), self.signed(blocks[-1], key)]
        return BlockRange.of(signed, len(signed)).pack()

    def certificate(self, block, signers):
        return self.certify(
            Statement(block.rules.members_since, block.number, block.hash), signers
        )

    def certify(self, statement, signers):
        signatures = signed_by(signers, statement.text(self.genesis.hash))
        return Certificate(statement, split_signatures(signatures))


forge_of = cache(BlockMaker)
