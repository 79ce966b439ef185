"""The members of the chains in these tests."""

from eth_account import Account
from eth_account.messages import encode_defunct

from quarkparsec.crypto.keccak import keccak
from tests.patience import wait_for
from tests.system.followers.clusters import head_of, succeeds
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ask

KEYS = {label: Account.from_key(keccak(f"member {label}".encode())) for label in "abcd"}


def listed(labels):
    """The field `members` of a genesis file."""
    return [{"address": KEYS[label].address, "label": label} for label in labels]


def give_key(cluster, label):
    path = cluster.data_dir.parent / f"{label}.key"
    path.touch(0o600)
    path.write_text(KEYS[label].key.to_0x_hex())
    return succeeds(cluster, "add-key", "member", "--file", str(path))


def signature_of(text, account):
    return account.sign_message(encode_defunct(text=text)).signature.to_0x_hex()


def signatures(text, labels):
    """The options with which some members approve a text."""
    return [word for label in labels for word in ("--signature", signature_of(text, KEYS[label]))]


def approve(cluster, labels, *options):
    """Change the rules with these options of `change-rules`, and the signatures of some members."""
    path = cluster.data_dir.parent / "proposal.txt"
    summary = path.with_stem("proposal-summary")
    path.unlink(missing_ok=True)
    summary.unlink(missing_ok=True)
    succeeds(cluster, "change_rules", *options, "--output", str(path))
    signed = signatures((summary if summary.exists() else path).read_text().rstrip("\n"), labels)
    return succeeds(cluster, "change_rules", "--proposal", str(path), "--yes", *signed)


def finalized_of(cluster, tag="finalized"):
    return int(ask(JsonRpc(cluster.url), "eth_getBlockByNumber", tag, False)["number"], 16)


def until_finalized(cluster, *others):
    """Wait until some clusters have finalized the last block of the first one."""
    head = head_of(cluster)
    for each in (cluster, *others):
        wait_for(lambda it=each: finalized_of(it) >= head, f"block {head} is never finalized")
    return head
