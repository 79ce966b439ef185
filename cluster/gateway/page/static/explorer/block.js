// A block with its transactions, and a list of the blocks that share a row of the live page.

import { age } from "../age.js";
import { element } from "../dom.js";
import { batched, call } from "../node.js";
import { counted, gwei, hex, moment, number } from "../words.js";
import { PAGE_SIZE, blockLink, code, facts, fullLink, inPages, section, shardName, table, unknownHash } from "./parts.js";
import { columnsFor, transactionCells } from "./rows.js";

export async function blockView(name) {
  const method = name.startsWith("0x") ? "eth_getBlockByHash" : "eth_getBlockByNumber";
  const block = await call(method, /^\d+$/.test(name) ? hex(name) : name, false);
  if (!block && name.startsWith("0x")) throw await unknownHash();
  if (!block) throw new Error(`there is no block ${name} yet`);
  const height = Number(block.number);
  const neighbour = (step, label) => element("a.button", { href: `#/block/${height + step}` }, label);
  const content = [
    facts({
      Hash: code(block.hash),
      Parent: height > 0 && fullLink("block", block.parentHash),
      Time: [age(block.timestamp), `, ${moment(block.timestamp)}`],
      "Gas used": `${number(block.gasUsed)} of ${number(block.gasLimit)}`,
      "Base fee": gwei(block.baseFeePerGas),
      "State root": code(block.stateRoot),
    }),
    element("nav", {}, height > 0 && neighbour(-1, "Previous"), neighbour(1, "Next")),
    section(counted(block.transactions.length, "transaction"), transactions(block.transactions)),
  ];
  return { title: `Block ${number(height)}`, content };
}

export async function blocksView(first, last) {
  let next = Number(last);
  async function cells(height) {
    const count = await batched("eth_getBlockTransactionCountByNumber", hex(height));
    return { block: blockLink(height), count: count ? number(count) : "no such block" };
  }
  const content = await table({ block: "Block", count: "Transactions" }, async () => {
    const length = Math.min(PAGE_SIZE, next - first + 1);
    const rows = await Promise.all(Array.from({ length }, (_, index) => cells(next - index)));
    next -= rows.length;
    return { rows, hasMore: next >= first };
  });
  return { title: `Blocks ${number(first)} to ${number(last)}`, content };
}

/** A page is one batch of lookups. ots_getBlockTransactions would read the whole block for each page, and names no shards. */
function transactions(hashes) {
  async function cells(hash) {
    const methods = ["eth_getTransactionByHash", "eth_getTransactionReceipt", "qp_getTransactionStatus"];
    const [transaction, receipt, status] = await Promise.all(methods.map((method) => batched(method, hash)));
    if (!receipt) throw new Error("this block is no longer on the chain");
    return { ...transactionCells(transaction, receipt), place: shardName(status.shardId) };
  }
  return table(columnsFor(null, { place: "Shard" }), inPages(hashes, cells));
}
