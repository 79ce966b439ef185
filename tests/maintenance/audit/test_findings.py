"""The number of findings is limited, and unreadable data is a finding."""

import pytest

from quarkparsec.errors import Corrupt, InvalidInput, Unavailable
from quarkparsec.maintenance.audit.findings import AUDIT_FINDINGS_MAX, Finding, Findings
from quarkparsec.types import Epoch, ShardId


@pytest.mark.parametrize("error", [Corrupt("unreadable"), InvalidInput("unreadable")])
def test_unreadable_data_is_a_finding_and_ends_the_check(error: Exception) -> None:
    findings = Findings()
    with findings.at(Epoch(3), ShardId(1), "block") as report:
        report("first")
        raise error
    assert findings.noted == [
        Finding(Epoch(3), ShardId(1), "block", words) for words in ("first", "unreadable")
    ]


def test_an_error_that_is_no_finding_is_raised() -> None:
    with pytest.raises(Unavailable), Findings().at(Epoch(3), None, "block"):
        raise Unavailable("later")


def test_findings_over_the_limit_are_only_counted() -> None:
    findings = Findings()
    with findings.at(Epoch(3), None, "block") as report:
        for number in range(AUDIT_FINDINGS_MAX + 5):
            report(str(number))
    assert len(findings.noted) == AUDIT_FINDINGS_MAX
    assert findings.count == AUDIT_FINDINGS_MAX + 5
