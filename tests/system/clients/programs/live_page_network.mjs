// The live pages of a follower and of its producer. The follower's second source only answers with markup.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { getAddress } from "ethers";
import { whilePaused } from "./pausing.mjs";
import { livingIn, page, provider, sees, send } from "./visitor.mjs";
import { url as producerUrl } from "./world.mjs";

const { FOLLOWER_URL, FOLLOWER_DIR, FOLLOWER_PID, EVIDENCE_DIR, MARKUP } = process.env;

/** What to change in the node's answers, for states that don't last long enough to be seen. */
let changes = {};
await page.routeWebSocket(/./, (socket) =>
  socket.connectToServer().onMessage((text) => {
    const message = JSON.parse(text);
    if (message.result?.network) Object.assign(message.result.network, changes);
    socket.send(JSON.stringify(message));
  }),
);

async function isPlainTextOnAPhone() {
  await page.setViewportSize({ width: 360, height: 740 });
  assert.equal(await page.locator("main img").count(), 0);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
}

test("a producer counts its followers, and says if it doesn't sign", async () => {
  await page.goto(producerUrl);
  await sees("#status.good", "Producer with 1 follower.");
  await sees("#followers", /^1$/);
  const producer = getAddress((await provider.send("qp_getCluster", [])).network.producer);
  assert.equal(await page.textContent("#producer"), producer);
  assert.equal(await page.getAttribute("#producer button", "aria-label"), `Copy address ${producer}`);
  assert.equal(await page.isVisible("#lag"), false);
  assert.equal(await page.isVisible("#actions >> text=Split"), true);
  changes = { trouble: "this cluster lacks the key" };
  await sees("#status.bad", "Nobody can follow. This cluster lacks the key.");
});

test("a follower shows its sources, and their errors as text", async () => {
  changes = {};
  await page.goto(FOLLOWER_URL);
  await sees("#status.good", "Follower, in sync.");
  await sees("#advice", "ask the producer");
  await sees(".sources li", `${producerUrl}in useSource, at block`);
  const before = await page.textContent(".sources p");
  await send({ to: livingIn(1), value: 1 });
  await page.waitForFunction((old) => document.querySelector(".sources p").textContent !== old, before);
  await sees(".sources li:has(.bad)", MARKUP);
  assert.doesNotMatch(await page.textContent("#network"), /secret/);
  assert.equal(await page.isVisible("#lie"), false);
  assert.equal(await page.isVisible("#actions >> text=Split"), false);
  await isPlainTextOnAPhone();
});

test("the lag grows while the follower's slave hangs, and ends afterwards", async () => {
  const pids = [Number(FOLLOWER_PID), Number(readFileSync(`${FOLLOWER_DIR}/run/slave-0.pid`))];
  await whilePaused(pids, async () => {
    for (let count = 0; count < 3; count++) await send({ to: livingIn(1), value: 1 });
    await sees("#lag", /^([2-9]|\d\d+) blocks$/);
  });
  await sees("#lag", /^0 blocks$/);
});

test("the line at the top tells of catching up, and of the loss of all sources", async () => {
  changes = { syncing: true, lag: "0x3039" };
  await sees("#status.warn", "catching up: 12,345 blocks behind");
  changes = { sources: [], trouble: "no source is usable" };
  await sees("#status.bad", "gets no blocks. No source is usable.");
  await sees("#lag", "unknown");
  changes = {};
});

test("evidence is shown on the first screen, until it is moved away", async () => {
  const evidence = { kind: "invalid block", chain: "0x", block: 9, signer: livingIn(0), reason: MARKUP, batch: "" };
  mkdirSync(EVIDENCE_DIR);
  writeFileSync(`${EVIDENCE_DIR}/draft`, JSON.stringify(evidence));
  renameSync(`${EVIDENCE_DIR}/draft`, `${EVIDENCE_DIR}/block-9.json`);
  await sees("#lie", `has signed an invalid block 9: ${MARKUP}. The proof is in evidence/block-9.json`);
  await sees("#status.bad", "the producer has lied");
  await isPlainTextOnAPhone();
  assert.ok((await page.locator("#lie").boundingBox()).y < 370);
  rmSync(EVIDENCE_DIR, { recursive: true });
  await page.locator("#lie").waitFor({ state: "hidden" });
});
