"""What is special about the accounts before and after a transaction."""

from quarkparsec.runners.trial import ABANDONED_RUNS_MAX, Trial
from quarkparsec.wire.traces import TraceOptions
from tests.shard.calls.tracers.scenes import SENDER, WEALTH, RecordedScene, recorded


def test_the_sender_of_a_transaction_that_was_given_up_has_paid() -> None:
    prepared = RecordedScene(recorded()["all gas used"])
    options = TraceOptions("prestateTracer", diff_mode=True)
    changes = prepared.trace(options, Trial(ABANDONED_RUNS_MAX * prepared.transaction.gas_limit))
    after = changes["post"]["0x" + SENDER.hex()]
    assert after["nonce"] == 1
    assert int(after["balance"], 16) < WEALTH
