// Whatever is at an address: a user's account, a contract, or a token.

import { element } from "../dom.js";
import { call } from "../node.js";
import { counted, ether, number } from "../words.js";
import { holdings } from "./holdings.js";
import { delegateOf, implementationOf, signatureFinder } from "./interfaces.js";
import { logItem, newestLogs } from "./logs.js";
import { PAGE_SIZE, blockLink, bytes, code, facts, foreign, fullLink, later, link, list, oldestBlock, paragraph, pruned, section, shardName, table, transactionCells } from "./parts.js";
import { reading } from "./reading.js";
import { source } from "./source.js";
import { TRANSFER, tokenReader, tokenSections, topicOf, transferTable, units } from "./token.js";

/** `key`: the last four bytes of a 24-byte address, if that was given. */
export async function accountView(address, key) {
  const methods = ["eth_getBalance", "eth_getTransactionCount", "eth_getCode", "qp_getAddress"];
  const [balance, nonce, bytecode, place] = await Promise.all(methods.map((method) => call(method, address)));
  const [tokenAt, signaturesOf] = [tokenReader(), signatureFinder()];
  const delegate = delegateOf(bytecode);
  const isContract = bytecode !== "0x" && !delegate;
  const [token, implementation] = isContract ? await Promise.all([tokenAt(address), implementationOf(address, bytecode)]) : [];
  const latest = historyPage(address, 0);
  const sides = [[TRANSFER, topicOf(address)], [TRANSFER, null, topicOf(address)]].map((topics) => ({ topics }));
  const events = () => list("ol.logs", newestLogs([{ address }], (log) => logItem(log, signaturesOf, { withPlace: true })));
  const content = [
    facts({
      Address: code(address),
      Name: token?.name && foreign(token.name),
      "Total supply": token && token.supply !== null && units(token.supply, token),
      Balance: ether(balance),
      [`Under key 0x${key}`]: key && later(call("qp_getBalance", address + key).then(ether)),
      Nonce: number(nonce),
      "Lives in": [shardName(place.shardId), ", under key ", code(`0x${place.address.slice(-8)}`)],
      "Delegates to": delegate && fullLink("address", delegate),
      "Proxy for": implementation && fullLink("address", implementation),
      Created: isContract && later(creation(address)),
    }),
    bytecode !== "0x" && section("Read", signaturesOf(address).then((signatures) => reading(address, signatures))),
    token && tokenSections(token),
    section("Tokens held", holdings(address, latest, tokenAt)),
    section("Transactions", history(address, latest)),
    section(token ? "Token transfers from and to it" : "Token transfers", transferTable(sides, tokenAt)),
    isContract && section("Events", events()),
    isContract && section("Source", source(address, bytecode)),
    isContract && section(`Code, ${counted(bytecode.length / 2 - 1, "byte")}`, bytes(bytecode)),
  ];
  return { title: (token && "Token") || (isContract && "Contract"), content };
}

async function creation(address) {
  const found = await call("ots_getContractCreator", address);
  return found ? ["by ", link("address", found.creator), " in ", link("tx", found.hash)] : "without a transaction";
}

const historyPage = (address, before) => call("ots_searchTransactionsBefore", address, before, PAGE_SIZE);

async function history(address, latest) {
  const [page, oldest] = await Promise.all([latest, oldestBlock()]);
  return [
    oldest > 0 && paragraph(pruned(oldest)),
    page.internalCalls === false && element("p.warn", {}, "The internal calls of some old blocks aren't indexed, or not yet. Transactions that reach this account only through a contract may be missing."),
    await transactions(address, page),
  ];
}

/** The node's pages end with a block, so one may have thousands. They are shown a few at a time. */
function transactions(address, firstPage) {
  const waiting = [];
  let [before, isLast] = [0, false];
  function cells([transaction, receipt]) {
    const isInternal = ![transaction.from, transaction.to, receipt.contractAddress].includes(address);
    const [hash, from, to, outcome] = transactionCells(transaction, receipt);
    return [blockLink(transaction.blockNumber), hash, from, to, [outcome, isInternal && element("small.internal", {}, "through a contract")]];
  }
  return table(["Block", "Hash", "From", "To", "Value"], async () => {
    if (waiting.length === 0) {
      const { txs, receipts, lastPage } = before ? await historyPage(address, before) : firstPage;
      txs.forEach((each, index) => waiting.push([each, receipts[index]]));
      [before, isLast] = [Number(txs.at(-1)?.blockNumber), lastPage || txs.length === 0];
    }
    return { rows: waiting.splice(0, PAGE_SIZE).map(cells), hasMore: waiting.length > 0 || !isLast };
  });
}
