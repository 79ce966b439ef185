"""Gives a new etcd the password with which the masters log in. Every host may try that at the same time."""

from contextlib import closing, suppress
from typing import Any

from cluster.limits import ETCD_TIMEOUT_MS
from cluster.master.consensus.etcd_client import Access, Etcd
from quarkparsec.errors import Rejected, Unavailable


def set_password(access: Access) -> None:
    """Enable authentication in etcd with the login of `access`. Raises Unavailable, and Rejected if it has another
    password."""
    login = access.login or {}
    steps: dict[str, dict[str, Any]] = {
        "user/add": {**login, "options": {"no_password": False}},
        "role/add": {"name": "root"},
        "user/grant": {"user": login["name"], "role": "root"},
        "enable": {},
    }
    with closing(Etcd(access._replace(login=None))) as etcd:
        if _is_auth_enabled(etcd, login):
            return
        for path, body in steps.items():
            with suppress(Rejected):  # another host was faster
                etcd.request(f"auth/{path}", body, ETCD_TIMEOUT_MS)
        if not _is_auth_enabled(etcd, login):
            raise Unavailable("etcd hasn't enabled authentication")


def _is_auth_enabled(etcd: Etcd, login: dict[str, str]) -> bool:
    """Return whether authentication is enabled. Raises Rejected if etcd refuses `login`."""
    try:
        etcd.request("auth/authenticate", login, ETCD_TIMEOUT_MS)
    except Rejected as refusal:
        if "authentication is not enabled" in str(refusal):
            return False
        raise
    return True
