// The busiest contracts of the last minute, and whether more slaves would help.

import { element, fill, find, write } from "../dom.js";
import { addressLink } from "../explorer/address.js";
import { code } from "../explorer/parts.js";
import { call } from "../node.js";
import { counted, listed, number, sentence, shortened } from "../words.js";

const VARIABLES_END = 2n ** 64n; // a higher slot is a hash

let isReading = false;

/** Ask and show. If the node refuses, as it does for a user without the permission, the rest of the page goes on. */
export async function readLoad() {
  if (isReading) return;
  isReading = true;
  const load = await call("qp_getLoad").catch(() => null);
  isReading = false;
  find("#load").hidden = !load;
  if (load) showLoad(load);
}

function showLoad({ limit, advice, calls, payments, contracts }) {
  const counts = limit === "unknown" ? "" : `last minute: ${counted(calls, "call")} and ${counted(payments, "payment")}`;
  write(find("#load header span"), counts);
  write(find("#advice"), sentence(advice));
  // Only the figures change all the time. The addresses stay, so that their buttons keep the focus.
  const list = find("#load ol");
  const known = new Map([...list.children].map((item) => [item.dataset.address, item]));
  const items = contracts.map(({ address }) => known.get(address ?? "") ?? row(address));
  if (items.length !== known.size || items.some((item, index) => item !== list.children[index])) fill(list, items);
  contracts.forEach((contract, index) => showFigures(items[index], contract));
}

function row(address) {
  const title = element("h3", {}, address ? addressLink(address) : "other contracts");
  const slot = element("p.slot", {}, element("span", {}), element("span", {}));
  return element("li", { "data-address": address ?? "" }, title, element("b", {}), element("p.where", {}), slot);
}

function showFigures(item, { percent, calls, shards, slot }) {
  item.style.setProperty("--share", `${Number(percent)}%`);
  write(item.querySelector("b"), `${share(percent)} of the time`);
  const where = `${shards.length > 1 ? "shards" : "shard"} ${listed(shards.map(Number))}`;
  write(item.querySelector(".where"), `${counted(calls, "call")} in ${where}`);
  const [lead, name] = item.querySelector(".slot").children;
  write(lead, slot ? `${share(slot.percent)} in calls that wait for ` : "");
  if (name.dataset.name !== (slot?.name ?? "")) fill(name, slot && slotName(slot)).dataset.name = slot?.name ?? "";
}

function share(percent) {
  return `${Number(percent) || "<1"}\u00a0%`;
}

function slotName({ address, key, holder }) {
  if (!key) return ["the balance of ", addressLink(address)];
  if (holder) return ["the entry of ", addressLink(holder), " in ", addressLink(address)];
  return ["slot ", BigInt(key) < VARIABLES_END ? number(key) : code(shortened(key)), " of ", addressLink(address)];
}
