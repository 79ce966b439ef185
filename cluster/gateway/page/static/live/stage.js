// A column for each shard, and rows of blocks that drop in from the top.
//
// A chain can make 50 blocks a second, and no eye follows that. So a row gathers the blocks of half a second, and
// empty blocks share one row for as long as nothing else happens. The work for a row doesn't depend on the number of
// its transactions.

import { element, fill, find, mayMove, write } from "../dom.js";
import { counted, number, sum } from "../words.js";
import { addFlows, drawArcs, sendSparks } from "./sky.js";

const ROWS_MAX = 12; // the last two are on their way out
const ROW_MS = 500;
const NAMED_COLUMN_PX = 54;
const NUMBERED_COLUMN_PX = 28;
const FADING = 0.7; // what the arcs of a row weigh, compared with those of the next newer one

/** The newest first. */
let rows = [];
let shards = [];
let newFlows = new Map();
let hasNewWork = false;

const linkTo = (first, last) => (first === last ? `#/block/${first}` : `#/blocks/${first}/${last}`);

class Row {
  /** The transactions of each shard that took part. */
  work = new Map();
  flows = new Map();
  /** For each shard: the first and last block in which it took part. */
  #spans = new Map();
  #tiles = new Map();
  #label = element("a", {});
  #body = element("div", {});
  #drawn = null;

  constructor(block, isSplit) {
    this.first = block;
    this.isSplit = isSplit;
    const pointing = { pointerenter: () => drawArcs(this.flows), pointerleave: drawAllArcs };
    this.element = element("li", pointing, this.#label, this.#body);
  }

  get isEmpty() {
    return this.work.size === 0 && !this.isSplit;
  }

  takes(block) {
    if (this.isEmpty && block.shards.length === 0) return block.number === this.last.number + 1;
    return !this.isSplit && block.heardMs - this.first.heardMs < ROW_MS;
  }

  add(block) {
    this.last = block;
    for (const [shardId, count] of block.shards) {
      this.work.set(shardId, (this.work.get(shardId) ?? 0) + count);
      this.#spans.set(shardId, [this.#spans.get(shardId)?.[0] ?? block.number, block.number]);
    }
    addFlows(this.flows, block.flows);
  }

  draw(fullest) {
    if (this.#drawn === this.last) return;
    this.#drawn = this.last;
    const [first, last] = [this.first.number, this.last.number];
    const blocks = counted(last - first + 1, this.isEmpty ? "empty block" : "block");
    this.#label.href = linkTo(first, last);
    this.#label.ariaLabel = `${number(first)}: ${blocks}, ${counted(sum([...this.work.values()]), "transaction")}`;
    fill(this.#label, number(this.isEmpty ? last : first), last > first && !this.isEmpty && element("small", {}, ` +${last - first}`));
    if (this.isSplit) write(this.#body, `split into ${this.last.shardCount} shards`);
    else if (last === 0) write(this.#body, "genesis");
    else if (this.isEmpty) write(this.#body, blocks);
    else for (const [shardId, count] of this.work) this.#drawTile(shardId, count, fullest);
  }

  #drawTile(shardId, count, fullest) {
    if (this.#tiles.size === 0) fill(this.#body); // the row may have begun with an empty block
    if (!this.#tiles.has(shardId)) {
      this.#tiles.set(shardId, element("a.tile.hued", { "--shard": shardId, tabindex: -1, "aria-hidden": true }));
      this.#body.append(this.#tiles.get(shardId));
    }
    const tile = this.#tiles.get(shardId);
    tile.href = linkTo(...this.#spans.get(shardId));
    tile.title = `Shard ${shardId}: ${count ? counted(count, "transaction") : "no transaction of its own"}`;
    tile.style.setProperty("--load", (count / fullest).toFixed(2));
    write(tile, count ? number(count) : "");
  }
}

export function forget() {
  rows = [];
  hasNewWork = true;
}

export function add(block) {
  const isSplit = block.shardCount > rows[0]?.last.shardCount;
  if (isSplit || !rows[0]?.takes(block)) rows = [new Row(block, isSplit), ...rows.slice(0, ROWS_MAX - 1)];
  rows[0].add(block);
  if (performance.now() - block.heardMs < 4 * ROW_MS) addFlows(newFlows, block.flows);
  hasNewWork ||= block.shards.length > 0;
}

export function draw() {
  const fullest = Math.max(1, ...rows.flatMap((row) => [...row.work.values()]));
  for (const row of rows) row.draw(fullest);
  if (!rows[0]?.element.isConnected) dropRows();
  if (hasNewWork) {
    drawAllArcs();
    sendSparks(newFlows);
  }
  [newFlows, hasNewWork] = [new Map(), false];
  write(find("#calm"), rows.every((row) => row.isEmpty) ? "All is quiet.\nSend a transaction, and watch it land." : "");
}

/** Show the shards of `qp_getCluster` as columns. After a split, the old ones make room. */
export function showShards(views) {
  const now = views.map(({ slave, available }) => ({ slave, available }));
  if (JSON.stringify(now) === JSON.stringify(shards)) return;
  find("#stage").classList.toggle("splitting", shards.length > 0);
  find("#stage").style.setProperty("--columns", now.length);
  document.body.style.setProperty("--shard-count", now.length);
  shards = now;
  drawColumns();
  drawAllArcs();
}

function dropRows() {
  const list = find("#rows");
  for (const old of [...list.children]) if (!rows.some((row) => row.element === old)) old.remove();
  rows.forEach((row, place) => (row.element.style.transform = `translateY(${100 * place}%)`));
  const fresh = rows.map((row) => row.element).filter((node) => !node.isConnected);
  list.prepend(...fresh);
  for (const row of rows.slice(ROWS_MAX - 2)) row.element.inert = true;
  const above = { transform: `translateY(calc(${-fresh.length} * var(--row)))`, offset: 0 };
  if (mayMove() && fresh.length < rows.length) list.animate([above], { duration: 200, easing: "ease-out" });
}

function drawAllArcs() {
  const all = new Map();
  rows.filter((row) => !row.isEmpty).forEach((row, age) => addFlows(all, row.flows.values(), FADING ** age));
  drawArcs(all);
}

function drawColumns() {
  const widthPx = find("#columns").clientWidth / shards.length;
  const isNamed = widthPx >= NAMED_COLUMN_PX;
  const step = 2 ** Math.max(0, Math.ceil(Math.log2(NUMBERED_COLUMN_PX / widthPx)));
  const column = ({ slave, available }, shardId) =>
    element(
      `div.column.hued.${available ? "" : "down"}`,
      { "--shard": shardId, title: `Shard ${shardId} on ${slave}` },
      shardId % step === 0 && element("b", {}, isNamed && "Shard ", shardId),
      isNamed && element("small", {}, available ? slave : "waiting"),
    );
  find("#stage").classList.toggle("dense", step > 1);
  fill(find("#columns"), shards.map(column));
}

addEventListener("resize", drawColumns);
