"""Ethereum's system contracts: those that other nodes call in every block. The EIPs fix their addresses and code.

This node makes no such calls, and derives the history contract. So an import names the ones that it finds, and an
export for other nodes adds the ones that the chain lacks.
"""

from typing import Final, NamedTuple

from quarkparsec.chain.fork import Fork
from quarkparsec.state.history_contract import HISTORY_ADDRESS, HISTORY_CODE
from quarkparsec.types import Recipient


class SystemContract(NamedTuple):
    """One of Ethereum's system contracts."""

    eip: str
    since: Fork
    address: Recipient
    code: bytes


BEACON_ROOTS: Final = SystemContract(
    "EIP-4788",
    "cancun",
    Recipient(bytes.fromhex("000f3df6d732807ef1319fb7b8bb8522d0beac02")),
    bytes.fromhex(
        "3373fffffffffffffffffffffffffffffffffffffffe14604d57602036146024575f5ffd5b5f35801560495762001fff"
        "810690815414603c575f5ffd5b62001fff01545f5260205ff35b5f5ffd5b62001fff42064281555f359062001fff0155"
        "00"
    ),
)
HISTORY: Final = SystemContract("EIP-2935", "prague", HISTORY_ADDRESS, HISTORY_CODE)
WITHDRAWAL_REQUESTS: Final = SystemContract(
    "EIP-7002",
    "prague",
    Recipient(bytes.fromhex("00000961ef480eb55e80d19ad83579a64c007002")),
    bytes.fromhex(
        "3373fffffffffffffffffffffffffffffffffffffffe1460cb5760115f54807fffffffffffffffffffffffffffffffff"
        "ffffffffffffffffffffffffffffffff146101f457600182026001905f5b5f8211156068578101908302848302900491"
        "6001019190604d565b909390049250505036603814608857366101f457346101f4575f5260205ff35b34106101f45760"
        "0154600101600155600354806003026004013381556001015f35815560010160203590553360601b5f5260385f601437"
        "604c5fa0600101600355005b6003546002548082038060101160df575060105b5f5b8181146101835782810160030260"
        "040181604c02815460601b8152601401816001015481526020019060020154807fffffffffffffffffffffffffffffff"
        "ff00000000000000000000000000000000168252906010019060401c908160381c81600701538160301c816006015381"
        "60281c81600501538160201c81600401538160181c81600301538160101c81600201538160081c816001015353600101"
        "60e1565b910180921461019557906002556101a0565b90505f6002555f6003555b5f54807fffffffffffffffffffffff"
        "ffffffffffffffffffffffffffffffffffffffffff14156101cd57505f5b6001546002828201116101e25750505f6101"
        "e8565b01600290035b5f555f600155604c025ff35b5f5ffd"
    ),
)
CONSOLIDATION_REQUESTS: Final = SystemContract(
    "EIP-7251",
    "prague",
    Recipient(bytes.fromhex("0000bbddc7ce488642fb579f8b00f3a590007251")),
    bytes.fromhex(
        "3373fffffffffffffffffffffffffffffffffffffffe1460d35760115f54807fffffffffffffffffffffffffffffffff"
        "ffffffffffffffffffffffffffffffff1461019a57600182026001905f5b5f8211156068578101908302848302900491"
        "6001019190604d565b9093900492505050366060146088573661019a573461019a575f5260205ff35b341061019a5760"
        "0154600101600155600354806004026004013381556001015f358155600101602035815560010160403590553360601b"
        "5f5260605f60143760745fa0600101600355005b6003546002548082038060021160e7575060025b5f5b818114610129"
        "5782810160040260040181607402815460601b8152601401816001015481526020018160020154815260200190600301"
        "54905260010160e9565b910180921461013b5790600255610146565b90505f6002555f6003555b5f54807fffffffffff"
        "ffffffffffffffffffffffffffffffffffffffffffffffffffffff141561017357505f5b600154600182820111610188"
        "5750505f61018e565b01600190035b5f555f6001556074025ff35b5f5ffd"
    ),
)
SYSTEM_CONTRACTS: Final = (BEACON_ROOTS, HISTORY, WITHDRAWAL_REQUESTS, CONSOLIDATION_REQUESTS)

DEPOSIT_ADDRESS: Final = Recipient(bytes.fromhex("00000000219ab540356cbb839cbe05303d7705fa"))
"""Mainnet's deposit contract (EIP-6110). Nodes only look for its logs, so it needs no code."""
