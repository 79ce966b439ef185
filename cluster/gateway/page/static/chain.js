// What all parts of the page know about the chain. main.js keeps it up to date.

export const chain = {
  /** See files.py. */
  settings: null,
  /** The number of the latest block that the page has taken. */
  head: -1,
  shardCount: 1,
  /** The last report of the subscription "supply", with the minter's `reserve` at its block. */
  supply: null,
};
