// The transfers of tokens (ERC-20, ERC-721 and ERC-1155), read from their events. Any contract can emit any event.

import { age } from "../age.js";
import { element } from "../dom.js";
import { hashOfText } from "../keccak.js";
import { decimal, number } from "../words.js";
import { readWord, topicOf, wordCount } from "./abi.js";
import { addressLink } from "./address.js";
import { newestLogs } from "./logs.js";
import { methodTagOf } from "./method.js";
import { blockLink, breakable, foreign, inPages, link, table } from "./parts.js";
import { columnsFor, endCells } from "./rows.js";
import { tokenAt } from "./token.js";

export const TRANSFER = hashOfText("Transfer(address,address,uint256)");

/** The events of ERC-1155. Their first topic after the signature is the operator, so sender and receiver come one later. */
export const TRANSFERS_BY_ID = [
  hashOfText("TransferSingle(address,address,address,uint256,uint256)"),
  hashOfText("TransferBatch(address,address,address,uint256[],uint256[])"),
];

const IDS_SHOWN = 4; // of one batch. Its log has the others
const ID_DIGITS_MAX = 10; // many ids are hashes

/** { from, to, parts }, or null if the log is no transfer. A part has an `amount`, an `id`, or for ERC-1155 both. */
export function transferOf({ topics, data }) {
  const [event, ...others] = topics;
  const between = (first, parts) => {
    const [from, to] = others.slice(first, first + 2).map((topic) => `0x${topic.slice(-40)}`);
    return parts?.length ? { from, to, parts } : null;
  };
  if (event === TRANSFER && others.length === 3) return between(0, [{ id: BigInt(others[2]) }]);
  if (event === TRANSFER && others.length === 2) return between(0, wordCount(data) >= 1 ? [{ amount: readWord(data) }] : null);
  if (others.length !== 3 || !TRANSFERS_BY_ID.includes(event)) return null;
  if (event === TRANSFERS_BY_ID[0]) return between(1, wordCount(data) >= 2 ? [{ id: readWord(data), amount: readWord(data, 1) }] : null);
  const [ids, amounts] = [readList(data, 0), readList(data, 1)];
  return between(1, ids?.length === amounts?.length ? ids?.map((id, index) => ({ id, amount: amounts[index] })) : null);
}

/** A part of a transfer, or a balance. `decimals` don't hold for what has an id. */
export function units({ amount, id }, token) {
  const symbol = token?.symbol && [" ", foreign(token.symbol)];
  if (id === undefined) return [breakable(decimal(amount, token?.decimals ?? 0)), symbol];
  const digits = String(id);
  const shown = digits.length > ID_DIGITS_MAX ? `${digits.slice(0, 4)}…${digits.slice(-4)}` : digits;
  return [amount !== undefined && `${number(amount)} × `, element("span.id", { title: digits }, `no. ${shown}`), symbol];
}

/** The transfers among a transaction's logs, as a table; null if there are none. */
export function transfersIn(logs) {
  const found = logs.filter(transferOf);
  return found.length > 0 ? table({ from: "From", way: "", to: "To", amount: "Amount" }, inPages(found, transferCells)) : null;
}

/** A table of the transfers from and to an account, the newest first. */
export function transfersOfAccount(account) {
  const who = topicOf(account);
  const sides = [[TRANSFER, who], [[TRANSFER, ...TRANSFERS_BY_ID], null, who], [TRANSFERS_BY_ID, null, null, who]];
  return history(sides.map((topics) => ({ topics })), account);
}

/** A table of the transfers of a token, the newest first. */
export function transfersOfToken(address) {
  return history([{ address, topics: [[TRANSFER, ...TRANSFERS_BY_ID]] }], null, "It has emitted no event of a transfer.");
}

function history(filters, account, empty) {
  async function cells(log) {
    const [method, own] = await Promise.all([methodTagOf(log.transactionHash), transferCells(log, account)]);
    return { hash: link("tx", log.transactionHash), method, place: blockLink(log.blockNumber), age: age(log.blockTimestamp), ...own };
  }
  return table(columnsFor(account, { amount: "Amount" }), newestLogs(filters, cells, transferOf), empty);
}

/** Anybody can choose any symbol, so the token's address stands below it. */
async function transferCells(log, account) {
  const [{ from, to, parts }, token] = [transferOf(log), await tokenAt(log.address)];
  const amount = [
    parts.slice(0, IDS_SHOWN).map((part) => element("div", {}, units(part, token))),
    parts.length > IDS_SHOWN && element("div.quiet", {}, `and ${number(parts.length - IDS_SHOWN)} more`),
    addressLink(log.address, { kind: "token", isNamed: !token?.symbol }),
  ];
  return { ...endCells(from, to, account), amount };
}

/** All numbers of the list whose offset is the word at `index`; null if the data has no such list. */
function readList(data, index) {
  const start = Number(readWord(data, index) ?? NaN) / 32;
  const length = Number.isInteger(start) ? Number(readWord(data, start) ?? NaN) : NaN;
  return start + length < wordCount(data) ? Array.from({ length }, (_, place) => readWord(data, start + 1 + place)) : null;
}
