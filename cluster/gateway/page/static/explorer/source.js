// A contract's source. In Lua, that is its code. For Solidity, anybody can give the node the files that the code names.

import { element, fill } from "../dom.js";
import { call } from "../node.js";
import { sentence } from "../words.js";
import { code, foreign, form, paragraph } from "./parts.js";
import { readText } from "./token.js";

const LUA = "0xef4c7561";
const TEXT_MEMBERS = new Set(["metadata", "rawMetadata", "content"]); // of solc's, forge's and hardhat's files

export async function source(address, bytecode) {
  if (bytecode.startsWith(LUA)) {
    return [element("p.good", {}, "This Lua is the code that runs."), listing(readText(bytecode.slice(LUA.length)))];
  }
  try {
    const sources = await call("page_getSources", address);
    return sources ? solidity(sources) : upload(address);
  } catch (error) {
    return paragraph(sentence(error.message));
  }
}

/** Invisible characters can make code read other than it runs, so they are made visible. */
function listing(text) {
  return element("pre", { tabindex: 0 }, text.replace(/\p{Cf}/gu, "\ufffd"));
}

function solidity({ compiler, files }) {
  const all = Object.entries(files);
  const file = ([path, text]) =>
    element("details", all.length === 1 ? { open: "" } : {}, element("summary", {}, foreign(path)), listing(text));
  return [
    element("p", {}, "These files match the metadata hash in the code (solc ", foreign(compiler.slice(0, 40)), ")."),
    paragraph(`That proves that the contract's author named them. They were not compiled again here, and a dishonest
      author can name files that the code wasn't made from.`),
    all.map(file),
  ];
}

function upload(address) {
  const field = element("input", { type: "file", multiple: "", required: "", "aria-label": "Metadata and sources" });
  const texts = new Set(); // of all attempts, because the files may be in several folders
  async function add() {
    for (const file of field.files) for (const text of textsIn(await file.text())) texts.add(text);
    await call("page_addSources", address, [...texts]);
    fill(adding.parentElement, solidity(await call("page_getSources", address)));
  }
  const adding = form(field, "Check and publish", add);
  const advice = ["Nobody has added it yet. Choose the compiler's ", code("build-info"), " files, or its metadata and the "];
  return [paragraph(advice, code(".sol"), " files. If they match the hash in the code, every visitor will see them."), adding];
}

/** The metadata and sources within a build's JSON file. Any other file is such a text itself. */
function textsIn(file) {
  const found = [];
  try {
    const { compiler } = JSON.parse(file, (name, value) => {
      if (TEXT_MEMBERS.has(name) && typeof value === "string") found.push(value);
      return value;
    });
    return compiler ? [file, ...found] : found;
  } catch {
    return [file];
  }
}
