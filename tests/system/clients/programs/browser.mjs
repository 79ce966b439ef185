// A page on this machine, opened in Chromium, pays with the wallet that the browser has.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { JsonRpcProvider, Wallet, parseEther } from "ethers";
import { chromium } from "playwright-core";
import { key, somebody, url } from "./world.mjs";

const files = {
  "/": ["page/index.html", "text/html"],
  "/ethers.js": ["node_modules/ethers/dist/ethers.min.js", "text/javascript"],
};
const server = createServer(async (request, response) => {
  const [path, type] = files[request.url] ?? ["page/index.html", "text/html"];
  response.setHeader("Content-Type", type).end(await readFile(path));
});
await new Promise((ready) => server.listen(0, "127.0.0.1", ready));
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });

after(async () => {
  await browser.close();
  server.close();
});

test("a page on localhost pays through the browser's wallet", async () => {
  const page = await browser.newPage();
  const settings = { url, key, account: new Wallet(key).address };
  await page.addInitScript(`{ const settings = ${JSON.stringify(settings)}; ${await readFile("page/wallet.js", "utf8")} }`);
  const provider = new JsonRpcProvider(url);
  const before = await provider.getBalance(somebody);
  await page.goto(`http://localhost:${server.address().port}/`);
  await page.click("button");
  await page.waitForFunction(() => document.querySelector("output").value);
  assert.match(await page.textContent("output"), /^paid in block \d+$/);
  assert.equal((await provider.getBalance(somebody)) - before, parseEther("1"));
  provider.destroy();
});
