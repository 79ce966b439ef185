// The live page of a development chain.
import assert from "node:assert/strict";
import { test } from "node:test";
import { livingIn, page, provider, sees, send, visit } from "./visitor.mjs";

await visit("");

test("blocks that are reverted vanish, and those that take their numbers appear", async () => {
  await sees("#supply", "exact");
  await sees("#advice", "a development chain is one process");
  const snapshot = await provider.send("evm_snapshot", []);
  await send({ to: livingIn(1), value: 1 });
  await sees('[data-flow="2>1"]');
  await provider.send("evm_revert", [snapshot]);
  await page.locator(".tile").first().waitFor({ state: "detached" });
  await send({ to: livingIn(3), value: 1 });
  await sees('[data-flow="2>3"]');
  assert.equal(await page.locator("#feed li, [data-flow]").count(), 2);
});

test("the feed has each transaction's method and age", async () => {
  for (const [transaction, words] of [
    [{ to: livingIn(1), value: 10n ** 18n }, "Transfer1 ETH"],
    [{ data: "0x00" }, "Create"],
    [{ to: livingIn(1), data: "0x095ea7b3" }, "approve"],
    [{ to: livingIn(1), data: "0x12345678ff" }, "0x12345678shard"],
  ]) {
    const line = `#feed a[href$="${(await send(transaction)).hash}"]`;
    await sees(line, words);
    await sees(`${line} time[title]`, /^just now$| ago$/);
  }
});

test("the supply stays exact when the owner makes money and many blocks", async () => {
  await provider.send("anvil_setBalance", [livingIn(0), "0x1234"]);
  await provider.send("anvil_mine", ["0x200"]);
  const head = await provider.getBlockNumber();
  await sees("#head strong", `${head}`);
  await sees("#supply", `exactto the wei at block ${head}`);
});

test("the owner splits without a special link", async () => {
  await visit("split");
  await page.click("#sheet >> text=Split into 8 shards");
  await sees(".column:nth-child(8)");
  await sees("#rows", "split into 8 shards");
});
