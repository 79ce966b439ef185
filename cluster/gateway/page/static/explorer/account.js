// Whatever is at an address: a user's account, a contract, or a token.

import { element } from "../dom.js";
import { batched, call } from "../node.js";
import { counted, ether, number } from "../words.js";
import { encode, typeOf } from "./abi.js";
import { addressLink, addressText, nameTag, wholeAddressLink } from "./address.js";
import { holdings } from "./holdings.js";
import { codeOf, delegateOf, implementationOf, signaturesOf } from "./interfaces.js";
import { logItem, newestLogs } from "./logs.js";
import { nameOf } from "./names.js";
import { PAGE_SIZE, addressField, breakable, bytes, code, facts, form, later, link, list, oldestBlock, paragraph, pruned, section, shardName, table } from "./parts.js";
import { reading } from "./reading.js";
import { columnsFor, transactionCells } from "./rows.js";
import { source } from "./source.js";
import { balanceOf, tokenAt } from "./token.js";
import { transfersOfAccount, transfersOfToken, units } from "./transfers.js";

/** `key`: the last four bytes of a 24-byte address, if that was given. */
export async function accountView(address, key) {
  const methods = ["eth_getBalance", "eth_getTransactionCount", "qp_getAddress"];
  const [bytecode, name, balance, nonce, place] = await Promise.all([codeOf(address), nameOf(address), ...methods.map((method) => batched(method, address))]);
  const delegate = delegateOf(bytecode);
  const isContract = bytecode !== "0x" && !delegate;
  const [token, implementation] = isContract ? await Promise.all([tokenAt(address), implementationOf(address)]) : [];
  const latest = historyPage(address, 0);
  const events = () => list("ol.logs", newestLogs([{ address }], (log) => logItem(log, { withPlace: true })));
  const content = [
    facts({
      Address: addressText(address),
      Name: name && nameTag(name),
      "Total supply": token && token.supply !== null && units({ amount: token.supply }, token),
      Balance: breakable(ether(balance)),
      [`Under key 0x${key}`]: key && later(call("qp_getBalance", address + key).then(ether)),
      Nonce: number(nonce),
      "Lives in": [shardName(place.shardId), ", under key ", code(`0x${place.address.slice(-8)}`)],
      "With its key": addressText(place.address),
      "Delegates to": delegate && wholeAddressLink(delegate),
      "Proxy for": implementation && wholeAddressLink(implementation),
      Created: isContract && later(creation(address)),
    }),
    bytecode !== "0x" && section("Read", signaturesOf(address).then((signatures) => reading(address, signatures))),
    token && section("Balance of a holder", balanceForm(token)),
    token && section("Transfers", transfersOfToken(address)),
    section("Tokens held", holdings(address, latest)),
    section("Transactions", history(address, latest)),
    section(token ? "Token transfers from and to it" : "Token transfers", transfersOfAccount(address)),
    isContract && section("Events", events()),
    isContract && section("Source", source(address, bytecode)),
    isContract && section(`Code, ${counted(bytecode.length / 2 - 1, "byte")}`, bytes(bytecode)),
  ];
  return { title: (token && "Token") || (isContract && "Contract"), content };
}

function balanceForm(token) {
  const holder = addressField();
  const idField = token.hasIds && element("input", { required: "", placeholder: "id", "aria-label": "Id", spellcheck: false });
  return form([holder, idField], "Look up", async () => {
    const id = idField ? BigInt(`0x${encode([typeOf({ type: "uint256" })], [idField.value])}`) : undefined;
    return units({ amount: await balanceOf(token.address, holder.value.trim(), id), id }, token);
  });
}

async function creation(address) {
  const found = await call("ots_getContractCreator", address);
  return found ? ["by ", addressLink(found.creator), " in ", link("tx", found.hash)] : "without a transaction";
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
  const cells = ([transaction, receipt]) => transactionCells(transaction, receipt, address);
  return table(columnsFor(address), async () => {
    if (waiting.length === 0) {
      const { txs, receipts, lastPage } = before ? await historyPage(address, before) : firstPage;
      txs.forEach((transaction, index) => waiting.push([transaction, receipts[index]]));
      [before, isLast] = [Number(txs.at(-1)?.blockNumber), lastPage || txs.length === 0];
    }
    return { rows: waiting.splice(0, PAGE_SIZE).map(cells), hasMore: waiting.length > 0 || !isLast };
  });
}
