// Inputs, results, errors and events as people read them. Each function returns null if no signature fits the data.

import { element } from "../dom.js";
import { number } from "../words.js";
import { decode, typeOf } from "./abi.js";
import { addressLink } from "./address.js";
import { SELECTOR_END } from "./interfaces.js";
import { code, foreign, shortName, visible } from "./parts.js";

const DIGITS_SHOWN = 130;
const HASH = typeOf({ type: "bytes32" });

/** What the checks that Solidity builds in have found. Lua uses the same codes. */
const PANICS = new Map([
  [0x00n, "a check of the compiler has failed"],
  [0x01n, "an assertion has failed"],
  [0x11n, "arithmetic overflow or underflow"],
  [0x12n, "division or modulo by zero"],
  [0x21n, "a number is no value of its enum"],
  [0x22n, "a byte array in storage is wrongly encoded"],
  [0x31n, "pop() on an empty array"],
  [0x32n, "an index is out of bounds"],
  [0x41n, "too much memory, or too large an array"],
  [0x51n, "a function variable was called before it was set"],
]);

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
    if (signature.text === "Panic(uint256)") return panic(values[0]);
    return signature.text === "Error(string)" ? foreign(visible(values[0])) : applied(signature, values);
  });
}

export function decodedEvent(signatures, { topics: [first = "", ...topics], data }) {
  return firstFitting(signatures, "event", first, (signature) => {
    // A topic has only the hash of a value that is no single word.
    const isHashed = ({ indexed, words, kind }) => indexed && (words !== 1 || kind === "list" || kind === "tuple");
    const inputs = signature.inputs.map((input) => (isHashed(input) ? { ...HASH, name: `hash of ${input.name}`, indexed: true } : input));
    const [indexed, others] = [true, false].map((wanted) => inputs.filter((input) => Boolean(input.indexed) === wanted));
    if (indexed.length !== topics.length) return null;
    const inTopics = decode(indexed, topics.map((topic) => topic.slice(2)).join(""));
    const inData = decode(others, data.slice(2));
    return applied({ ...signature, inputs }, inputs.map((input) => (input.indexed ? inTopics : inData).shift()));
  });
}

/** The start of some bytes. */
export const someBytes = (data) => code(data.length > DIGITS_SHOWN ? `${data.slice(0, DIGITS_SHOWN)}…` : data);

function panic(cause) {
  const words = PANICS.get(cause) ?? "a code that Solidity doesn't use";
  return element("span", {}, element("b", {}, "Panic"), `: ${words} (0x${cause.toString(16).padStart(2, "0")})`);
}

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
  if (type.kind === "tuple") return ["(", named(type.parts, value), ")"];
  if (type.kind === "list") {
    const more = value.length - value.elements.length;
    return ["[", named(value.elements.map(() => type.element), value.elements), more > 0 && `, and ${number(more)} more`, "]"];
  }
  if (type.kind === "address") return addressLink(value);
  if (type.kind === "string") return foreign(visible(JSON.stringify(value)));
  return typeof value === "string" ? someBytes(value) : String(value);
}
