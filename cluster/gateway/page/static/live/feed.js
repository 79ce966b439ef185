// Some of the latest transactions. On a busy chain, the list takes only as many as one can read, and it holds still
// under the pointer and the keyboard's focus.

import { age } from "../age.js";
import { element, fill, find } from "../dom.js";
import { methodTag, outlineOf } from "../explorer/method.js";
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
  fill(list, lines.map((entry) => (entry.shown ??= line(entry))));
  isDrawn = true;
}

/** A sample lacks a call's selector, and the time of a block that the gateway hasn't seen come. Only those are asked for. */
function line({ hash, to, value, hasData, shardId, receiptMs, heardMs }) {
  const [isCall, isTimed] = [to && hasData, Number.isFinite(heardMs)];
  const method = element("span", {}, !isCall && methodTag({ to, input: "0x" }));
  const when = element("small", {}, isTimed && age((Date.now() - (performance.now() - heardMs)) / 1000));
  if (isCall || !isTimed) {
    outlineOf(hash).then((outline) => {
      if (isCall) fill(method, outline ? methodTag(outline) : "call");
      if (!isTimed) fill(when, outline?.blockTimestamp && age(outline.blockTimestamp));
    });
  }
  const parts = [
    element("div", {}, element("code", {}, shortened(hash)), method, element("span", {}, (!hasData || BigInt(value) > 0n) && ether(value, 6))),
    element("div", {}, [
      element("small.shard.hued", { "--shard": shardId }, `shard ${shardId}`),
      when,
      element("small", { title: "Time to receipt" }, receiptMs !== null && duration(receiptMs)),
    ]),
  ];
  return element("li", {}, element("a", { href: `#/tx/${hash}` }, parts));
}

for (const leaving of ["pointerleave", "focusout"]) list.addEventListener(leaving, () => setTimeout(draw));
