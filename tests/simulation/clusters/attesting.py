"""The work of a simulated master for the chain's members: it signs, and exchanges attestations with its sources."""

from functools import partial

from quarkparsec.chain.members.attestations import Attestation
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.network.attestation_exchange import (
    RECALL,
    AttestationExchange,
    answer_to,
    with_signers,
)
from quarkparsec.root.members.attester import ATTEST_MS

TIMEOUT_MS = 1_000


class Attesting:
    """This lives as long as one start of a node's master."""

    def __init__(self, simulation, node, machine):
        self._simulation, self._node, self._machine = simulation, node, machine
        self._signs_at_ms = 0
        self._exchanges, self._asked = {}, {}

    def look(self, urls):
        """Sign and ask what is due."""
        now_ms, role = self._simulation.now_ms, self._machine.role
        role.attester.keys = tuple(self._node.member_keys)
        wanted = role.to_attest()
        if wanted and now_ms >= self._signs_at_ms:
            self._signs_at_ms = now_ms + ATTEST_MS
            self._do(lambda it: it.request(now_ms, role.attester.reserve, wanted))
        for url in urls:
            exchange = self._exchanges.setdefault(url, AttestationExchange(role.certifier))
            if max(exchange.due_ms(now_ms), self._asked.get(url, 0)) <= now_ms:
                self._asked[url] = now_ms + TIMEOUT_MS
                if role.attester.wants_to_recall(url):
                    role.attester.recall(url, self._last_seen_by(url))
                self._node.carry(
                    self._node.name, url, partial(self._ask, url, exchange.request(now_ms))
                )

    def sign(self, effect):
        """The keys may sign. From now on, anybody may have their signatures."""
        simulation, keys = self._simulation, self._node.member_keys
        signed = [
            attest(simulation, keys[address], it)
            for address, it in effect.statements
            if address in keys
        ]
        simulation.watch(simulation.now_ms, partial(self.count, signed, is_for_sources=True))

    def count(self, encoded, *, is_for_sources):
        signed = with_signers(self._simulation.genesis.hash, encoded)
        self._do(
            lambda machine: machine.update_target(
                self._simulation.now_ms, machine.role.count_attestations, signed, is_for_sources
            )
        )

    def _last_seen_by(self, url):
        source = self._simulation.nodes[url].machine
        if source is None or self._simulation.network.is_lost(self._node.name, url):
            return None
        answer = answer_to(source.role.certifier, RECALL.after)
        return with_signers(self._simulation.genesis.hash, answer.attestations)

    def _ask(self, url, request):
        source = self._simulation.nodes[url]
        if source.machine is not None:
            source.attesting.count(request.attestations, is_for_sources=True)
            answer = answer_to(source.machine.role.certifier, request.after)
            self._node.carry(url, self._node.name, partial(self._hear, url, answer))

    def _hear(self, url, answer):
        self._asked[url] = 0
        self._exchanges[url].answered(answer)
        self.count(answer.attestations, is_for_sources=False)

    def _do(self, act):
        if self._node.machine is self._machine:
            self._node.cluster.master.do(act)


def attest(simulation, key, statement):
    """An encoded attestation, of which the simulation's checkers are told."""
    attestation = Attestation(statement, sign_text(statement.text(simulation.genesis.hash), key))
    simulation.attested(attestation)
    return attestation.encode()
