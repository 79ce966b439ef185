"""Files for TLS work as people save them, and a wrong one is explained."""

from pathlib import Path

import pytest

from cluster.access.certificates import fingerprint, watch_certificate
from cluster.configuration.cluster_file import Tls
from quarkparsec.errors import InvalidInput
from tests.cluster.access.keys import (
    as_windows_saves,
    private_key,
    private_pem,
    write_certificate,
)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_one_file_from_windows_may_hold_both_parts(tmp_path, encoding):
    tls, both = write_certificate(tmp_path), tmp_path / "both.pem"
    both.write_text(Path(tls.key).read_text() + Path(tls.cert).read_text())
    as_windows_saves(both, encoding)
    watch_certificate(tmp_path, Tls("both.pem", "both.pem"))
    assert fingerprint(both) == fingerprint(Path(tls.cert))


@pytest.mark.parametrize(
    ("file", "change", "reason"),
    [
        ("cert.pem", lambda text: text[:200], "cert.pem holds no complete certificate"),
        ("cert.pem", lambda text: text + text[:200], "cert.pem holds no complete certificate"),
        ("cert.pem", lambda text: text[:100] + text[200:], "TLS can't use"),
        ("cert.pem", lambda text: text * 100, "more than 32,768 bytes"),
        ("key.pem", lambda _: b"", "key.pem holds no complete private key"),
        ("key.pem", lambda _: private_pem(private_key("ES256")), "isn't the key of"),
        ("key.pem", lambda _: private_pem(private_key("RS256")), "isn't the key of"),
        ("key.pem", lambda _: private_pem(private_key("ES256"), b"word"), "has a password"),
    ],
)
def test_a_wrong_file_is_explained(tmp_path, file, change, reason):
    tls = write_certificate(tmp_path)
    (tmp_path / file).write_bytes(change((tmp_path / file).read_bytes()))
    with pytest.raises(InvalidInput, match=reason):
        watch_certificate(tmp_path, tls)


@pytest.mark.parametrize(("days", "named"), [(-1, "CN=root"), (100, None)])
def test_only_the_first_certificate_decides_about_the_expiry(tmp_path, days, named):
    further = Path(write_certificate(tmp_path, "root", days).cert).read_text()
    tls = write_certificate(tmp_path, days=90)
    alone = watch_certificate(tmp_path, tls)()
    Path(tls.cert).write_text(Path(tls.cert).read_text() + further)
    context = watch_certificate(tmp_path, tls)()
    assert context.valid_until_s == alone.valid_until_s
    assert (context.issuer_expiry and context.issuer_expiry[1]) == named
