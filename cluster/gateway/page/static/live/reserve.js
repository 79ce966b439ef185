// The minter's reserve: ether that is part of the supply, but hasn't been issued.

import { call } from "../node.js";

const MINTER = "0x0200000000000000000000000000000000000001";

/** The reserve in wei after a block, or null if the chain has no minter, or the node doesn't say. */
export async function reserveAt(number) {
  const block = `0x${number.toString(16)}`;
  try {
    const [code, balance] = await Promise.all([call("eth_getCode", MINTER, block), call("eth_getBalance", MINTER, block)]);
    return code === "0x" ? null : BigInt(balance);
  } catch {
    return null;
  }
}
