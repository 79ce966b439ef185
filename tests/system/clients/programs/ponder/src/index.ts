import { ponder } from "ponder:registry";
import { holder, pair, trader } from "ponder:schema";

ponder.on("Token:Transfer", async ({ event, context }) => {
  const { from, to, value } = event.args;
  for (const [address, change] of [[from, -value], [to, value]] as const)
    await context.db
      .insert(holder)
      .values({ address, balance: change })
      .onConflictDoUpdate((row) => ({ balance: row.balance + change }));
});

// What each trader has bought, by the formula of the pair in exchange.sol.
ponder.on("Sold:Transfer", async ({ event, context }) => {
  const { from, to, value } = event.args;
  const had = (await context.db.find(pair, { address: to })) ?? { sold: 10n ** 18n, bought: 10n ** 18n };
  const price = (had.bought * value) / (had.sold + value);
  const reserves = { sold: had.sold + value, bought: had.bought - price };
  await context.db.insert(pair).values({ address: to, ...reserves }).onConflictDoUpdate(reserves);
  await context.db
    .insert(trader)
    .values({ address: from, balance: price })
    .onConflictDoUpdate((row) => ({ balance: row.balance + price }));
});
