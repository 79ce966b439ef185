// Some of the latest transactions. On a busy chain, the list takes only as many as one can read, and it holds still
// under the pointer and the keyboard's focus.

import { element, fill, find } from "../dom.js";
import { duration, ether, shortened } from "../words.js";

const LINES_MAX = 9;
const LINES_PER_SECOND_MAX = 3;

const list = find("#feed ol");
let lines = [];
let isDrawn = true;

export function forget() {
  [lines, isDrawn] = [[], false];
}

export function add({ number, samples, heardMs }) {
  const turn = number % samples.length; // otherwise the first shards would fill the list
  for (const sample of [...samples.slice(turn), ...samples.slice(0, turn)]) {
    if (lines.length === LINES_MAX && heardMs - lines[LINES_PER_SECOND_MAX - 1].heardMs < 1000) return;
    [lines, isDrawn] = [[{ ...sample, heardMs }, ...lines.slice(0, LINES_MAX - 1)], false];
  }
}

export function draw() {
  const isPointedAt = lines.length === LINES_MAX && matchMedia("(hover)").matches && list.matches(":hover");
  if (isDrawn || isPointedAt || list.querySelector(":focus-visible")) return;
  fill(list, lines.map(line));
  isDrawn = true;
}

function line({ hash, to, value, hasData, shardId, receiptMs }) {
  const deed = hasData ? "call" : ether(value, 6);
  const parts = [
    element("code", {}, shortened(hash)),
    element("span", {}, to ? deed : "new contract"),
    element("small.shard.hued", { "--shard": shardId }, `shard ${shardId}`),
    element("small", {}, receiptMs !== null && duration(receiptMs)),
  ];
  return element("li", {}, element("a", { href: `#/tx/${hash}` }, parts));
}

for (const leaving of ["pointerleave", "focusout"]) list.addEventListener(leaving, () => setTimeout(draw));
