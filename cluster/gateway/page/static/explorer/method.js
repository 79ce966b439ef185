// What a transaction does, in one word: its function's name, else its selector, or "Transfer" or "Create".

import { element, fill } from "../dom.js";
import { batched } from "../node.js";
import { SELECTOR_END, functionOf } from "./interfaces.js";
import { remembered } from "./memory.js";
import { code, shortName } from "./parts.js";

/** The selector stands until its name is found. Both are set as code, so that no function can pose as a plain payment. */
export function methodTag({ to, input }) {
  if (!to) return element("span.method", { title: "Creates a contract" }, "Create");
  if (input === "0x") return element("span.method", { title: "A payment without data" }, "Transfer");
  const selector = input.slice(0, SELECTOR_END);
  const tag = element("span.method", { title: selector }, code(selector));
  functionOf(to, selector).then((found) => {
    if (found) fill(tag, code(shortName(found.name))).title = `${selector}: ${found.text.slice(0, 200)}`;
  });
  return tag;
}

/** What `methodTag` and an age need of a transaction, where a list has only its hash. Null if the node doesn't say. */
export const outlineOf = remembered(async (hash) => {
  const found = await batched("eth_getTransactionByHash", hash).catch(() => null);
  return found && { to: found.to, input: found.input.slice(0, SELECTOR_END), blockTimestamp: found.blockTimestamp };
});

export async function methodTagOf(hash) {
  const outline = await outlineOf(hash);
  return outline && methodTag(outline);
}
