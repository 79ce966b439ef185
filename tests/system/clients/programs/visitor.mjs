// A visitor of the live page, in Chromium. The browser must not complain, or ask another host for anything.
import assert from "node:assert/strict";
import { after, afterEach } from "node:test";
import { JsonRpcProvider, Wallet } from "ethers";
import { chromium } from "playwright-core";
import { key, url } from "./world.mjs";

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--disable-gpu"] });

export const page = await browser.newPage();
export const provider = new JsonRpcProvider(url, undefined, { cacheTimeout: -1, pollingInterval: 100 });
export const wallet = new Wallet(key, provider);
export const complaints = [];

page.setDefaultTimeout(60_000);
page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
page.on("pageerror", (error) => complaints.push(error.stack));
page.on("request", (request) => new URL(request.url()).hostname === "127.0.0.1" || complaints.push(request.url()));

afterEach(() => assert.deepEqual(complaints.splice(0), []));
after(async () => {
  provider.destroy();
  await browser.close();
});

/** Wait until there is such an element, perhaps with a text. */
export const sees = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor({ state: "attached" });

export const visit = (path) => page.goto(`${url}/#/${path}`);

export const send = async (transaction) => provider.waitForTransaction((await wallet.sendTransaction(transaction)).hash);

/** An address whose home is this shard. */
export const livingIn = (shardId) => `0x${"ab".repeat(19)}0${shardId}`;
