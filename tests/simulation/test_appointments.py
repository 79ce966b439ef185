"""After an appointment, one producer is left, whatever the deposed one does and whichever links break.

QUARKPARSEC_NETWORK_SEEDS=2000 runs that many seeds instead of 8.
"""

import pytest

from quarkparsec.network.follower import Follower
from quarkparsec.root.signers.role import Role
from quarkparsec.root.signers.tenures import Tenures
from tests import plants
from tests.serializability.violation import Violation
from tests.settings import amount
from tests.simulation.clusters import node
from tests.simulation.clusters.appointments import Appointments

SEEDS = amount("NETWORK_SEEDS", 8, quick=1)


@pytest.mark.parametrize("seed", range(SEEDS))
def test_the_last_appointed_producer_is_the_only_one_and_all_get_its_blocks(seed):
    assert Appointments(seed).play() > 0


def _goes_on_producing(role, succession):
    is_higher = role.tenures.learn([succession])
    role._effects.persist(role.tenures.batch(), sync=True)
    return is_higher


PLANTED = {
    "keeps the proof only in memory": (
        [(Tenures, "batch", lambda _: {})],
        "nobody tells",
    ),
    "imports from a deposed producer": (
        [(Tenures, "is_valid_continuation", lambda *_: True)],
        "lower tenure is committed",
    ),
    "goes on producing": (
        [
            (Role, "learn", _goes_on_producing),
            (
                Role,
                "follows",
                property(lambda it: it.appointed is None and it._stored.follows is not False),
            ),
        ],
        "lower tenure",
    ),
    "says nothing of a higher tenure": (
        [(Follower, "_tenure_trouble", lambda *_, **__: ""), (Follower, "_trouble", lambda _: "")],
        "healthy",
    ),
    "tells its sources nothing": (
        [(node._Distant, "show", lambda *_: _nothing())],
        "nobody tells",
    ),
    "asks for no proof after a refusal": (
        [(Follower, "asks_for_proof", lambda *_: False)],
        "nobody tells",
    ),
    "fetches no missing signature": (
        [(Follower, "missing_signatures", lambda *_: [])],
        "can't pass on",
    ),
}


async def _nothing():
    pass


GOES_ON = Appointments.a_follower_goes_on_with_the_deposed_producer
KNOWS = Appointments.a_follower_knows_of_the_heir_but_reaches_only_the_deposed_producer
STALLS = Appointments.a_follower_cannot_import_the_appointment
UNSIGNED = Appointments.an_heir_lacks_the_signature_of_its_last_block
REWOUND = Appointments.a_follower_is_rewound_into_a_range
RETURNS = Appointments.the_deposed_producer_returns_when_the_heir_has_more_blocks


@pytest.mark.parametrize("seed", plants.SEEDS)
@pytest.mark.parametrize("script", [GOES_ON, KNOWS, STALLS, UNSIGNED, REWOUND, RETURNS])
def test_a_scripted_appointment_leaves_one_producer(script, seed):
    script(Appointments(seed, lags=False))


@pytest.mark.parametrize("seed", range(6))
def test_an_heir_that_follows_the_deposed_producer_tells_it_whichever_answer_comes_first(seed):
    """In some seeds, the first answer has blocks that don't fit, and so a request for a proof follows."""
    UNSIGNED(Appointments(seed, lags=False))


@pytest.mark.parametrize("seed", plants.SEEDS)
@pytest.mark.parametrize("name", PLANTED)
def test_a_planted_bug_about_tenures_is_found(name, seed, monkeypatch):
    patches, reason = PLANTED[name]
    for each in patches:
        monkeypatch.setattr(*each)
    scripts = {
        "imports from a deposed producer": KNOWS,
        "asks for no proof after a refusal": RETURNS,
        "fetches no missing signature": REWOUND,
    }
    script = scripts.get(name, GOES_ON)
    with pytest.raises(Violation, match=reason):
        script(Appointments(seed, lags=False))
