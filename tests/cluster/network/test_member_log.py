"""Each warning about a member gets its end."""

from cluster.network.member_log import MemberLog
from quarkparsec.wire.members import Certification, MemberProgress


def test_a_time_without_news_neither_repeats_a_warning_nor_hides_its_end(caplog):
    caplog.set_level("INFO")
    log = MemberLog()
    for is_missing in (False, True, None, True, None, False, False):
        member = MemberProgress(b"a", "bank", 0, is_missing, False, False)
        log.follow(Certification(0, 1, (member,), "", (), 0))
    assert caplog.messages == [
        "the member bank doesn't sign; ask its operator to check it",
        "the member bank signs again",
    ]
