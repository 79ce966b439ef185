"""A new chain's first mint is foreseen by calls, although block 0 names no rules."""

from quarkparsec.chain.permissions.roles import MINTER, ROLE_CONTRACTS
from quarkparsec.codec.quantities import data
from tests.development.audited import audited_chain
from tests.releases.stored import MINT_FOR_PERMIT2, PERMIT2


def test_a_contract_that_refuses_ether_gets_a_mint_in_the_first_block():
    with audited_chain(2) as chain:
        admin, minter = chain.accounts[0].address, data(MINTER)
        slot, role = f"{int(admin, 16):#066x}", f"{2:#066x}"
        account = {"code": data(ROLE_CONTRACTS[MINTER]), "balance": "0x5", "state": {slot: role}}
        mint = {"from": admin, "to": minter, "data": MINT_FOR_PERMIT2}
        assert chain.request("eth_call", mint, "0x0", {minter: account}) == "0x"
        chain.request("hardhat_setCode", minter, account["code"])
        chain.request("hardhat_setBalance", minter, account["balance"])
        chain.request("hardhat_setStorageAt", minter, slot, role)
        gas = chain.request("eth_estimateGas", mint)
        chain.request("eth_sendTransaction", mint | {"gas": gas})
        assert chain.request("eth_getBalance", PERMIT2, "0x1") == "0x5"
