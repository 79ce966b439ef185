// What the explorer's views are made of.

import { element, fill } from "../dom.js";
import { call } from "../node.js";
import { number, sentence, shortened } from "../words.js";

export const PAGE_SIZE = 25;

const NAME_MAX = 60;

export const code = (text) => element("code", {}, text);

export const paragraph = (...children) => element("p.quiet", {}, children);

export const failure = (error) => element("p.bad", { role: "alert" }, sentence(error.message));

export const bytes = (text) => element("pre.bytes", { tabindex: 0 }, text);

/** On a narrow screen, a long number breaks after a separator, not within a group of digits. */
export const breakable = (digits) => digits.split(/(?<=[,.])/).map((group, index) => [index > 0 && element("wbr", {}), group]);

/** Text that a stranger chose. It can't turn its neighbours around, or paint over them. */
export const foreign = (text) => element("bdi", {}, text);

/** Marks the characters that control others, break the line or can't be seen. */
export const visible = (text) => text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, "\ufffd");

export const shortName = (name) => foreign(visible(name.slice(0, NAME_MAX)));

/** A link to a transaction or a block by its hash. address.js has those to addresses. */
export const link = (kind, id, text = shortened(id)) => element("a", { href: `#/${kind}/${id}` }, code(text));

export const fullLink = (kind, id) => link(kind, id, id);

export const blockLink = (height) => element("a", { href: `#/block/${Number(height)}` }, number(height));

export const shardName = (id) => element("span.shard.hued", { "--shard": Number(id) }, `shard ${Number(id)}`);

/** The first block that isn't pruned; 0 if all are kept, or the node can't say. */
export const oldestBlock = () => call("eth_capabilities").then(({ blocks }) => Number(blocks.oldestBlock), () => 0);

export const pruned = (oldest) => `Blocks before ${number(oldest)} are pruned, with their transactions.`;

/** The error for a hash that the node doesn't know, perhaps no longer. */
export async function unknownHash() {
  const oldest = await oldestBlock();
  return new Error(oldest ? `nothing that is kept has this hash. ${pruned(oldest)}` : "no transaction or block has this hash");
}

/** Names and their values. Those without a value are left out. */
export function facts(values) {
  const known = Object.entries(values).filter(([, value]) => value);
  return element("dl", {}, known.map(([name, value]) => [element("dt", {}, name), element("dd", {}, value)]));
}

/** Something that is still being loaded. If that fails, the rest of the view stays. */
export function later(content) {
  const place = element("div.unfinished", {}, paragraph("Loading…"));
  Promise.resolve(content).then(
    (loaded) => {
      place.classList.remove("unfinished");
      fill(place, loaded);
    },
    (error) => fill(place, failure(error)),
  );
  return place;
}

export const section = (title, content) => element("section", {}, element("h3", {}, title), later(content));

/**
 * A table that grows by pages. `columns` has a heading for each column's name, by which CSS places it. `next` returns
 * further `rows`, each with its cells by these names, and whether there are more.
 */
export function table(columns, next, empty) {
  const row = (tag, cells) => element("tr", {}, Object.keys(columns).map((name) => element(tag, { "data-column": name }, cells[name])));
  const body = element("tbody", {});
  const whole = element("div.table", {}, element("table", {}, element("thead", {}, row("th", columns)), body));
  return growing(whole, body, (cells) => row("td", cells), next, empty);
}

/** A list such as "ol.logs" that grows by pages. `next` returns further items as `rows`, and whether there are more. */
export function list(name, next) {
  const whole = element(name, {});
  return growing(whole, whole, (item) => item, next);
}

async function growing(whole, body, make, next, empty = "None.") {
  const more = form(null, "Show more", grow);
  async function grow() {
    const { rows, hasMore } = await next();
    body.append(...rows.map(make));
    if (!hasMore) more.remove();
    return hasMore && [];
  }
  const hasMore = await grow();
  return hasMore || body.hasChildNodes() ? [whole, hasMore && more] : paragraph(empty);
}

/** Pages of some items, for `table` or `list`. `show` makes a row. */
export function inPages(items, show) {
  let shown = 0;
  return async () => {
    const rows = await Promise.all(items.slice(shown, shown + PAGE_SIZE).map((item) => show(item)));
    shown += rows.length;
    return { rows, hasMore: shown < items.length };
  };
}

export function addressField() {
  const form = { pattern: "\\s*0x[0-9a-fA-F]{40}\\s*", title: "0x and 40 hex digits", required: "" };
  return element("input", { ...form, placeholder: "0x…", "aria-label": "Address", spellcheck: false });
}

/** A button, perhaps after fields. Below them is what `act` returns or throws. */
export function form(field, label, act) {
  const [button, output] = [element("button.primary", {}, label), element("output", {})];
  async function submit(event) {
    event.preventDefault();
    button.disabled = true;
    fill(output, await act().catch(failure));
    button.disabled = false;
  }
  return element("form", { submit }, field, button, output);
}
