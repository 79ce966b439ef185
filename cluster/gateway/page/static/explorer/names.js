// The name of a contract: a well-known one, what a token calls itself, or that of its sources.

import { batched } from "../node.js";
import { codeOf, delegateOf, implementationOf, ownInterface } from "./interfaces.js";
import { remembered } from "./memory.js";
import { tokenAt } from "./token.js";

export const PRECOMPILES_END = 0x100n;

const SEARCHES_MAX = 250; // at once. A page of a list has fewer addresses, but decoded values can have thousands

const QUOTES = /[\p{Pi}\p{Pf}"„〝-〟＂]/gu; // a name must not seem to close the quotes that it stands in

/** Those of the included genesis files, and those whose addresses the node fixes. No user can put other code there. */
const WELL_KNOWN = {
  "0x4e59b44847b379578588920ca78fbf26c0b4956c": "deterministic deployment proxy",
  "0xca11bde05977b3631167028862be2a173976ca11": "Multicall3",
  "0x000000000022d473030f116ddee9f6b43ac78ba3": "Permit2",
  "0x0000000071727de22e5e9d8baf0edac6f37da032": "ERC-4337 EntryPoint v0.7",
  "0xefc2c1444ebcc4db75e7613d20c6a62ff67a167c": "SenderCreator of the ERC-4337 EntryPoint v0.7",
  "0x914d7fec6aac8cd542e72bca78b30650d45643d7": "Safe singleton factory",
  "0xba5ed099633d3b313e4d5f7bdc1305d3c28ba5ed": "CreateX",
  "0x1820a4b7618bde71dce8cdc73aab6c95905fad24": "ERC-1820 registry",
  "0x0000f90827f1c53a10cb7a02335b175320002935": "history contract",
  "0x0200000000000000000000000000000000000000": "deployers' roles",
  "0x0200000000000000000000000000000000000001": "minter",
  "0x0200000000000000000000000000000000000002": "senders' roles",
};

let searches = 0;

/** { text, isWellKnown }, or null. Any other name is a stranger's choice. */
export const nameOf = remembered(async (address) => {
  if (searches >= SEARCHES_MAX) return null;
  searches++;
  const name = await search(address).catch(() => null);
  searches--;
  return name;
});

async function search(address) {
  if (BigInt(address) === 0n) return null;
  const precompile = BigInt(address) <= PRECOMPILES_END && (await precompiles()).find(([, precompiled]) => precompiled === address);
  if (precompile) return { text: precompile[0], isWellKnown: true };
  const bytecode = await codeOf(address);
  if (bytecode === "0x" || delegateOf(bytecode)) return null;
  if (WELL_KNOWN[address]) return { text: WELL_KNOWN[address], isWellKnown: true };
  const text = tokenName(await tokenAt(address)) || (await sourceName(address));
  return text ? { text: text.replace(QUOTES, "'"), isWellKnown: false } : null;
}

const precompiles = remembered(async () => Object.entries((await batched("eth_config")).current.precompiles));

function tokenName(token) {
  const { name, symbol } = token ?? {};
  return name && symbol && name !== symbol ? `${name} (${symbol})` : name || symbol;
}

/** Most proxies are called alike, so their implementation says more. */
async function sourceName(address) {
  const behind = await implementationOf(address);
  const name = behind && (await ownInterface(behind)).name;
  return name ? `${name} (proxy)` : (await ownInterface(address)).name;
}
