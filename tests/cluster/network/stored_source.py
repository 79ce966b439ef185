"""A source that answers from a root chain in memory, without a connection."""

import json
from base64 import b64encode
from types import SimpleNamespace

from cluster.network.source_client import SourceClient
from quarkparsec.codec.quantities import data
from quarkparsec.errors import PrunedHistory
from quarkparsec.jsonrpc.methods.members import _certificate
from quarkparsec.jsonrpc.rpc_error import METHOD_NOT_FOUND, PRUNED_HISTORY
from quarkparsec.network.root_download import certified_page, signed_page
from quarkparsec.root.members.answers import quorum_changes
from quarkparsec.root.members.certificates import Certificates
from tests.simulation.clusters.node import key_of
from tests.simulation.theft.blocks import APPOINTED


class StoredSource(SourceClient):
    def __init__(self, name, offer, lacks=()):
        super().__init__(f"http://{name}.invalid")
        self._offer, self._lacks = offer, lacks

    async def _send(self, body, *_, **__):
        asked = json.loads(body)
        found = list(map(self._answer, asked)) if isinstance(asked, list) else self._answer(asked)
        return json.dumps(found, default=lambda it: b64encode(it).decode()).encode()

    def _answer(self, request):
        if request["method"] in self._lacks:
            return {"id": request["id"], "error": {"code": METHOD_NOT_FOUND, "message": "unknown"}}
        try:
            return {
                "id": request["id"],
                "result": self._methods()[request["method"]](*request["params"]),
            }
        except PrunedHistory:
            return {"id": request["id"], "error": {"code": PRUNED_HISTORY, "message": "pruned"}}

    def _methods(self):
        genesis, chain = self._offer.genesis, self._offer.chain
        stored = Certificates(genesis, self._offer.store)
        signer = SimpleNamespace(genesis=genesis, chain=chain, key_of=lambda _: key_of(APPOINTED))
        network = {
            "genesisHash": data(genesis.hash),
            "genesisShardCount": "0x1",
            "role": "producer",
        }
        network |= {"candidate": None, "syncing": False, "trouble": None}

        def block(number):
            if (found := chain.block(int(number, 16))) is None:
                raise PrunedHistory(number)
            return found

        def certificate(number):
            found = stored.last if number == "finalized" else stored.from_block(int(number, 16))
            return found and _certificate(genesis.hash, found.encode()).view()

        return {
            "qp_getCluster": lambda: {"epoch": hex(chain.head_number()), "network": network},
            "qp_getSignedBlocks": lambda first, *_: {
                "genesisHash": data(genesis.hash),
                "head": hex(first),
                "hops": None,
                "isOther": False,
                "size": "0x0",
                "batch": self._offer.forge.packed([chain.require(first)], APPOINTED),
            },
            "qp_getCertificate": certificate,
            "qp_getRootBlock": lambda number: block(number).encode(),
            "debug_getRawHeader": lambda number: data(block(number).header.encode()),
            "qp_getMemberChanges": lambda count: [
                {
                    "block": root,
                    "certificate": _certificate(genesis.hash, proof).view() if proof else None,
                }
                for root, proof in quorum_changes(stored, chain, count).changes
            ],
            "qp_getCertifiedLandmarks": lambda *place: certified_page(genesis, chain, *place),
            "qp_getLandmarks": lambda *place: signed_page(signer, *place),
        }
