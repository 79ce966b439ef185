// What "supply exact" means, with the numbers of the last census.

import { chain } from "../chain.js";
import { element } from "../dom.js";
import { surplus } from "../live/figures.js";
import { counted, ether, number, sentence } from "../words.js";
import { blockLink, facts, paragraph } from "./parts.js";

export async function supplyView() {
  if (!chain.supply) await new Promise((resume) => addEventListener("supply", resume, { once: true }));
  const { census, obstacle, reserve } = chain.supply;
  return [
    element("p", {}, `The node reads the balance of every account in every shard, all at the same block, and adds them up.
      With the fees that are on their way to the coinbase, that must be the money of genesis, less what was burned.`),
    census ? sums(census, reserve) : paragraph("The first count isn't complete yet."),
    obstacle && element("p.warn", {}, sentence(`the next count is waiting: ${obstacle}`)),
    paragraph(`A wei that was lost or doubled would show here. On a development chain, the supply also follows the balances
      that its owner sets. Hashes and roots aren't checked here; an audit does that.`),
  ];
}

function sums(census, reserve) {
  return facts({
    "At block": blockLink(census.number),
    [counted(census.accounts, "balance")]: ether(census.balances),
    "Pending fees": ether(census.feesPending),
    Supply: ether(census.supply),
    "In the minter's reserve": reserve !== null && ether(reserve),
    "In circulation": reserve !== null && ether(BigInt(census.supply) - reserve),
    Difference: element(surplus(census) ? "b.bad" : "b.good", {}, `${number(surplus(census))} wei`),
  });
}
