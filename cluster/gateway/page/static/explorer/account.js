// Whatever is at an address: a user's account, a contract, or a token.

import { call } from "../node.js";
import { counted, ether, number } from "../words.js";
import { PAGE_SIZE, blockLink, bytes, code, facts, foreign, fullLink, later, link, oldestBlock, paragraph, pruned, section, shardName, table, transactionCells } from "./parts.js";
import { source } from "./source.js";
import { readToken, tokenSections, units } from "./token.js";

const DELEGATION = "0xef0100"; // EIP-7702

/** `key`: the last four bytes of a 24-byte address, if that was given. */
export async function accountView(address, key) {
  const methods = ["eth_getBalance", "eth_getTransactionCount", "eth_getCode", "qp_getAddress"];
  const [balance, nonce, bytecode, place] = await Promise.all(methods.map((method) => call(method, address)));
  const delegate = bytecode.startsWith(DELEGATION) && `0x${bytecode.slice(DELEGATION.length)}`;
  const isContract = bytecode !== "0x" && !delegate;
  const token = isContract && (await readToken(address));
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
      Created: isContract && later(creation(address)),
    }),
    token && tokenSections(token),
    isContract && section("Source", source(address, bytecode)),
    isContract && section(`Code, ${counted(bytecode.length / 2 - 1, "byte")}`, bytes(bytecode)),
    section("Transactions", keptTransactions(address)),
  ];
  return { title: (token && "Token") || (isContract && "Contract"), content };
}

async function creation(address) {
  const found = await call("ots_getContractCreator", address);
  return found ? ["by ", link("address", found.creator), " in ", link("tx", found.hash)] : "without a transaction";
}

async function keptTransactions(address) {
  const [found, oldest] = await Promise.all([transactions(address), oldestBlock()]);
  return [oldest > 0 && paragraph(pruned(oldest)), found];
}

/** The node's pages end with a block, so one may have thousands. They are shown a few at a time. */
function transactions(address) {
  const waiting = [];
  let [before, isLast] = [0, false];
  return table(["Block", "Hash", "From", "To", "Value"], async () => {
    if (waiting.length === 0) {
      const { txs, receipts, lastPage } = await call("ots_searchTransactionsBefore", address, before, PAGE_SIZE);
      txs.forEach((each, index) => waiting.push([each, receipts[index]]));
      [before, isLast] = [Number(txs.at(-1)?.blockNumber), lastPage || txs.length === 0];
    }
    const cells = ([each, receipt]) => [blockLink(each.blockNumber), ...transactionCells(each, receipt)];
    return { rows: waiting.splice(0, PAGE_SIZE).map(cells), hasMore: waiting.length > 0 || !isLast };
  });
}
