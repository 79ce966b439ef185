// Connects the node's news with the parts of the page.
//
// After every new connection, and whenever a development chain has gone back, the page forgets its blocks and reads
// the recent past again. So it never shows a block that isn't on the chain, even if that is another chain by now.

import { showActions } from "./actions.js";
import { chain } from "./chain.js";
import { find, kept, write } from "./dom.js";
import { forgetAnswers } from "./explorer/memory.js";
import { followLinks, retrySheet } from "./explorer/sheet.js";
import { showCluster, showOffline } from "./live/cluster.js";
import * as feed from "./live/feed.js";
import * as figures from "./live/figures.js";
import { readLoad } from "./live/load.js";
import * as stage from "./live/stage.js";
import { call, stayConnected, subscribe } from "./node.js";

const CLUSTER_POLL_MS = 2_000; // the subscription leaves out masters, gateways, what replicas do, and the lag

const parts = [stage, feed, figures];
let isOnline = false;
let isPaused = false;
/** Blocks that arrive while the past is being read; otherwise null. */
let early = null;
let isPastStale = false;

async function begin() {
  chain.settings = await (await fetch("page/settings.json")).json();
  write(find("#chain"), `chain ${chain.settings.chainId}`);
  showActions();
  await readCluster();
  await subscribe("activity", takeActivity);
  await readPast();
  await subscribe("cluster", refresh);
  await subscribe("supply", figures.showSupply);
  isOnline = true;
  retrySheet();
}

function lost(reason) {
  isOnline = false;
  showOffline(reason);
}

async function readCluster() {
  const cluster = await call("qp_getCluster");
  chain.shardCount = cluster.shards.length;
  stage.showShards(cluster.shards);
  showCluster(cluster);
  readLoad();
}

async function readPast() {
  isPastStale = true;
  if (early) return;
  try {
    let past;
    while (isPastStale) {
      [early, isPastStale] = [[], false];
      past = await call("page_getHistory");
    }
    chain.head = -1;
    forgetAnswers();
    for (const part of parts) part.forget();
    take([...past, ...early]);
  } catch {
    isPastStale = true; // the next refresh tries again, and the status line says what is wrong
  } finally {
    early = null;
  }
}

function refresh() {
  readCluster().catch((error) => showOffline(error.message));
  if (isPastStale) readPast();
}

function takeActivity({ blocks, wentBack }) {
  if (wentBack) readPast();
  else if (early) early.push(...blocks);
  else take(blocks);
}

function take(blocks) {
  for (const block of blocks) {
    if (block.number <= chain.head) continue;
    chain.head = block.number;
    block.heardMs = performance.now() - (block.ageMs ?? Infinity);
    for (const part of parts) part.add(block);
  }
  if (blocks.at(-1)?.shardCount > chain.shardCount) refresh();
  for (const part of isPaused ? [figures] : parts) part.draw();
}

function switchTheme() {
  const usual = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const { style } = document.documentElement;
  kept.theme = style.colorScheme = (style.colorScheme || usual) === "dark" ? "light" : "dark";
}

document.documentElement.style.colorScheme = kept.theme ?? "";
find("#theme").addEventListener("click", switchTheme);
find("#pause").addEventListener("click", ({ target }) => {
  isPaused = !isPaused;
  write(target, isPaused ? "Resume" : "Pause");
  take([]);
});
setInterval(() => isOnline && !document.hidden && refresh(), CLUSTER_POLL_MS);
stayConnected(begin, lost);
followLinks();
