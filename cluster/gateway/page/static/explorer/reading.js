// Reads a contract: calls the functions that change nothing, at the latest block.

import { element } from "../dom.js";
import { call } from "../node.js";
import { encode } from "./abi.js";
import { decodedError, decodedResults, someBytes } from "./decoded.js";
import { PAGE_SIZE, form, later, paragraph, shortName } from "./parts.js";
import { CALL_GAS } from "./token.js";

export function reading(address, signatures) {
  const views = new Map(signatures.filter((signature) => signature.kind === "function" && signature.isView).map((signature) => [signature.hash, signature]));
  if (views.size === 0) return paragraph("No function to read is known. A contract's sources name them.");

  async function read(signature, values, gas) {
    const data = signature.hash.slice(0, 10) + encode(signature.inputs, values);
    try {
      const output = await call("eth_call", { to: address, data, gas });
      return decodedResults(signature, output) ?? someBytes(output);
    } catch (error) {
      const reason = typeof error.data === "string" && decodedError(signatures, error.data);
      return reason ? element("span.bad", {}, "It reverts: ", reason) : element("span.bad", {}, error.message);
    }
  }

  function entry(signature, index) {
    const fields = signature.inputs.map(fieldFor);
    const ask = async () => read(signature, signature.inputs.map((type, place) => valueIn(fields[place], type)));
    const answer = fields.length === 0 && index < PAGE_SIZE ? later(read(signature, [], CALL_GAS)) : form(fields, "Read", ask);
    return [element("dt", {}, element("code", {}, shortName(signature.name))), element("dd", {}, answer)];
  }

  const simplestFirst = [...views.values()].sort((one, other) => one.inputs.length - other.inputs.length);
  return element("dl.reading", {}, simplestFirst.map(entry));
}

function fieldFor({ name, text }) {
  const label = (name ? `${name}: ${text}` : text).slice(0, 200);
  return element("input", { placeholder: label, title: label, "aria-label": label, spellcheck: false, autocapitalize: "off" });
}

function valueIn({ value }, { kind, text }) {
  if (kind !== "list" && kind !== "tuple") return value;
  try {
    return JSON.parse(value);
  } catch {
    throw new Error(`write a ${text} in JSON, such as ["0x…", "12"]`);
  }
}
