// Finds the functions, events and errors of contracts: in their sources, a proxy's implementation, and the standards.

import { call } from "../node.js";
import { readText, typeOf, utf8Digits } from "./abi.js";

export const LUA = "0xef4c7561";

const DELEGATION = "0xef0100"; // EIP-7702
const IMPLEMENTATION_SLOT = "0x360894a13ba1a3210667c828492db98dca3e2076cc3735a920a3ca505d382bbc"; // EIP-1967
const SIGNATURES_MAX = 500; // of one contract. The node hashes each
const STANDARD = [
  "function transfer(address to, uint256 value) returns (bool)",
  "function transferFrom(address from, address to, uint256 value) returns (bool)",
  "function approve(address spender, uint256 value) returns (bool)",
  "function balanceOf(address owner) returns (uint256)",
  "event Transfer(address indexed from, address indexed to, uint256 value)",
  "event Transfer(address indexed from, address indexed to, uint256 indexed tokenId)",
  "event Approval(address indexed owner, address indexed spender, uint256 value)",
  "error Error(string)",
  "error Panic(uint256 code)",
];

const hashes = new Map();

export const delegateOf = (bytecode) => (bytecode.startsWith(DELEGATION) ? `0x${bytecode.slice(DELEGATION.length)}` : null);

/** The contract whose code a proxy runs; null if this is none. */
export async function implementationOf(address, bytecode) {
  if (bytecode === "0x" || delegateOf(bytecode)) return delegateOf(bytecode);
  const word = await call("eth_getStorageAt", address, IMPLEMENTATION_SLOT);
  return BigInt(word) ? `0x${word.slice(-40)}` : null;
}

export const standardSignatures = () => signatures(STANDARD.map(entryOf));

/** A function that returns the signatures for an address, and remembers them. Each view has its own. */
export function signatureFinder() {
  const known = new Map();
  async function find(address) {
    const bytecode = await call("eth_getCode", address);
    if (bytecode === "0x") return [];
    const behind = await implementationOf(address, bytecode);
    const entries = [await ownEntries(address, bytecode), behind ? await ownEntries(behind, await call("eth_getCode", behind)) : []];
    return [...(await signatures(entries.flat())), ...(await standardSignatures())];
  }
  return (address) => {
    if (!known.has(address)) known.set(address, find(address).catch(() => []));
    return known.get(address);
  };
}

/** The signatures of an ABI's entries, each with its hash. Malformed ones are left out. */
async function signatures(entries) {
  const parsed = entries.flatMap((entry) => {
    try {
      const { type: kind, name, inputs, outputs = [], stateMutability } = entry;
      if (!["function", "event", "error"].includes(kind) || !/^[\w$]{1,200}$/.test(name)) return [];
      const [taken, given] = [inputs, outputs].map((all) => all.map((each) => typeOf(each)));
      return { kind, name, inputs: taken, outputs: given, isView: ["view", "pure"].includes(stateMutability) };
    } catch {
      return [];
    }
  });
  return Promise.all(parsed.map(async (each) => ({ ...each, hash: await hashOf(`${each.name}(${each.inputs.map(({ text }) => text)})`) })));
}

async function hashOf(text) {
  if (!hashes.has(text)) hashes.set(text, await call("web3_sha3", `0x${utf8Digits(text)}`));
  return hashes.get(text);
}

async function ownEntries(address, bytecode) {
  if (bytecode.startsWith(LUA)) return luaLines(readText(bytecode.slice(LUA.length))).slice(0, SIGNATURES_MAX).map(entryOf);
  try {
    const { abi } = JSON.parse((await call("page_getSources", address)).metadata).output;
    return Array.isArray(abi) ? abi.slice(0, SIGNATURES_MAX) : [];
  } catch {
    return []; // it has no sources
  }
}

/** The strings of the `contract { … }` with which a program in Lua begins. */
function luaLines(program) {
  const tokens = program.matchAll(/--\[(=*)\[.*?\]\1\]|--[^\n]*|"([^"\n]*)"|'([^'\n]*)'|\[(=*)\[(.*?)\]\4\]|\}/gs);
  const lines = [];
  for (const [token, , double, single, , long] of tokens) {
    if (token === "}") break;
    lines.push(double ?? single ?? long);
  }
  return lines.filter(Boolean);
}

/** A line in ethers' human-readable form, without tuples, as an entry of an ABI. */
function entryOf(line) {
  const pattern = /^ ?(?:(function|event|error) )? ?([\w$]+) ?\(([^()]*)\)([a-z ]*?)(?:returns ?\(([^()]*)\))? ?;?$/;
  const [, type = "function", name = "", inputs = "", modifiers = "", outputs = ""] = line.match(pattern) ?? [];
  const parameter = (text) => {
    const [kind, ...words] = text.trim().split(/ +/);
    const named = words.find((each) => !/^(indexed|memory|calldata|storage)$/.test(each));
    return { type: kind, name: named, indexed: words.includes("indexed") };
  };
  const parameters = (text) => (text.trim() ? text.split(",").map(parameter) : []);
  return { type, name, inputs: parameters(inputs), outputs: parameters(outputs), stateMutability: modifiers.match(/view|pure/)?.[0] };
}
