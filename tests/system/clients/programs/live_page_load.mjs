// The busiest contracts, from the shards' tallies to the page.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Wallet, parseEther } from "ethers";
import { page, provider, sees, send, short, wallet } from "./visitor.mjs";
import { url } from "./world.mjs";

const COUNTER = "0x6a6001600654016006550000600052600b6015f3"; // each call adds 1 to slot 6

test("an idle chain needs no more slaves", async () => {
  await page.goto(url);
  await sees("#advice", "More slaves wouldn't help: no transaction ran in the last minute.");
  assert.equal(await page.locator("#load li").count(), 0);
});

test("a counter is shown with its slot", async () => {
  const other = Wallet.createRandom(provider);
  await send({ to: other.address, value: parseEther("1") });
  await sees("#load header", "0 calls and 1 payment");
  const { contractAddress: to } = await send({ data: COUNTER });
  // A slot is shared once two senders have changed it in one block. One batch reaches the only shard at once.
  const sign = async (sender) => sender.signTransaction(await sender.populateTransaction({ to, gasLimit: 50_000 }));
  const raws = await Promise.all([wallet, other].map(sign));
  const batch = raws.map((raw, id) => ({ jsonrpc: "2.0", id, method: "eth_sendRawTransaction", params: [raw] }));
  await fetch(url, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(batch) });
  await sees("#load li h3", short(to));
  await sees("#load li .slot", `in calls that wait for slot 6 of ${short(to)}`);
  await page.setViewportSize({ width: 360, height: 740 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
});

test("the advice is text, and a refusal hides only the card", async () => {
  const advice = "<img src=x>.";
  let answer = { result: { limit: "unknown", advice, calls: "0x0", payments: "0x0", contracts: [] } };
  await page.routeWebSocket(/./, (socket) => {
    const node = socket.connectToServer();
    socket.onMessage((text) => {
      const { id, method } = JSON.parse(text);
      if (method === "qp_getLoad") socket.send(JSON.stringify({ id, ...answer }));
      else node.send(text);
    });
  });
  await page.reload();
  await sees("#advice", advice);
  answer = { error: { code: -32601, message: "no such method" } };
  await sees("#load[hidden]");
  await sees("#status.good", "all working");
});

test("a step of the autopilot and a spreading are shown with their reasons, as text", async () => {
  await sees("#autopilot[hidden]");
  const result = await provider.send("qp_getCluster", []);
  const step = { time: "0x1", action: "move a replica", reason: "<b>slave-1</b> stays away", error: null };
  Object.assign(result.autopilot, { on: true, steps: [step] });
  await sees("#spreading[hidden]");
  result.spreading.current = { contract: "0x70", stage: "copying", text: "is 40 % done", reason: "<b>slave-0</b> is busy" };
  await page.routeWebSocket(/./, (socket) => {
    const node = socket.connectToServer();
    socket.onMessage((text) => {
      const { id, method } = JSON.parse(text);
      if (method === "qp_getCluster") socket.send(JSON.stringify({ id, result }));
      else node.send(text);
    });
  });
  await page.reload();
  await sees("#autopilot li", "Move a replica, because <b>slave-1</b> stays away.");
  await sees("#spreading p", "0x70 is 40 % done.");
  await sees("#spreading p:nth-child(2)", "The reason: <b>slave-0</b> is busy.");
});
