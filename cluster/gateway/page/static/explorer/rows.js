// The columns and cells that all lists of transactions and of token transfers share.

import { age } from "../age.js";
import { element } from "../dom.js";
import { ether } from "../words.js";
import { addressLink } from "./address.js";
import { methodTag } from "./method.js";
import { blockLink, link } from "./parts.js";

/** The columns for `table`. With an account, the list says of each row whether it goes in or out. */
export function columnsFor(account, others = {}) {
  return { hash: "Hash", method: "Method", place: "Block", age: "Age", from: "From", way: account ? "In/out" : "", to: "To", amount: "Value", ...others };
}

export function transactionCells(transaction, receipt, account) {
  const { hash, from, value, blockNumber, blockTimestamp } = transaction;
  const isDone = Number(receipt.status) === 1;
  const to = transaction.to ?? receipt.contractAddress;
  const isInternal = account && from !== account && to !== account;
  return {
    hash: link("tx", hash),
    method: methodTag(transaction),
    place: blockLink(blockNumber),
    age: age(blockTimestamp),
    ...endCells(from, to, account),
    ...(!transaction.to && !isDone && { to: element("span.quiet", {}, "no contract") }),
    amount: [isDone ? ether(value, 6) : element("span.bad", {}, "failed"), isInternal && element("small.internal", {}, "through a contract")],
  };
}

/** The cells `from`, `way` and `to`. */
export function endCells(from, to, account) {
  const end = (address) => address && element(address === account ? "div.own" : "div", {}, addressLink(address));
  return { from: end(from), way: account ? way(from === account, to === account) : element("span.quiet", { "aria-hidden": true }, "→"), to: end(to) };
}

function way(isSender, isReceiver) {
  if (isSender && isReceiver) return element("span.way", { title: "From this account to itself" }, "self");
  if (isSender) return element("span.way.out", { title: "From this account" }, "out");
  if (isReceiver) return element("span.way.in", { title: "To this account" }, "in");
  return element("span.way", { title: "It reaches this account through a contract. The value is that of the whole transaction" }, "via");
}
