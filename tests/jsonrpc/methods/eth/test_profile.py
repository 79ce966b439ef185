"""eth_config and eth_capabilities."""

import zlib

from quarkparsec.chain.rules import RuleChange


def test_the_only_fork_has_always_been_there(stub_door, stub) -> None:
    config = stub_door.request("eth_config")
    assert (config["next"], config["last"]) == (None, None)
    current = config["current"]
    assert current["forkId"] == f"0x{zlib.crc32(stub.roots[0].hash):08x}"
    assert current["chainId"] == stub_door.request("eth_chainId")
    precompiles = current["precompiles"]
    assert len(precompiles) == 17
    assert precompiles["ECREC"] == "0x" + "00" * 19 + "01"
    assert precompiles["BLS12_MAP_FP2_TO_G2"] == "0x" + "00" * 19 + "11"
    stub.first_rules = stub.first_rules._replace(fork="cancun")
    assert len(stub_door.request("eth_config")["current"]["precompiles"]) == 10
    stub.first_rules = stub.first_rules._replace(fork="osaka")
    added = {"P256VERIFY": "0x" + "00" * 18 + "0100"}
    assert stub_door.request("eth_config")["current"]["precompiles"] == precompiles | added


def test_forks_move_from_the_schedule_into_the_history(stub_door, stub) -> None:
    stub.first_rules = stub.first_rules._replace(fork="cancun")
    stub.seal_true(
        RuleChange(4, gas_limit=2**25),
        RuleChange(5, "prague"),
        RuleChange(6, coinbase=b"\x07" * 20),
        RuleChange(7, "osaka"),
        RuleChange(8, gas_limit=2**26),
    )
    first = stub_door.request("eth_config")
    cancun, prague, osaka = first["current"], first["next"], first["last"]
    checksum = zlib.crc32(stub.roots[0].hash)
    assert cancun["forkId"] == f"0x{checksum:08x}"
    for fork, number in ((prague, 5), (osaka, 7)):
        checksum = zlib.crc32(number.to_bytes(8, "big"), checksum)
        assert (fork["forkId"], fork["activationTime"]) == (f"0x{checksum:08x}", 2**53 - 1)
    assert [len(fork["precompiles"]) for fork in (cancun, prague, osaka)] == [10, 17, 18]
    history = {"HISTORY_STORAGE_ADDRESS": "0x0000f90827f1c53a10cb7a02335b175320002935"}
    assert (cancun["systemContracts"], prague["systemContracts"]) == ({}, history)
    seen = []
    for _ in range(4, 9):
        stub.seal_true()
        seen.append(stub_door.request("eth_config"))
    active = [
        fork | {"activationTime": stub.roots[number].header.timestamp}
        for fork, number in ((prague, 5), (osaka, 7))
    ]
    in_prague = {"current": active[0], "next": osaka, "last": osaka}
    in_osaka = {"current": active[1], "next": None, "last": None}
    assert seen == [first, in_prague, in_prague, in_osaka, in_osaka]


def test_old_states_may_be_gone_but_blocks_stay(stub_door, stub) -> None:
    found = stub_door.request("eth_capabilities")
    everything = {"disabled": False, "oldestBlock": "0x0"}
    assert found["head"]["hash"] == "0x" + stub.head().hash.hex()
    assert found["state"] == found["tx"] == found["logs"] == found["blocks"] == everything
    stub.oldest_state = 1
    window = {"type": "window", "retentionBlocks": "0x2"}
    state = {"disabled": False, "oldestBlock": "0x1", "deleteStrategy": window}
    assert stub_door.request("eth_capabilities")["state"] == state
