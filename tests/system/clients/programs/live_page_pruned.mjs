// The live page of a chain that prunes its blocks.
import { test } from "node:test";
import { livingIn, provider, sees, send, visit } from "./visitor.mjs";

test("the explorer says that old blocks are pruned", async () => {
  const old = await send({ to: livingIn(1), value: 1 });
  while ((await provider.getBlockNumber()) < old.blockNumber + 40) await send({ to: livingIn(3), value: 1 });
  for (const path of [`address/${livingIn(1)}`, `tx/${old.hash}`, `block/${old.blockHash}`]) {
    await visit("nowhere");
    await sees("#sheet", "leads nowhere");
    await visit(path);
    await sees("#sheet", /Blocks before \d+ are pruned/);
  }
  await visit(`block/${old.blockNumber}`);
  await sees("#sheet", /the oldest block is \d+/);
});
