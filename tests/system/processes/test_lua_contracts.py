"""The examples of Lua contracts, deployed and used with web3.py as it is."""

import json
import re
import subprocess
import sys
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final

import pytest
from eth_abi import decode
from eth_account.signers.local import LocalAccount
from web3.exceptions import ContractCustomError, ContractLogicError
from web3.middleware import SignAndSendRawMiddlewareBuilder

from cluster.commands.loadtest import token as solidity_token
from quarkparsec.crypto.keccak import keccak
from tests.command import install_command
from tests.patience import PATIENCE_S
from tests.system.processes.contracts import SMART_ACCOUNT
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.wallet import SHARDS, fee, padded, somebody, unspelled
from tests.system.processes.web3_wallets import (
    ALICE,
    BOB,
    CAROL,
    DAVE,
    ERIN,
    ETHER,
    FEES,
    send,
    word,
)

pytestmark = pytest.mark.processes

EXAMPLES: Final = ROOT / "scripts" / "examples"
SUPPLY: Final = 1_000_000
PEOPLE: Final = [somebody(f"employee {number}", number % SHARDS) for number in range(100)]
ADDRESSES: Final = [person.address for person in PEOPLE]
WAGES: Final = list(range(1, 101))
NOBODY: Final = "0x" + "00" * 20
PAYMENT_NUMBERS: Final = [{"name": name, "type": "uint256"} for name in ("value", "sequence")]
"""The last fields of a payment that somebody signs."""


@pytest.fixture(scope="module")
def w3(cluster: RunningCluster) -> Any:
    """web3.py with the keys of a few people."""
    w3: Any = cluster.web3()
    for account in (ALICE, BOB, CAROL, DAVE, ERIN, *PEOPLE[: 2 * SHARDS]):
        w3.middleware_onion.inject(SignAndSendRawMiddlewareBuilder.build(account), layer=0)
    w3.eth.default_account = ALICE.address
    return w3


@cache
def compiled(name: str) -> dict[str, Any]:
    """The ABI and the bytecode of an example."""
    command = [sys.executable, "scripts/compile_lua.py", f"scripts/examples/{name}.lua"]
    artifact: dict[str, Any] = json.loads(subprocess.check_output(command, cwd=ROOT))
    return artifact


def deploy(w3: Any, name: str, *arguments: Any, **options: Any) -> Any:
    """A new contract from an example."""
    created = confirm(w3, w3.eth.contract(**compiled(name)).constructor(*arguments), **options)
    return w3.eth.contract(created["contractAddress"], abi=compiled(name)["abi"])


def confirm(w3: Any, call: Any, sender: LocalAccount = ALICE, **options: Any) -> Any:
    """Let web3.py send a transaction with its own gas limit and fees. Returns the receipt of its success."""
    sent = call.transact({"from": sender.address, **options})
    receipt = w3.eth.wait_for_transaction_receipt(sent, PATIENCE_S, 0.01)
    assert receipt["status"] == 1
    return receipt


def failure(
    contract: Any, call: Any, sender: LocalAccount = ALICE, **options: Any
) -> tuple[Any, ...]:
    """The custom error with which a call and its estimate fail: its name and its values."""
    for attempt in (call.call, call.estimate_gas):
        with pytest.raises(ContractCustomError) as caught:
            attempt({"from": sender.address, **options})
    data = bytes.fromhex(str(caught.value.data)[2:])
    for entry in contract.abi:
        types = [each["type"] for each in entry["inputs"]]
        if keccak(f"{entry.get('name')}({','.join(types)})".encode())[:4] == data[:4]:
            return (entry["name"], *decode(types, data[4:]))
    raise AssertionError(f"an unknown error: {data.hex()}")


def fails(w3: Any, call: Any, **options: Any) -> None:
    """A transaction fails, although it has enough gas."""
    sent = call.transact({"gas": 10_000_000, **options})
    assert w3.eth.wait_for_transaction_receipt(sent, PATIENCE_S, 0.01)["status"] == 0


def balances(token: Any, owners: Sequence[str]) -> list[int]:
    return [token.functions.balanceOf(owner).call() for owner in owners]


def test_the_token_is_an_erc20(w3: Any) -> None:
    token = deploy(w3, "token", SUPPLY)
    call = token.functions
    facts = [each().call() for each in (call.name, call.symbol, call.decimals, call.totalSupply)]
    assert facts == ["Gold", "GLD", 18, SUPPLY]
    for to in (BOB, CAROL, ERIN):  # on three shards
        receipt = confirm(w3, call.transfer(to.address, 100))
        (event,) = token.events.Transfer().process_receipt(receipt)
        assert event["args"] == {"from": ALICE.address, "to": to.address, "value": 100}
    confirm(w3, call.approve(CAROL.address, 50))
    confirm(w3, call.transferFrom(ALICE.address, ERIN.address, 30), CAROL)
    assert call.allowance(ALICE.address, CAROL.address).call() == 20
    everybody = [each.address for each in (ALICE, BOB, CAROL, DAVE, ERIN)]
    assert balances(token, everybody) == [SUPPLY - 330, 100, 100, 0, 130]


def test_the_token_says_why_it_refuses(w3: Any) -> None:
    token = deploy(w3, "token", SUPPLY)
    call = token.functions
    poor = failure(token, call.transfer(BOB.address, 7), DAVE)
    assert poor == ("ERC20InsufficientBalance", DAVE.address.lower(), 0, 7)
    assert failure(token, call.transfer(NOBODY, 7)) == ("ERC20InvalidReceiver", NOBODY)
    greedy = failure(token, call.transferFrom(ALICE.address, BOB.address, 7), BOB)
    assert greedy == ("ERC20InsufficientAllowance", BOB.address.lower(), 0, 7)


def test_the_payroll_pays_ether_to_people_on_all_shards_or_to_nobody(w3: Any) -> None:
    payroll = deploy(w3, "payroll")
    pay, total = payroll.functions.payEther, sum(WAGES)
    before = [w3.eth.get_balance(each) for each in ADDRESSES]
    paid = [had + wage for had, wage in zip(before, WAGES, strict=True)]
    confirm(w3, pay(ADDRESSES, WAGES), value=total)
    assert [w3.eth.get_balance(each) for each in ADDRESSES] == paid
    with_refuser = pay([*ADDRESSES, payroll.address], [*WAGES, 1])
    fails(w3, with_refuser, value=total + 1)
    assert failure(payroll, pay(ADDRESSES, WAGES), value=1) == ("WrongTotal", 1, total)
    with pytest.raises(ContractLogicError, match="each person needs one amount"):
        pay(ADDRESSES, WAGES[1:]).estimate_gas()
    assert [w3.eth.get_balance(each) for each in ADDRESSES] == paid


def test_the_payroll_pays_tokens_to_people_on_all_shards_or_to_nobody(w3: Any) -> None:
    token, payroll = deploy(w3, "token", SUPPLY), deploy(w3, "payroll")
    pay = payroll.functions.payTokens(token.address, ADDRESSES, WAGES)
    confirm(w3, token.functions.approve(payroll.address, 2 * sum(WAGES) - 1))
    confirm(w3, pay)
    allowed = "ERC20InsufficientAllowance", payroll.address.lower(), 99, 100
    assert failure(token, pay) == allowed  # for the last one
    fails(w3, pay)
    assert balances(token, ADDRESSES) == WAGES


def test_the_escrow_pays_whom_its_people_choose(w3: Any) -> None:
    for decider, function, winner in (
        (ALICE, "release", BOB),
        (BOB, "refund", ALICE),
        (CAROL, "release", BOB),
        (CAROL, "refund", ALICE),
    ):
        escrow = deploy(w3, "escrow", BOB.address, CAROL.address, value=ETHER)
        decide = escrow.functions[function]()
        assert failure(escrow, decide, DAVE) == ("NotYours", DAVE.address.lower())
        receipt = confirm(w3, decide, decider)
        block, gain = receipt["blockNumber"], ETHER
        if decider is winner:
            gain -= fee(receipt)
        before, after = (w3.eth.get_balance(winner.address, each) for each in (block - 1, block))
        assert after - before == gain
        with pytest.raises(ContractLogicError, match="the escrow is empty"):
            decide.call({"from": decider.address})


def test_the_manuals_program_signs_a_payment(
    cluster: RunningCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install_command(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    page = (ROOT / "docs/how-to/lua.md").read_text()
    (program,) = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    command = [sys.executable, "-c", program.replace("http://127.0.0.1:8545", cluster.url)]
    assert subprocess.check_output(command, cwd=ROOT, text=True) == "[5, 0]\n"


def test_a_payment_counts_only_if_it_is_signed_and_new(w3: Any) -> None:
    purse = deploy(w3, "pay")
    confirm(w3, purse.functions.deposit(), ERIN, value=100)

    def pay(value: int, sequence: int, signer: LocalAccount = ERIN) -> Any:
        signed = signer.sign_typed_data(
            {"name": "Pay", "chainId": w3.eth.chain_id, "verifyingContract": purse.address},
            {"Payment": [{"name": "to", "type": "address"}, *PAYMENT_NUMBERS]},
            {"to": DAVE.address, "value": value, "sequence": sequence},
        )
        r, s = signed.r.to_bytes(32, "big"), signed.s.to_bytes(32, "big")
        return purse.functions.paySigned(
            ERIN.address, DAVE.address, value, sequence, signed.v, r, s
        )

    for sequence in (0, 1):
        (event,) = purse.events.Payment().process_receipt(confirm(w3, pay(30, sequence), BOB))
        assert (event["args"]["value"], event["args"]["sequence"]) == (30, sequence)
    assert failure(purse, pay(30, 1)) == ("WrongSequence", 2)
    assert failure(purse, pay(41, 2)) == ("InsufficientBalance", 40, 41)
    assert failure(purse, pay(1, 2, signer=DAVE)) == ("WrongSignature",)
    confirm(w3, purse.functions.withdraw(60), DAVE)
    accounts = [purse.functions.account(each.address).call() for each in (ERIN, DAVE)]
    assert accounts == [[40, 2], [0, 0]]
    assert w3.eth.get_balance(purse.address) == 40


def test_contracts_in_solidity_and_lua_call_each_other(w3: Any) -> None:
    """An account with EVM code on shard 0 has the payroll, in Lua, pay with a token in Solidity on shard 1."""
    payroll = deploy(w3, "payroll")
    account = send(w3, CAROL, data=SMART_ACCOUNT, **FEES)["contractAddress"]
    created = send(w3, ERIN, data=solidity_token.CREATION_CODE, **FEES)["contractAddress"]
    coin = w3.eth.contract(created, abi=compiled("token")["abi"])
    mint = solidity_token.mint_call([unspelled(account)], sum(WAGES))
    send(w3, ERIN, to=coin.address, data=mint, **FEES)

    def order(contract: Any, function: str, *arguments: Any) -> bytes:
        return padded(contract.address) + bytes.fromhex(
            contract.encode_abi(function, arguments)[2:]
        )

    send(w3, DAVE, to=account, data=order(coin, "approve", payroll.address, SUPPLY), **FEES)
    paying = order(payroll, "payTokens", coin.address, ADDRESSES, WAGES)
    receipt = send(w3, DAVE, to=account, data=paying, **FEES)
    assert (receipt["status"], len(receipt["logs"])) == (1, len(PEOPLE))
    assert balances(coin, [*ADDRESSES, account]) == [*WAGES, 0]
    with pytest.raises(ContractCustomError):  # from Solidity through Lua and the account
        w3.eth.call({"to": account, "data": paying})

    token = deploy(w3, "token", SUPPLY)
    confirm(w3, token.functions.transfer(account, 9))
    transfer = order(token, "transfer", BOB.address, 9)
    assert w3.eth.call({"to": account, "data": transfer}) == word(1)
    assert send(w3, DAVE, to=account, data=transfer, **FEES)["status"] == 1
    assert balances(token, [account, BOB.address]) == [0, 9]


def test_a_split_changes_no_balance(cluster: RunningCluster, w3: Any) -> None:
    token, payroll = deploy(w3, "token", SUPPLY), deploy(w3, "payroll")
    confirm(w3, token.functions.approve(payroll.address, SUPPLY))
    confirm(w3, payroll.functions.payTokens(token.address, ADDRESSES, WAGES))
    payers = PEOPLE[: 2 * SHARDS]
    confirm(
        w3,
        payroll.functions.payEther([each.address for each in payers], [ETHER] * len(payers)),
        value=len(payers) * ETHER,
    )
    operator = Operator(cluster)
    operator.reshard(2 * SHARDS)
    for payer, payee in zip(payers, ADDRESSES[-len(payers) :], strict=True):  # during the sweep
        confirm(w3, token.functions.transfer(payee, 1), payer)
    operator.wait_until_swept()
    confirm(w3, payroll.functions.payTokens(token.address, ADDRESSES, WAGES))
    expected = [2 * wage for wage in WAGES]
    for number in range(len(payers)):
        expected[number] -= 1
        expected[number - len(payers)] += 1
    assert balances(token, [ALICE.address, *ADDRESSES]) == [SUPPLY - sum(expected), *expected]
    code, said = operator.run_script("audit", "--all")
    assert (code, "no errors found" in said) == (0, True), said
