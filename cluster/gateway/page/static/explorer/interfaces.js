// Finds the functions, events and errors of contracts: in their sources, a proxy's implementation, and the standards.

import { hashOfText } from "../keccak.js";
import { batched } from "../node.js";
import { readText, typeOf } from "./abi.js";
import { remembered } from "./memory.js";

export const LUA = "0xef4c7561";
export const SELECTOR_END = 10;

const DELEGATION = "0xef0100"; // EIP-7702
const IMPLEMENTATION_SLOT = "0x360894a13ba1a3210667c828492db98dca3e2076cc3735a920a3ca505d382bbc"; // EIP-1967
const SIGNATURES_MAX = 500; // of one contract. Each is hashed
const NAME_FORM = /^[\w$]{1,200}$/;

/** ERC-20, ERC-721, ERC-1155, WETH9, the contracts of roles, and Solidity's own errors. */
export const STANDARD = signatures([
  "function transfer(address to, uint256 value) returns (bool)",
  "function transferFrom(address from, address to, uint256 value) returns (bool)",
  "function approve(address spender, uint256 value) returns (bool)",
  "function balanceOf(address owner) returns (uint256)",
  "function balanceOf(address owner, uint256 id) returns (uint256)",
  "function safeTransferFrom(address from, address to, uint256 tokenId)",
  "function safeTransferFrom(address from, address to, uint256 tokenId, bytes data)",
  "function safeTransferFrom(address from, address to, uint256 id, uint256 value, bytes data)",
  "function safeBatchTransferFrom(address from, address to, uint256[] ids, uint256[] values, bytes data)",
  "function setApprovalForAll(address operator, bool approved)",
  "function deposit()",
  "function withdraw(uint256 value)",
  "function mintNativeCoin(address to, uint256 value)",
  ...["setNone", "setEnabled", "setManager", "setAdmin"].map((name) => `function ${name}(address account)`),
  "event Transfer(address indexed from, address indexed to, uint256 value)",
  "event Transfer(address indexed from, address indexed to, uint256 indexed tokenId)",
  "event Approval(address indexed owner, address indexed spender, uint256 value)",
  "event ApprovalForAll(address indexed owner, address indexed operator, bool approved)",
  "event TransferSingle(address indexed operator, address indexed from, address indexed to, uint256 id, uint256 value)",
  "event TransferBatch(address indexed operator, address indexed from, address indexed to, uint256[] ids, uint256[] values)",
  "event Deposit(address indexed owner, uint256 value)",
  "event Withdrawal(address indexed owner, uint256 value)",
  "error Error(string)",
  "error Panic(uint256 code)",
].map(entryOf));

/** Common functions of Multicall3 and the EntryPoint. Lists name them, but only sources decode their structs. */
const ONLY_NAMED = [
  "aggregate((address,bytes)[])",
  "tryAggregate(bool,(address,bytes)[])",
  "aggregate3((address,bool,bytes)[])",
  "aggregate3Value((address,bool,uint256,bytes)[])",
  "handleOps((address,uint256,bytes,bytes,bytes32,uint256,bytes32,bytes,bytes)[],address)",
  "depositTo(address)",
].map((text) => ({ kind: "function", name: text.split("(")[0], text, hash: hashOfText(text) }));

export const delegateOf = (bytecode) => (bytecode.startsWith(DELEGATION) ? `0x${bytecode.slice(DELEGATION.length)}` : null);

export const codeOf = remembered((address) => batched("eth_getCode", address));

/** The contract whose code a proxy runs; null if this is none. */
export const implementationOf = remembered(async (address) => {
  const bytecode = await codeOf(address);
  if (bytecode === "0x" || delegateOf(bytecode)) return delegateOf(bytecode);
  const word = await batched("eth_getStorageAt", address, IMPLEMENTATION_SLOT);
  return BigInt(word) ? `0x${word.slice(-40)}` : null;
});

/** The `signatures` that a contract's own sources have, and perhaps its `name` there. */
export const ownInterface = remembered(async (address) => {
  const bytecode = await codeOf(address);
  if (bytecode.startsWith(LUA)) return { signatures: signatures(luaLines(readText(bytecode.slice(LUA.length))).slice(0, SIGNATURES_MAX).map(entryOf)) };
  try {
    const { output, settings } = JSON.parse((await batched("page_getSources", address)).metadata);
    const name = Object.values(settings?.compilationTarget ?? {}).find((target) => typeof target === "string" && NAME_FORM.test(target));
    return { name, signatures: signatures(output.abi.slice(0, SIGNATURES_MAX)) };
  } catch {
    return { signatures: [] }; // it has no sources
  }
});

/** All signatures for an address. None if it has no code, or the node doesn't say. */
export async function signaturesOf(address) {
  try {
    if ((await codeOf(address)) === "0x") return [];
    const found = await Promise.all([address, await implementationOf(address)].filter(Boolean).map(ownInterface));
    return [...found.flatMap((contract) => contract.signatures), ...STANDARD];
  } catch {
    return [];
  }
}

/** The `name` and `text` of the function that a selector calls, if it is known. A common one costs no request. */
export async function functionOf(address, selector) {
  if (selector.length < SELECTOR_END) return undefined;
  const fits = ({ kind, hash }) => kind === "function" && hash.startsWith(selector);
  return STANDARD.find(fits) ?? ONLY_NAMED.find(fits) ?? (await signaturesOf(address)).find(fits);
}

/** The signatures of an ABI's entries, each with its canonical text and its hash. Malformed ones are left out. */
function signatures(entries) {
  return entries.flatMap((entry) => {
    try {
      const { type: kind, name, inputs, outputs = [], stateMutability } = entry;
      if (!["function", "event", "error"].includes(kind) || typeof name !== "string" || !NAME_FORM.test(name)) return [];
      const [taken, given] = [inputs, outputs].map((all) => all.map((parameter) => typeOf(parameter)));
      const text = `${name}(${taken.map((parameter) => parameter.text)})`;
      return { kind, name, text, hash: hashOfText(text), inputs: taken, outputs: given, isView: ["view", "pure"].includes(stateMutability) };
    } catch {
      return [];
    }
  });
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
    const named = words.find((word) => !/^(indexed|memory|calldata|storage)$/.test(word));
    return { type: kind, name: named, indexed: words.includes("indexed") };
  };
  const parameters = (text) => (text.trim() ? text.split(",").map(parameter) : []);
  return { type, name, inputs: parameters(inputs), outputs: parameters(outputs), stateMutability: modifiers.match(/view|pure/)?.[0] };
}
