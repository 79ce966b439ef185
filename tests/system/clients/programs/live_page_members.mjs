// The live page of a chain with a minter and three members, of which only bank-a and bank-b sign.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { Interface, parseEther } from "ethers";
import { livingIn, page, provider, sees, send, short } from "./visitor.mjs";
import { url } from "./world.mjs";

const mint = new Interface(["function mintNativeCoin(address, uint256)"]).encodeFunctionData("mintNativeCoin", [livingIn(1), parseEther("5000")]);

test("the page shows what circulates, and who doesn't sign", async () => {
  await page.goto(url);
  await send({ to: "0x0200000000000000000000000000000000000001", data: mint });
  await sees("main", /5,000\.9\d*… ETH circulate/);
  await sees("#members header", /2 of 3 must sign; finalized is block [1-9]/);
  await sees("#status.warn", "bank-c doesn't sign. The other members still certify the blocks.");
  const { members } = (await provider.send("qp_getCluster", [])).network.certification;
  assert.deepEqual(await page.locator("#members .address").allTextContents(), members.map(({ address }) => short(address)));
  await page.setViewportSize({ width: 360, height: 740 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  if (process.env.SHOT) await page.screenshot({ path: process.env.SHOT, fullPage: true });
});

test("without enough members, it says that finality has stalled", async () => {
  rmSync(process.env.KEY_FILE);
  await sees("#status.bad", /don't sign, so finality has stalled at block \d/);
});
