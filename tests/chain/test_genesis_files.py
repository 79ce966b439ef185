"""The genesis files that come with the node, and the contracts in them, run on the node's own EVM."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from eth_abi.abi import decode, encode

from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.runners.outcome import Done
from quarkparsec.types import Recipient
from tests.runners.scene import CHAIN_ID, ETHER, SENDER, Scene

FOLDER = Path(__file__).parents[2] / "genesis"

DEPLOYMENT_PROXY = Recipient(bytes.fromhex("4e59b44847b379578588920ca78fbf26c0b4956c"))
SAFE_FACTORY = Recipient(bytes.fromhex("914d7fec6aac8cd542e72bca78b30650d45643d7"))
MULTICALL = Recipient(bytes.fromhex("ca11bde05977b3631167028862be2a173976ca11"))
PERMIT = Recipient(bytes.fromhex("000000000022d473030f116ddee9f6b43ac78ba3"))
ENTRY_POINT = Recipient(bytes.fromhex("0000000071727de22e5e9d8baf0edac6f37da032"))
SENDER_CREATOR = Recipient(bytes.fromhex("efc2c1444ebcc4db75e7613d20c6a62ff67a167c"))
CREATEX = Recipient(bytes.fromhex("ba5ed099633d3b313e4d5f7bdc1305d3c28ba5ed"))
REGISTRY = Recipient(bytes.fromhex("1820a4b7618bde71dce8cdc73aab6c95905fad24"))

CODE_HASHES = {
    CREATEX: "bd8a7ea8cfca7b4e5f5041d7d4b17bc317c5ce42cfbc42066a00cf26b43eb53f",
    REGISTRY: "f0aa940bb32e37c5f7268b53acc48c7cdd148cd0fc196f30faa00a4d66c0443a",
    DEPLOYMENT_PROXY: "2fa86add0aed31f33a762c9d88e807c475bd51d0f52bd0955754b2608f7e4989",
    SAFE_FACTORY: "2fa86add0aed31f33a762c9d88e807c475bd51d0f52bd0955754b2608f7e4989",
    MULTICALL: "d5c15df687b16f2ff992fc8d767b4216323184a2bbc6ee2f9c398c318e770891",
    PERMIT: "a1ad0529565c25202190d4ae7f75d4ca08dc432cc760544ee7d0313b68e82ecd",
    ENTRY_POINT: "8db5ff695839d655407cc8490bb7a5d82337a86a6b39c3f0258aa6c3b582fc58",
}
"""The hashes of the code as it runs on Ethereum; Permit2's and the EntryPoint's hold values of their constructors."""

SLOAD, SSTORE, PUSH0, PUSH32 = 0x54, 0x55, 0x5F, 0x7F
METADATA_SIZE = b"\0\x33"
"""The last bytes of a code that ends with the compiler's metadata."""

ONE_BYTE_INIT_CODE = bytes.fromhex("600160005360016000f3")
"""Deploys the code 0x01."""


def read(name: str) -> Genesis:
    return parse_genesis((FOLDER / name).read_bytes())


def selector(signature: str) -> bytes:
    return keccak(signature.encode())[:4]


@pytest.fixture
def scene() -> Scene:
    """The well-known contracts of the development chain in a single shard."""
    genesis = read("devnet.json")
    prepared = Scene(everywhere=genesis.everywhere)
    for recipient, entry in genesis.well_known.items():
        prepared.contract(recipient, entry.code, shard_key=entry.shard_key)
    return prepared


def ask(scene: Scene, to: Recipient, signature: str, arguments: bytes = b"") -> Done:
    return scene.execute(to, data=selector(signature) + arguments)


def test_everybody_has_the_keys_of_the_development_chain() -> None:
    genesis = read("devnet.json")
    recipients = [recipient_of(key) for key in derive_keys(TEST_MNEMONIC, 10)]
    assert recipients[0].hex() == "f39fd6e51aad88f6f4ce6ab8827279cfffb92266"
    assert set(genesis.alloc.entries) == set(recipients)
    assert {entry.balance for entry in genesis.alloc.entries.values()} == {10_000 * ETHER}
    assert genesis.chain_id == CHAIN_ID


def test_the_two_chains_are_different_but_for_the_well_known_contracts() -> None:
    devnet, testnet = read("devnet.json"), read("testnet.json")
    assert devnet.well_known == testnet.well_known
    assert devnet.everywhere == testnet.everywhere
    assert devnet.chain_id != testnet.chain_id
    assert devnet.hash != testnet.hash
    assert not devnet.alloc.entries.keys() & testnet.alloc.entries.keys()


def test_the_well_known_contracts_are_the_published_ones() -> None:
    contracts = read("devnet.json").well_known
    hashes = {recipient: keccak(entry.code).hex() for recipient, entry in contracts.items()}
    creator = hashes.pop(SENDER_CREATOR)
    assert hashes == CODE_HASHES
    assert creator not in CODE_HASHES.values()


def test_exactly_the_contracts_that_never_use_storage_can_run_everywhere() -> None:
    genesis = read("devnet.json")
    using = {
        recipient
        for recipient, entry in genesis.well_known.items()
        if {SLOAD, SSTORE} & set(instructions(entry.code))
    }
    assert using == {PERMIT, ENTRY_POINT, REGISTRY}
    assert genesis.everywhere == genesis.well_known.keys() - using


def instructions(code: bytes) -> Iterator[int]:
    """The opcodes of a code, without the constants that they push. Solidity's metadata at the end is left out."""
    position, end = 0, len(code)
    if code[-2:] == METADATA_SIZE:
        end -= 2 + int.from_bytes(METADATA_SIZE, "big")
    while position < end:
        opcode = code[position]
        yield opcode
        position += 1 + (opcode - PUSH0 if PUSH0 < opcode <= PUSH32 else 0)


@pytest.mark.parametrize("factory", [DEPLOYMENT_PROXY, SAFE_FACTORY])
def test_a_factory_deploys_where_create2_says(scene: Scene, factory: Recipient) -> None:
    salt = b"\x07" * 32
    done = scene.execute(factory, data=salt + ONE_BYTE_INIT_CODE)
    created = Recipient(keccak(b"\xff" + factory + salt + keccak(ONE_BYTE_INIT_CODE))[12:])
    assert done.output == created
    assert scene.journal.code(created) == b"\x01"


def test_multicall_makes_several_calls_in_one(scene: Scene) -> None:
    calls = [
        (MULTICALL, False, selector("getChainId()")),
        (MULTICALL, False, selector("getEthBalance(address)") + encode(["address"], [SENDER])),
        (ENTRY_POINT, True, b"\xff\xff\xff\xff"),
    ]
    arguments = encode(["(address,bool,bytes)[]"], [calls])
    done = ask(scene, MULTICALL, "aggregate3((address,bool,bytes)[])", arguments)
    ((chain_id, balance, failed),) = decode(["(bool,bytes)[]"], done.output)
    assert chain_id == (True, CHAIN_ID.to_bytes(32, "big"))
    assert balance[0]
    assert 0 < int.from_bytes(balance[1], "big") < ETHER
    assert not failed[0]


def test_permit2_knows_this_chain(scene: Scene) -> None:
    domain = keccak(b"EIP712Domain(string name,uint256 chainId,address verifyingContract)")
    fields = [domain, keccak(b"Permit2"), CHAIN_ID, PERMIT]
    expected = keccak(encode(["bytes32", "bytes32", "uint256", "address"], fields))
    assert ask(scene, PERMIT, "DOMAIN_SEPARATOR()").output == expected


def test_the_entry_point_keeps_deposits_and_nonces(scene: Scene) -> None:
    owner = encode(["address"], [SENDER])
    deposited = scene.execute(ENTRY_POINT, data=selector("depositTo(address)") + owner, value=5)
    assert deposited.status == 1
    assert ask(scene, ENTRY_POINT, "balanceOf(address)", owner).output == (5).to_bytes(32, "big")
    nonce = encode(["address", "uint192"], [SENDER, 3])
    answer = ask(scene, ENTRY_POINT, "getNonce(address,uint192)", nonce).output
    assert int.from_bytes(answer, "big") == 3 << 64


def test_the_entry_point_finds_its_sender_creator(scene: Scene) -> None:
    factory = Recipient(b"\xfa" * 20)
    scene.contract(factory, bytes.fromhex("604260005260206000f3"))  # returns 0x42
    arguments = encode(["bytes"], [factory + b"call"])
    done = ask(scene, ENTRY_POINT, "getSenderAddress(bytes)", arguments)
    assert done.output == selector("SenderAddressResult(address)") + (0x42).to_bytes(32, "big")
