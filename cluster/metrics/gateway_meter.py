"""What a gateway counts: the requests on its public port, over HTTP and WebSockets."""

from collections.abc import Iterator, Mapping
from typing import Final

from cluster.metrics.catalogue import Metric
from cluster.metrics.measuring import Durations, measure_process
from quarkparsec.jsonrpc.rpc_error import INTERNAL_ERROR, UNAVAILABLE
from quarkparsec.jsonrpc.service import RequestCounts
from quarkparsec.wire.health import Measurement


class GatewayMeter:
    """The counts of one gateway."""

    def __init__(self, name: str, *, is_in_master: bool) -> None:
        """`is_in_master`: it is part of the master's process, which mustn't appear twice."""
        self.name: Final = name
        self.requests: Final = RequestCounts()
        self.answers: Final = Durations()
        self.calls: Mapping[str, int] = {}
        """The calls that have run, by place."""
        self._is_in_master: Final = is_in_master
        # Alerts must see the first of these errors as an increase.
        self.requests.errors.update({INTERNAL_ERROR: 0, UNAVAILABLE: 0})

    def measure(self) -> Iterator[Measurement]:
        """Yield this gateway's metrics."""
        if not self._is_in_master:
            yield from measure_process(self.name)
        yield self.answers.measure(Metric.RPC_SECONDS, self.name)
        for method, count in self.requests.methods.items():
            yield Metric.RPC_REQUESTS_TOTAL.at(count, self.name, method)
        for place, count in self.calls.items():
            yield Metric.CALLS_TOTAL.at(count, self.name, place)
        for code, count in self.requests.errors.items():
            yield Metric.RPC_ERRORS_TOTAL.at(count, self.name, code)
