// Tokens (ERC-20, ERC-721 and ERC-1155). A contract may answer anything, so every answer is checked and cut to size.

import { batched } from "../node.js";
import { hex } from "../words.js";
import { readText, readWord, word } from "./abi.js";
import { codeOf } from "./interfaces.js";
import { remembered } from "./memory.js";
import { visible } from "./parts.js";

export const TRANSFER_CALL = "0xa9059cbb";
export const CALL_GAS = hex(1_000_000); // a name takes far less, and a hostile one should end soon

const [NAME, SYMBOL, DECIMALS, TOTAL_SUPPLY, BALANCE_OF] = ["0x06fdde03", "0x95d89b41", "0x313ce567", "0x18160ddd", "0x70a08231"];
const BALANCE_OF_ID = "0x00fdd58e";
const SUPPORTS_ERC_1155 = `0x01ffc9a7${"d9b67a26".padEnd(64, "0")}`; // ERC-165
const TEXT_START = 2 + 2 * 64; // after 0x, the offset and the length
const DECIMALS_MAX = 77n; // a word has no more digits
const PUSH4 = "63";

/** What a contract says about itself as a token; null if it isn't one. With `hasIds`, it keeps a balance for each id. */
export const tokenAt = remembered(async (address) => {
  const askAll = (...inputs) => Promise.all(inputs.map((data) => ask(address, data).catch(emptyIfAnswered)));
  const [balance, support] = (await askAll(BALANCE_OF + word(address), SUPPORTS_ERC_1155)).map((data) => readWord(data));
  const hasIds = balance === null && support === 1n;
  if (balance === null && !hasIds) return null;
  const answers = await askAll(NAME, SYMBOL, DECIMALS, TOTAL_SUPPLY);
  const [name, symbol] = [readString(answers[0], 80), readString(answers[1], 16)];
  const [decimals, supply] = answers.slice(2).map((data) => readWord(data));
  if (!(hasIds || name || symbol || supply || (await canTransfer(address)))) return null;
  return { address, name, symbol, supply, hasIds, decimals: decimals <= DECIMALS_MAX ? Number(decimals) : 0 };
});

/** An error of the node has a code. Without one, the connection was lost, which says nothing about a contract. */
function emptyIfAnswered(error) {
  if (error.code === undefined) throw error;
  return "0x";
}

/** With an `id`, as ERC-1155 asks. */
export async function balanceOf(address, holder, id) {
  return readWord(await ask(address, id === undefined ? BALANCE_OF + word(holder) : BALANCE_OF_ID + word(holder) + word(id))) ?? 0n;
}

/** A token needs no name and no supply. But a contract that answers every call with a word is none. */
async function canTransfer(address) {
  const bytecode = await codeOf(address);
  return [BALANCE_OF, TRANSFER_CALL].every((selector) => bytecode.includes(PUSH4 + selector.slice(2)));
}

/** The start of an ABI-encoded string, without invisible characters; null if it is none. */
function readString(data, bytesMax) {
  if (readWord(data) !== 32n) return null;
  const size = Number(readWord(data, 1));
  const text = readText(data.slice(TEXT_START, TEXT_START + 2 * Math.min(size, bytesMax)));
  return visible(text).trim() + (size > bytesMax ? "…" : "");
}

function ask(to, data) {
  return batched("eth_call", { to, data, gas: CALL_GAS });
}
