"""Fields of a call, as clients send them."""

TO = "0x" + "70" * 20
SLOT = "0x" + "01" * 32
AUTHORIZATION = {
    "chainId": "0x0",
    "address": TO,
    "nonce": "0x1",
    "yParity": "0x1",
    "r": "0x2",
    "s": "0x3",
}
