// The tokens that an account holds. Events tell which tokens to ask, and each token tells the balance.

import { element } from "../dom.js";
import { hashOfText } from "../keccak.js";
import { number } from "../words.js";
import { topicOf } from "./abi.js";
import { addressLink } from "./address.js";
import { keptRange, search } from "./logs.js";
import { PAGE_SIZE, table } from "./parts.js";
import { TRANSFER_CALL, balanceOf, tokenAt } from "./token.js";
import { TRANSFER, TRANSFERS_BY_ID, transferOf, units } from "./transfers.js";

/** WETH9 emits these instead of a Transfer when it wraps and unwraps ether. */
const WRAPPINGS = ["Deposit(address,uint256)", "Withdrawal(address,uint256)"].map(hashOfText);

const CONTRACT_FAILURES = [3, -32000]; // a revert, and any other end of the EVM
const ASKED_MAX = 4 * PAGE_SIZE; // for one page. Many tokens that an account once got are gone

/** `latest`: the account's latest transactions. They name tokens that emit no events. */
export async function holdings(holder, latest) {
  const [[floor, head], { txs, receipts }] = await Promise.all([keptRange(), latest.catch(() => ({ txs: [], receipts: [] }))]);
  const who = topicOf(holder);
  const filters = [[TRANSFER, null, who], [WRAPPINGS, who], [TRANSFERS_BY_ID, null, null, who]];
  const searches = filters.map((topics) => ({ topics, first: floor }));
  const unfinished = () => searches.filter(({ first }) => first <= head);
  const candidates = new Candidates();
  const extent = element("p.quiet", {});
  for (const { to, input } of txs) if (to && input.startsWith(TRANSFER_CALL)) candidates.add(to);
  for (const { contractAddress } of receipts) if (contractAddress) candidates.add(contractAddress);

  async function searchOn(one) {
    let answer = { last: head };
    let last;
    while (!answer.logs) answer = await search({ topics: one.topics }, one.first, (last = answer.last));
    for (const log of answer.logs) candidates.addFrom(log);
    one.first = last + 1;
  }

  async function cells({ address, id }) {
    const [token, amount] = await Promise.all([tokenAt(address), balanceOf(address, holder, id).catch(zeroIfItFails)]);
    return amount && (token || id !== undefined) ? { token: addressLink(address, { kind: "token" }), balance: units({ amount, id }, token) } : null;
  }

  const shown = await table({ token: "Token", balance: "Balance" }, async () => {
    if (candidates.count < PAGE_SIZE) await Promise.all(unfinished().map(searchOn));
    const searched = Math.min(...searches.map(({ first }) => first - 1));
    extent.textContent = searched < head ? `It has received many transfers. Those up to block ${number(searched)} have been searched.` : "";
    const rows = [];
    for (let asked = 0; asked < ASKED_MAX && rows.length < PAGE_SIZE && candidates.count > 0; asked += PAGE_SIZE) {
      rows.push(...(await Promise.all(candidates.take(PAGE_SIZE).map(cells))).filter(Boolean));
    }
    return { rows, hasMore: candidates.count > 0 || searched < head };
  });
  return [extent, shown];
}

/** A contract that fails holds nothing. After any other error, the list would look complete although it isn't. */
function zeroIfItFails(error) {
  if (!CONTRACT_FAILURES.includes(error.code)) throw error;
  return 0n;
}

/** What is still to be asked for, each once. Those with ids come last, because one batch can have thousands. */
class Candidates {
  #seen = new Set();
  #plain = [];
  #withIds = [];

  get count() {
    return this.#plain.length + this.#withIds.length;
  }

  add(address, id) {
    const key = `${address} ${id}`;
    if (!this.#seen.has(key)) (id === undefined ? this.#plain : this.#withIds).push({ address, id });
    this.#seen.add(key);
  }

  addFrom(log) {
    if (!TRANSFERS_BY_ID.includes(log.topics[0])) this.add(log.address);
    else for (const { id } of transferOf(log)?.parts ?? []) this.add(log.address, id);
  }

  take(count) {
    const some = this.#plain.splice(0, count);
    return [...some, ...this.#withIds.splice(0, count - some.length)];
  }
}
