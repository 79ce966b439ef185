// Tokens (ERC-20 and ERC-721). A contract may answer anything, so every answer is checked and cut to size.

import { call } from "../node.js";
import { decimal, hex, number } from "../words.js";
import { PAGE_SIZE, addressField, blockLink, foreign, form, link, oldestBlock, paragraph, section, table } from "./parts.js";

const TRANSFER = "0xddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef";
const [NAME, SYMBOL, DECIMALS, TOTAL_SUPPLY, BALANCE_OF] = ["0x06fdde03", "0x95d89b41", "0x313ce567", "0x18160ddd", "0x70a08231"];
const WORD_DIGITS = 64;
const DECIMALS_MAX = 77n; // a word has no more digits
const CALL_GAS = hex(1_000_000); // a name takes far less, and a hostile one should end soon
const SEARCHED_BLOCKS = [10, 100, 1_000, 10_000];
const PRUNING_MARGIN = 8; // blocks that may be pruned during the search

/** What a contract says about itself as a token; null if it isn't one. */
export async function readToken(address) {
  const selectors = [NAME, SYMBOL, DECIMALS, TOTAL_SUPPLY, balanceCall(address)];
  const answers = await Promise.all(selectors.map((data) => ask(address, data).catch(() => "0x")));
  const [name, symbol] = [readString(answers[0], 80), readString(answers[1], 16)];
  const [decimals, supply, balance] = answers.slice(2).map((data) => readWord(data));
  if (balance === null || !(name || symbol || supply)) return null;
  return { address, name, symbol, supply, decimals: decimals <= DECIMALS_MAX ? Number(decimals) : 0 };
}

export const units = (amount, token) => [decimal(amount, token?.decimals ?? 0), " ", foreign(token?.symbol)];

export const isTransfer = ({ topics, data }) =>
  topics[0] === TRANSFER && (topics.length === 4 || (topics.length === 3 && readWord(data) !== null));

export const parties = ({ topics }) => topics.slice(1, 3).map((topic) => link("address", `0x${topic.slice(-40)}`));

export const amountOf = ({ topics, data }, token) => (topics[3] ? `no. ${BigInt(topics[3])}` : units(readWord(data), token));

export function tokenSections(token) {
  const field = addressField();
  const look = async () => units(readWord(await ask(token.address, balanceCall(field.value.trim()))) ?? 0, token);
  return [section("Balance of a holder", form(field, "Look up", look)), section("Latest transfers", latestTransfers(token))];
}

/** Bytes in hex as UTF-8. */
export function readText(digits) {
  return new TextDecoder().decode(Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16)));
}

/** The start of an ABI-encoded string, without invisible characters; null if it is none. */
export function readString(data, bytesMax) {
  if (readWord(data) !== 32n) return null;
  const size = Math.min(Number(readWord(data, 1)), bytesMax);
  return readText(data.slice(2 + 2 * WORD_DIGITS).slice(0, 2 * size)).replace(/\p{C}/gu, "\ufffd");
}

function readWord(data, index = 0) {
  const digits = data.slice(2 + index * WORD_DIGITS).slice(0, WORD_DIGITS);
  return digits.length === WORD_DIGITS ? BigInt(`0x${digits}`) : null;
}

function ask(to, data) {
  return call("eth_call", { to, data, gas: CALL_GAS });
}

function balanceCall(holder) {
  return BALANCE_OF + holder.slice(2).padStart(WORD_DIGITS, "0");
}

/** Looks further back until there are enough, because a busy token has too many for one wide search. */
async function latestTransfers(token) {
  const head = Number(await call("eth_blockNumber"));
  const oldest = await oldestBlock();
  const floor = oldest && Math.min(head, oldest + PRUNING_MARGIN);
  let [found, first] = [[], head];
  for (const count of SEARCHED_BLOCKS) {
    first = Math.max(floor, head - count + 1);
    found = await call("eth_getLogs", { address: token.address, topics: [TRANSFER], fromBlock: hex(first), toBlock: hex(head) });
    if (found.length >= PAGE_SIZE || first === floor) break;
  }
  const cells = (log) => [blockLink(log.blockNumber), link("tx", log.transactionHash), ...parties(log), amountOf(log, token)];
  const rows = found.filter(isTransfer).slice(-PAGE_SIZE).reverse().map(cells);
  if (rows.length === 0) return paragraph(`None since block ${number(first)}.`);
  return table(["Block", "Hash", "From", "To", "Amount"], () => ({ rows, hasMore: false }));
}
