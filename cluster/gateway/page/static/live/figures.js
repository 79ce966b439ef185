// The latest block, the supply, and the last minute's throughput and time to receipt as lines.
//
// The lines move once a second. After a minute without transactions they are flat, and their timer stops.

import { chain } from "../chain.js";
import { element, find, write } from "../dom.js";
import { counted, duration, ether, number, sum } from "../words.js";
import { reserveAt } from "./reserve.js";

const WINDOW_S = 60;
const LATE_MS = 400; // a second is drawn once its last blocks have been reported

/** By the second of the page's clock: the transactions, and the sampled times to receipt. */
const seconds = new Map();
const drawThroughput = chart("#throughput", 190);
const drawReceipt = chart("#receipt", 295);
let timer = null;
let isOutdated = false;

export function forget() {
  seconds.clear();
  isOutdated = true;
}

export function add({ shards, samples, heardMs }) {
  const count = sum(shards.map(([, transactions]) => transactions));
  if (!count) return;
  const key = Math.floor(heardMs / 1000);
  const second = seconds.get(key) ?? { count: 0, timesMs: [] };
  second.count += count;
  second.timesMs.push(...samples.map((sample) => sample.receiptMs).filter((ms) => ms !== null));
  seconds.set(key, second);
  timer ??= setInterval(drawLines, 1000);
}

export function draw() {
  if (isOutdated) drawLines();
  isOutdated = false;
  show("#head", number(chain.head), `final on ${counted(chain.shardCount, "shard")}`);
}

/** The last report, which may still wait for the reserve at its block. */
let latestSupply = null;

/** The money that a census has found beyond the supply, in wei. */
export const surplus = ({ balances, feesPending, supply }) => BigInt(balances) + BigInt(feesPending) - BigInt(supply);

export async function showSupply(report) {
  const { census, obstacle } = (latestSupply = report);
  const reserve = census ? await reserveAt(census.number) : null;
  if (report !== latestSupply) return;
  chain.supply = { ...report, reserve };
  dispatchEvent(new Event("supply"));
  const at = census && `at block ${number(census.number)}`;
  if (census && surplus(census)) show("#supply", "wrong", `by ${number(surplus(census))} wei ${at}`, "bad");
  else if (obstacle) show("#supply", "waiting", census ? `was exact ${at}` : "for all shards to answer", "warn");
  else if (reserve !== null) show("#supply", "exact", `${ether(BigInt(census.supply) - reserve, 4)} circulate ${at}`, "good");
  else if (census) show("#supply", "exact", `to the wei ${at}`, "good");
  else show("#supply", "counting", "every account's balance");
}

function drawLines() {
  const first = Math.floor((performance.now() - LATE_MS) / 1000) - WINDOW_S;
  for (const key of seconds.keys()) if (key < first) seconds.delete(key);
  const minute = Array.from({ length: WINDOW_S }, (_, index) => seconds.get(first + index));
  const counts = minute.map((second) => second?.count ?? 0);
  const medians = minute.map((second) => median(second?.timesMs ?? []));
  const known = medians.filter((ms) => ms !== undefined);
  show("#throughput", `${number(counts.at(-1))} tx/s`, `last minute's peak ${number(Math.max(...counts))}`);
  if (known.length) show("#receipt", duration(known.at(-1)), `worst median ${duration(Math.max(...known))}`);
  else show("#receipt", "–", "none sent here lately");
  drawThroughput(counts);
  drawReceipt(medians);
  if (seconds.size === 0) {
    clearInterval(timer);
    timer = null;
  }
}

function median(values) {
  return values.toSorted((one, other) => one - other)[values.length >> 1];
}

function show(figure, value, note, mood = "") {
  const strong = find(`${figure} strong`);
  if (strong.className !== mood) strong.className = mood;
  write(strong, value);
  write(find(`${figure} small`), note);
}

/** Give a figure a chart that begins at 0. Returns what draws a value for each second; some may be undefined. */
function chart(figure, hue) {
  const [area, line] = [element("path.area", {}), element("path.line", {})];
  const frame = { viewBox: `0 0 ${WINDOW_S - 1} 1`, preserveAspectRatio: "none", "aria-hidden": true, "--hue": hue };
  find(figure).append(element("svg.hued", frame, element("path.axis", { d: `M0 1H${WINDOW_S - 1}` }), area, line));
  return (values) => {
    const top = Math.max(1, ...values.map((value) => value ?? 0));
    const points = values.flatMap((value, x) => (value === undefined ? [] : [[x, 1 - value / top]]));
    const course = points.length ? `M${points[0]}L${points.join(" ")}` : "";
    line.setAttribute("d", course);
    area.setAttribute("d", course && `${course}V1H${points[0][0]}Z`);
  };
}

drawLines();
