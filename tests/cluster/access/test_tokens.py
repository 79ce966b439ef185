"""Tokens that were made for Besu work, forged ones don't, and a wrong key file is explained."""

import base64
import hmac

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from cluster.access.tokens import (
    create_key,
    load_issuers,
    load_own_key,
    load_public_key,
    make_token,
    verify,
)
from cluster.configuration.cluster_file import Authentication
from quarkparsec.errors import InvalidInput
from tests.cluster.access.keys import (
    as_windows_saves,
    encoded,
    foreign_token,
    private_key,
    private_pem,
    public_pem,
)

P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551


def issuers(folder, algorithm="RS256"):
    create_key(folder / "token.key")
    (folder / "public.pem").write_bytes(public_pem(private_key(algorithm)))
    as_windows_saves(folder / "public.pem")
    return load_issuers(folder, Authentication(public_key="public.pem", algorithm=algorithm))


@pytest.mark.parametrize("algorithm", ["RS256", "RS384", "RS512", "ES256", "ES384", "ES512"])
def test_another_programs_token_works_beside_the_clusters_own(tmp_path, algorithm):
    trusted = issuers(tmp_path, algorithm)
    token = foreign_token(algorithm, permissions=["eth:*"], exp=5, aud="x", privacyPublicKey="y")
    assert verify(token, trusted)[2:4] == ({"eth:*"}, 5)
    own = make_token(tmp_path, Authentication(), "ann", ["net:version"], 60)
    assert verify(own, trusted)[1:3] == ("ann", {"net:version"})


def test_es256_takes_a_key_on_ethereums_curve_beside_the_clusters_own(tmp_path):
    key, other = (ec.generate_private_key(ec.SECP256K1()) for _ in range(2))
    create_key(tmp_path / "token.key")
    (tmp_path / "public.pem").write_bytes(public_pem(key))
    trusted = load_issuers(tmp_path, Authentication(public_key="public.pem", algorithm="ES256"))
    assert verify(foreign_token("ES256", key, sub="ann"), trusted).user == "ann"
    assert verify(make_token(tmp_path, Authentication(), "bob", [], 60), trusted).user == "bob"
    with pytest.raises(InvalidInput, match="signature is wrong"):
        verify(foreign_token("ES256", other), trusted)


def test_the_user_is_the_subject_or_besus_username_or_else_the_token_itself(tmp_path):
    trusted = issuers(tmp_path)
    assert verify(foreign_token(sub="ann", username="bob"), trusted).user == "ann"
    assert verify(foreign_token(sub=7, username="bob"), trusted).user == "bob"
    nameless = verify(foreign_token(sub="two\nlines"), trusted)
    assert nameless.user == nameless.token_id


def with_header(header, sign=lambda _: b""):
    signed = f"{encoded(header)}.{foreign_token().split('.')[1]}"
    return f"{signed}.{encoded(sign(signed.encode()))}"


def with_public_key_as_secret(signed):
    return hmac.digest(public_pem(private_key("RS256")), signed, "sha256")


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda: foreign_token(exp=None), "no expiry"),
        (lambda: foreign_token(exp="never"), "claims are malformed.*exp"),
        (lambda: foreign_token(exp=float("inf")), "claims are malformed"),
        (lambda: foreign_token(permissions="*:*"), "claims are malformed.*permissions"),
        (lambda: foreign_token("RS512"), "algorithm must be ES256 or RS256"),
        (lambda: foreign_token("ES256"), "signature is wrong"),
        (lambda: with_header(b'{"alg":"RS256"}'), "signature is wrong"),
        (lambda: with_header(b'{"alg":"none"}'), "algorithm must be"),
        (lambda: with_header(b'{"alg":"HS256"}', with_public_key_as_secret), "algorithm must be"),
        (lambda: with_header(b'{"alg":["RS256"]}'), "algorithm must be|malformed"),
        (lambda: with_header(b"[" * 5000), "malformed"),
        (lambda: foreign_token(note="x" * 8000), "malformed"),
        (lambda: "ä.\udcff.c", "malformed"),
        (lambda: "", "malformed"),
    ],
)
def test_a_bad_token_is_refused_with_its_reason(tmp_path, make, reason):
    with pytest.raises(InvalidInput, match=reason):
        verify(make(), issuers(tmp_path))


def test_a_mirrored_signature_does_not_make_another_token(tmp_path):
    trusted, token = issuers(tmp_path, "ES256"), foreign_token("ES256")
    signed, _, signature = token.rpartition(".")
    raw = base64.urlsafe_b64decode(signature + "==")
    mirrored = raw[:32] + (P256_ORDER - int.from_bytes(raw[32:])).to_bytes(32)
    assert verify(f"{signed}.{encoded(mirrored)}", trusted) == verify(token, trusted)


@pytest.mark.parametrize(
    ("make", "algorithm", "reason"),
    [
        (lambda: b"hello", "RS256", "holds no public key in PEM$"),
        (lambda: private_pem(private_key("ES256")), "ES256", "-pubout"),
        (lambda: public_pem(private_key("ES256")), "RS256", "needs an RSA key.*jwt-algorithm"),
        (lambda: public_pem(private_key("ES256")), "ES384", "curve secp384r1"),
        (lambda: public_pem(private_key("RS256")), "ES256", "curve secp256r1"),
        (lambda: public_pem(ec.generate_private_key(ec.SECP224R1())), "ES256", "no algorithm"),
        (lambda: public_pem(rsa.generate_private_key(65537, 1024)), "RS256", "has 1024 bits"),  # noqa: S505
    ],
)
def test_a_key_that_cannot_work_is_explained(tmp_path, make, algorithm, reason):
    (tmp_path / "key").write_bytes(make())
    with pytest.raises(InvalidInput, match=reason):
        load_public_key(tmp_path / "key", algorithm)


def test_the_clusters_key_must_be_there_private_and_whole(tmp_path):
    key = tmp_path / "token.key"
    for change, reason in [
        (lambda: None, "is missing; copy it"),
        (lambda: (create_key(key), key.chmod(0o644)), "readable by others"),
        (lambda: (key.chmod(0o600), key.write_bytes(key.read_bytes()[:99])), "is damaged"),
    ]:
        change()
        with pytest.raises(InvalidInput, match=reason):
            load_own_key(key)
