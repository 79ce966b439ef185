// The tokens that an account holds. Its transfers tell which tokens to ask, and each token tells the balance.

import { element } from "../dom.js";
import { number } from "../words.js";
import { keptRange, search } from "./logs.js";
import { PAGE_SIZE, foreign, link, table } from "./parts.js";
import { TRANSFER, TRANSFER_CALL, balanceOf, topicOf, units } from "./token.js";

/** `latest`: the account's latest transactions. They name tokens that emit no events. */
export async function holdings(holder, latest, tokenAt) {
  const [[floor, head], { txs, receipts }] = await Promise.all([keptRange(), latest.catch(() => ({ txs: [], receipts: [] }))]);
  const called = txs.filter(({ input }) => input.startsWith(TRANSFER_CALL)).map(({ to }) => to);
  const found = new Set([...called, ...receipts.map(({ contractAddress }) => contractAddress)].filter(Boolean));
  const extent = element("p.quiet", {});
  let [first, asked] = [floor, 0];

  async function searchOn() {
    let answer = { last: head };
    let last;
    while (!answer.logs) answer = await search({ topics: [TRANSFER, null, topicOf(holder)] }, first, (last = answer.last));
    for (const { address } of answer.logs) found.add(address);
    first = last + 1;
    extent.textContent = last < head ? `It has received many transfers. Those up to block ${number(last)} have been searched.` : "";
  }

  async function cells(address) {
    const token = await tokenAt(address);
    const balance = token && (await balanceOf(token, holder).catch(() => 0n));
    return balance ? [link("token", address), foreign(token.name), units(balance, token)] : null;
  }

  const shown = await table(["Token", "Name", "Balance"], async () => {
    if (first <= head && found.size - asked < PAGE_SIZE) await searchOn();
    const some = [...found].slice(asked, asked + PAGE_SIZE);
    const rows = (await Promise.all(some.map(cells))).filter(Boolean);
    asked += some.length;
    return { rows, hasMore: asked < found.size || first <= head };
  });
  return [extent, shown];
}
