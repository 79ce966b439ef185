// Inputs, results, errors and events as people read them. Each function returns null if no signature fits the data.

import { element } from "../dom.js";
import { number } from "../words.js";
import { decode, typeOf } from "./abi.js";
import { code, foreign, link, visible } from "./parts.js";

const SELECTOR_END = 10;
const DIGITS_SHOWN = 130;
const NAME_MAX = 60;
const HASH = typeOf({ type: "bytes32" });

/** A call's input, and a function that shows its output. */
export function decodedCall(signatures, input) {
  return firstFitting(signatures, "function", input.slice(0, SELECTOR_END), (signature) => ({
    shown: applied(signature, decode(signature.inputs, input.slice(SELECTOR_END))),
    results: (output) => decodedResults(signature, output),
  }));
}

export function decodedResults({ outputs }, output) {
  return attempt(() => (outputs.length ? element("code.values", {}, named(outputs, decode(outputs, output.slice(2)))) : null));
}

export function decodedError(signatures, data) {
  return firstFitting(signatures, "error", data.slice(0, SELECTOR_END), (signature) => {
    const values = decode(signature.inputs, data.slice(SELECTOR_END));
    return data.startsWith("0x08c379a0") ? foreign(visible(values[0])) : applied(signature, values); // Error(string)
  });
}

export function decodedEvent(signatures, { topics: [first = "", ...topics], data }) {
  return firstFitting(signatures, "event", first, (signature) => {
    // A topic has only the hash of a value that is no single word.
    const isHashed = ({ indexed, words, kind }) => indexed && (words !== 1 || kind === "list" || kind === "tuple");
    const inputs = signature.inputs.map((each) => (isHashed(each) ? { ...HASH, name: `hash of ${each.name}`, indexed: true } : each));
    const [indexed, others] = [true, false].map((wanted) => inputs.filter((each) => Boolean(each.indexed) === wanted));
    if (indexed.length !== topics.length) return null;
    const inTopics = decode(indexed, topics.map((each) => each.slice(2)).join(""));
    const inData = decode(others, data.slice(2));
    return applied({ ...signature, inputs }, inputs.map((each) => (each.indexed ? inTopics : inData).shift()));
  });
}

/** The start of some bytes. */
export const someBytes = (data) => code(data.length > DIGITS_SHOWN ? `${data.slice(0, DIGITS_SHOWN)}…` : data);

export const shortName = (name) => foreign(visible(name.slice(0, NAME_MAX)));

function attempt(make) {
  try {
    return make();
  } catch {
    return null;
  }
}

function firstFitting(signatures, kind, prefix, make) {
  if (prefix.length < SELECTOR_END) return null;
  for (const signature of signatures) {
    const made = signature.kind === kind && signature.hash.startsWith(prefix) && attempt(() => make(signature));
    if (made) return made;
  }
  return null;
}

function applied({ name, inputs }, values) {
  return element("code.values", {}, element("b", {}, shortName(name)), "(", named(inputs, values), ")");
}

function named(types, values) {
  const label = ({ name }) => name && element("span.quiet", {}, shortName(name), ": ");
  return types.map((type, index) => [index > 0 && ", ", label(type), shown(type, values[index])]);
}

function shown(type, value) {
  if (type.kind === "tuple") return ["(", named(type.members, value), ")"];
  if (type.kind === "list") {
    const more = value.length - value.elements.length;
    return ["[", named(value.elements.map(() => type.element), value.elements), more > 0 && `, and ${number(more)} more`, "]"];
  }
  if (type.kind === "address") return link("address", value);
  if (type.kind === "string") return foreign(visible(JSON.stringify(value)));
  return typeof value === "string" ? someBytes(value) : String(value);
}
