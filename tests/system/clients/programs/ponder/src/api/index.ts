import { Hono } from "hono";
import { db } from "ponder:api";
import { holder, trader } from "ponder:schema";

const app = new Hono();

for (const [path, table] of [["/holders", holder], ["/traders", trader]] as const)
  app.get(path, async (c) => {
    const rows = await db.select().from(table);
    return c.json(Object.fromEntries(rows.map((row) => [row.address, String(row.balance)])));
  });

export default app;
