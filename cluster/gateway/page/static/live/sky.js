// Arcs between the columns, and sparks that fly along them from source to target.
//
// A flow is [source, target, weight]. An arc has its source's colour. Those to the right are higher than those to
// the left, so that both directions show. The browser moves the sparks by itself: no script runs for a frame.

import { chain } from "../chain.js";
import { element, fill, find, mayMove } from "../dom.js";

const ARCS_MAX = 40;
const SPARKS_MAX = 12;
const SPARKS_AT_ONCE = 3;
const SPARK_MS = 900;
const SPARK_STEPS = 20;

const arcs = element("svg", { viewBox: "0 0 1 1", preserveAspectRatio: "none" });
const sparks = element("div", {});
let size = { width: 0, height: 0 };

export function addFlows(total, flows, share = 1) {
  for (const [source, target, weight] of flows) {
    const key = `${source}>${target}`;
    total.set(key, [source, target, (total.get(key)?.[2] ?? 0) + share * weight]);
  }
}

export function drawArcs(flows) {
  const shown = largest(flows, ARCS_MAX);
  const arc = ([source, target, weight]) => {
    const { from, to, height } = course(source, target);
    const share = weight / shown[0][2];
    return element("path.hued", {
      d: `M${from} 1 Q${(from + to) / 2} ${1 - 2 * height} ${to} 1`,
      "stroke-width": 0.8 + 1.2 * share,
      "stroke-opacity": 0.22 + 0.65 * share,
      "data-flow": `${source}>${target}`,
      "--shard": source,
    });
  };
  fill(arcs, shown.map(arc));
}

export function sendSparks(flows) {
  const room = mayMove() ? Math.min(SPARKS_AT_ONCE, SPARKS_MAX - sparks.childElementCount) : 0;
  for (const [source, target] of largest(flows, room)) {
    const { from, to, height } = course(source, target);
    const frames = Array.from({ length: SPARK_STEPS + 1 }, (_, step) => {
      const part = step / SPARK_STEPS;
      const [x, y] = [from + part * (to - from), 1 - 4 * height * part * (1 - part)];
      return { transform: `translate(${x * size.width}px, ${y * size.height}px)` };
    });
    const spark = sparks.appendChild(element("i.hued", { "--shard": source }));
    spark.animate(frames, { duration: SPARK_MS, easing: "ease-in-out" }).onfinish = () => spark.remove();
  }
}

function largest(flows, count) {
  return [...flows.values()].sort((one, other) => other[2] - one[2]).slice(0, count);
}

/** Where an arc begins and ends, and its height, as parts of the sky. */
function course(source, target) {
  const [from, to] = [source, target].map((shardId) => (shardId + 0.5) / chain.shardCount);
  const reach = Math.abs(target - source) / Math.max(1, chain.shardCount - 1);
  return { from, to, height: reach ** 0.7 * (target > source ? 0.96 : 0.8) };
}

fill(find("#sky"), arcs, sparks);
new ResizeObserver(([{ contentRect }]) => (size = contentRect)).observe(find("#sky"));
