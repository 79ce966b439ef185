// Pays from the public test accounts, by signing in the browser.
//
// NEVER USE THIS WITH A SECRET KEY. ECDSA needs a secret number for each signature, or the signature gives the key
// away. These keys are printed in every tutorial, so the number is always 1, and no curve arithmetic is needed.

import { chain } from "./chain.js";
import { bytesOf } from "./explorer/abi.js";
import { keccak } from "./keccak.js";
import { call } from "./node.js";
import { hex } from "./words.js";

const CURVE_ORDER = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n;
const GENERATOR_X = 0x79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798n; // its y is even
const RECEIPT_TIMEOUT_MS = 10_000;

/** Send wei from a test account, and return the receipt. Without `gas`, the node estimates it. */
export async function pay({ address: from, key }, to, wei, gas) {
  const [nonce, price, limit] = await Promise.all([
    call("eth_getTransactionCount", from, "pending"),
    call("eth_gasPrice"),
    gas ?? call("eth_estimateGas", { from, to, value: hex(wei) }),
  ]);
  const numbers = [chain.settings.chainId, nonce, 0, 2n * BigInt(price), limit].map(scalar);
  const fields = [...numbers, to.slice(2), scalar(wei), "", []];
  const digest = keccak(bytesOf(`02${rlp(fields)}`));
  const s = (BigInt(digest) + GENERATOR_X * BigInt(key)) % CURVE_ORDER;
  const signature = s > CURVE_ORDER / 2n ? [1, GENERATOR_X, CURVE_ORDER - s] : [0, GENERATOR_X, s];
  return call("eth_sendRawTransactionSync", `0x02${rlp([...fields, ...signature.map(scalar)])}`, RECEIPT_TIMEOUT_MS);
}

/** The bytes of a number in hex, without leading zeros. */
function scalar(value) {
  const digits = BigInt(value) ? BigInt(value).toString(16) : "";
  return digits.length % 2 ? `0${digits}` : digits;
}

/** Encode bytes in hex, or a list. */
function rlp(item) {
  if (!Array.isArray(item) && item.length === 2 && item < "80") return item;
  const [base, payload] = Array.isArray(item) ? [0xc0, item.map(rlp).join("")] : [0x80, item];
  const size = payload.length / 2;
  return (size <= 55 ? scalar(base + size) : scalar(base + 55 + scalar(size).length / 2) + scalar(size)) + payload;
}
