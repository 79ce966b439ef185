// A visitor of the live page, in Chromium. The browser must not complain, or ask another host for anything.
import assert from "node:assert/strict";
import { after, afterEach } from "node:test";
import { JsonRpcProvider, Wallet, getAddress } from "ethers";
import { chromium } from "playwright-core";
import { key, url } from "./world.mjs";

/** Another name of this machine. Browsers don't trust it as they do localhost. */
export const OTHER_HOST = "explorer.test";

const args = ["--disable-gpu", "--no-proxy-server", `--host-resolver-rules=MAP ${OTHER_HOST} 127.0.0.1`];
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args });

export const page = await browser.newPage();
export const provider = new JsonRpcProvider(url, undefined, { cacheTimeout: -1, pollingInterval: 100 });
export const wallet = new Wallet(key, provider);
export const complaints = [];

page.setDefaultTimeout(60_000);
page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
page.on("pageerror", (error) => complaints.push(error.stack));
page.on("request", (request) => ["127.0.0.1", OTHER_HOST].includes(new URL(request.url()).hostname) || complaints.push(request.url()));

afterEach(() => assert.deepEqual(complaints.splice(0), []));
after(async () => {
  provider.destroy();
  await browser.close();
});

/** Wait until there is such an element, perhaps with a text. */
export const sees = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor({ state: "attached" });

export const section = (title) => page.locator("#sheet section", { has: page.locator(`h3:text-is("${title}")`) });

export const shows = (title, hasText) => section(title).filter({ hasText }).waitFor();

/** The rows of a section, after all its pages. */
export async function allRows(title) {
  const [rows, more] = [section(title).locator("tbody tr"), section(title).locator("button.primary")];
  await rows.first().waitFor();
  while (await more.count()) {
    const before = await rows.count();
    await more.click();
    await rows.nth(before).waitFor();
  }
  return rows.allTextContents();
}

/** Once the sheet is loaded, the cells of its tables stand under their headings, and none overflows or is squeezed away. */
export async function fitsTheScreen(what) {
  await page.waitForFunction(() => !document.querySelector("#sheet").textContent.includes("Loading…"));
  const tables = await page.$$eval("#sheet table", (all) =>
    all.map(({ rows }) => [...rows].map(({ cells }) => [...cells].map((cell) => `${cell.offsetLeft} ${cell.offsetWidth}`).join())),
  );
  assert.ok(tables.length > 0);
  for (const rows of tables) assert.equal(new Set(rows).size, 1, what);
  const misfits = await page.$$eval("#sheet, .table, #sheet td", (all) => all.filter((each) => each.scrollWidth > each.clientWidth || each.clientWidth < 10).map((each) => each.textContent));
  assert.deepEqual(misfits, [], what);
}

/** An address as lists show it. */
export const short = (address) => `${getAddress(address).slice(0, 8)}…${getAddress(address).slice(-4)}`;

export const visit = (path) => page.goto(`${url}/#/${path}`);

export const send = async (transaction) => provider.waitForTransaction((await wallet.sendTransaction(transaction)).hash);

/** An address whose home is this shard. */
export const livingIn = (shardId) => `0x${"ab".repeat(19)}0${shardId}`;
