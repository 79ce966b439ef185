// A contract's source. In Lua, that is its code. For Solidity, anybody can give the node the files that the code names.

import { element } from "../dom.js";
import { call } from "../node.js";
import { sentence } from "../words.js";
import { readText } from "./abi.js";
import { textsFor } from "./build.js";
import { LUA } from "./interfaces.js";
import { code, foreign, form, paragraph } from "./parts.js";

export async function source(address, bytecode) {
  if (bytecode.startsWith(LUA)) {
    return [element("p.good", {}, "This Lua is the code that runs."), listing(readText(bytecode.slice(LUA.length)))];
  }
  try {
    const sources = await call("page_getSources", address);
    if (!sources) return upload(address, bytecode, "Nobody has added it yet.");
    const stale = "These were stored without their metadata. Add them again, to have inputs and events decoded.";
    return [solidity(sources), !sources.metadata && upload(address, bytecode, stale)];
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

function upload(address, bytecode, why) {
  const chosen = []; // of all attempts, because the files may be in several folders
  function picker(label, attributes) {
    const field = element("input", { type: "file", ...attributes, change: () => chosen.push(...field.files) });
    return element("label", {}, element("small", {}, label), field);
  }
  async function add() {
    if (chosen.length === 0) throw new Error("choose a folder or files first");
    await call("page_addSources", address, await textsFor(bytecode, chosen));
    dispatchEvent(new HashChangeEvent("hashchange")); // the whole view can now be decoded
    return [];
  }
  const fields = [picker("A project's folder", { webkitdirectory: "" }), picker("Or single files", { multiple: "" })];
  const files = ["Or choose files: a full ", code("build-info"), ", or an artifact or the metadata with the ", code(".sol"), " files. "];
  const advice = [`${why} Choose the folder of a forge or hardhat project that has been built. `, files];
  return [paragraph(advice, "If they match the hash in the code, every visitor will see them."), form(fields, "Check and publish", add)];
}
