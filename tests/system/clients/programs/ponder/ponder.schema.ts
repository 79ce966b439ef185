import { onchainTable } from "ponder";

export const holder = onchainTable("holder", (t) => ({
  address: t.hex().primaryKey(),
  balance: t.bigint().notNull(),
}));

export const trader = onchainTable("trader", (t) => ({
  address: t.hex().primaryKey(),
  balance: t.bigint().notNull(),
}));

export const pair = onchainTable("pair", (t) => ({
  address: t.hex().primaryKey(),
  sold: t.bigint().notNull(),
  bought: t.bigint().notNull(),
}));
