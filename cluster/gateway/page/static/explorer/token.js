// Tokens (ERC-20 and ERC-721). A contract may answer anything, so every answer is checked and cut to size.

import { element } from "../dom.js";
import { call } from "../node.js";
import { decimal, hex, shortened } from "../words.js";
import { readText } from "./abi.js";
import { newestLogs } from "./logs.js";
import { addressField, blockLink, code, foreign, form, link, section, table, visible } from "./parts.js";

export const TRANSFER = "0xddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef";
export const TRANSFER_CALL = "0xa9059cbb";
export const CALL_GAS = hex(1_000_000); // a name takes far less, and a hostile one should end soon

const [NAME, SYMBOL, DECIMALS, TOTAL_SUPPLY, BALANCE_OF] = ["0x06fdde03", "0x95d89b41", "0x313ce567", "0x18160ddd", "0x70a08231"];
const WORD_DIGITS = 64;
const DECIMALS_MAX = 77n; // a word has no more digits
const PUSH4 = "63";

/** What a contract says about itself as a token; null if it isn't one. */
export async function readToken(address) {
  const selectors = [NAME, SYMBOL, DECIMALS, TOTAL_SUPPLY, balanceCall(address)];
  const answers = await Promise.all(selectors.map((data) => ask(address, data).catch(() => "0x")));
  const [name, symbol] = [readString(answers[0], 80), readString(answers[1], 16)];
  const [decimals, supply, balance] = answers.slice(2).map((data) => readWord(data));
  if (balance === null || !(name || symbol || supply || (await canTransfer(address)))) return null;
  return { address, name, symbol, supply, decimals: decimals <= DECIMALS_MAX ? Number(decimals) : 0 };
}

/** `readToken` that remembers its answers. Each view has its own. */
export function tokenReader() {
  const known = new Map();
  return (address) => known.get(address) ?? known.set(address, readToken(address)).get(address);
}

export const balanceOf = async (token, holder) => readWord(await ask(token.address, balanceCall(holder))) ?? 0n;

export const units = (amount, token) => [decimal(amount, token?.decimals ?? 0), " ", foreign(token?.symbol)];

export const topicOf = (address) => `0x${address.slice(2).padStart(WORD_DIGITS, "0")}`;

export const isTransfer = ({ topics, data }) =>
  topics[0] === TRANSFER && (topics.length === 4 || (topics.length === 3 && readWord(data) !== null));

/** The sender, the receiver and the amount of a transfer. Anybody can choose any symbol, so it links to its token. */
export function transferCells({ address, topics, data }, token) {
  const amount = topics[3] ? `no. ${BigInt(topics[3])}` : decimal(readWord(data), token?.decimals ?? 0);
  const unit = element("a", { href: `#/token/${address}`, title: address }, token?.symbol?.trim() ? foreign(token.symbol) : code(shortened(address)));
  return [...topics.slice(1, 3).map((topic) => link("address", `0x${topic.slice(-40)}`)), [amount, " ", unit]];
}

/** A table of the transfers that match any of some filters, the newest first. */
export function transferTable(filters, tokenAt, empty) {
  const cells = async (log) => [blockLink(log.blockNumber), link("tx", log.transactionHash), ...transferCells(log, await tokenAt(log.address))];
  return table(["Block", "Hash", "From", "To", "Amount"], newestLogs(filters, cells, isTransfer), empty);
}

export function tokenSections(token) {
  const field = addressField();
  const look = async () => units(await balanceOf(token, field.value.trim()), token);
  const transfers = transferTable([{ address: token.address, topics: [TRANSFER] }], () => token, "It has emitted no Transfer event.");
  return [section("Balance of a holder", form(field, "Look up", look)), section("Transfers", transfers)];
}

/** A token needs no name and no supply. But a contract that answers every call with a word is none. */
async function canTransfer(address) {
  const bytecode = await call("eth_getCode", address);
  return [BALANCE_OF, TRANSFER_CALL].every((selector) => bytecode.includes(PUSH4 + selector.slice(2)));
}

/** The start of an ABI-encoded string, without invisible characters; null if it is none. */
function readString(data, bytesMax) {
  if (readWord(data) !== 32n) return null;
  const size = Math.min(Number(readWord(data, 1)), bytesMax);
  return visible(readText(data.slice(2 + 2 * WORD_DIGITS).slice(0, 2 * size)));
}

function readWord(data, index = 0) {
  const digits = data.slice(2 + index * WORD_DIGITS).slice(0, WORD_DIGITS);
  return digits.length === WORD_DIGITS ? BigInt(`0x${digits}`) : null;
}

function ask(to, data) {
  return call("eth_call", { to, data, gas: CALL_GAS });
}

function balanceCall(holder) {
  return BALANCE_OF + topicOf(holder).slice(2);
}
