// Solidity's ABI: values as bytes. Contracts choose both the types and the data, so decoding has limits.

const WORD_DIGITS = 64;
const VALUES_MAX = 2_000; // in one decoding. Lists can share their data, so its size is no limit
const ELEMENTS_MAX = 50; // decoded of each list
const DEPTH_MAX = 8;
const TEXT_BYTES_MAX = 1_000;

export const bytesOf = (digits) => Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));

/** Bytes in hex as UTF-8. */
export const readText = (digits) => new TextDecoder().decode(bytesOf(digits));

/** A number or an address as 64 digits. */
export const word = (number) => BigInt.asUintN(256, BigInt(number)).toString(16).padStart(WORD_DIGITS, "0");

export const topicOf = (address) => `0x${word(address)}`;

export const wordCount = (data) => Math.floor((data.length - 2) / WORD_DIGITS);

/** A word of some data as a number; null if the data is too short. */
export function readWord(data, index = 0) {
  return index < wordCount(data) ? BigInt(`0x${data.slice(2 + index * WORD_DIGITS, 2 + (index + 1) * WORD_DIGITS)}`) : null;
}

/** The type of a parameter in solc's JSON, with its canonical `text`. Throws if it is none. */
export function typeOf({ name = "", type, components, indexed = false }, depth = 0) {
  if (depth > DEPTH_MAX || type.length > 100) throw new Error("a type is nested too deeply");
  const named = { name: String(name), indexed };
  const [, inner, count] = type.match(/^(.+)\[(\d*)\]$/) ?? [];
  if (inner) {
    const element = typeOf({ type: inner, components }, depth + 1);
    const length = count ? Number(count) : null;
    const words = count && element.words ? length * element.words : null;
    return { ...named, kind: "list", text: `${element.text}[${count}]`, element, length, words };
  }
  if (type === "tuple") {
    const parts = components.map((component) => typeOf(component, depth + 1));
    const words = parts.every((part) => part.words) ? parts.reduce((total, part) => total + part.words, 0) : null;
    return { ...named, kind: "tuple", text: `(${parts.map((part) => part.text)})`, parts, words };
  }
  if (type === "string" || type === "bytes") return { ...named, kind: type, text: type, words: null };
  const [, kind, size] = type.match(/^(address|bool|function|u?int|bytes)(\d{0,3})$/);
  if (kind.endsWith("int")) return { ...named, kind, text: kind + (size || 256), bits: Number(size || 256), words: 1 };
  if (kind === "bytes" || kind === "function") return { ...named, kind: "fixed", text: type, size: Number(size || 24), words: 1 };
  return { ...named, kind, text: type, words: 1 };
}

/** The values of these types in hex digits. A list is { elements, length }, and may lack the later ones. Throws. */
export function decode(types, digits) {
  let left = VALUES_MAX;

  function bytesAt(offset, size) {
    if (2 * (offset + size) > digits.length) throw new Error("the data is too short");
    return digits.slice(2 * offset, 2 * (offset + size));
  }

  const numberAt = (offset) => Number(`0x${bytesAt(offset, 32)}`);

  function sequence(parts, start) {
    let head = start;
    return parts.map((type) => {
      const offset = type.words ? head : start + numberAt(head);
      head += 32 * (type.words || 1);
      return value(type, offset);
    });
  }

  function value(type, offset) {
    if (--left < 0) throw new Error("there are too many values");
    if (type.kind === "tuple") return sequence(type.parts, offset);
    if (type.kind === "list") {
      const [length, start] = type.length === null ? [numberAt(offset), offset + 32] : [type.length, offset];
      bytesAt(start, 32 * length);
      return { elements: sequence(Array(Math.min(length, ELEMENTS_MAX)).fill(type.element), start), length };
    }
    if (type.words) return decodeWord(type, bytesAt(offset, 32));
    const found = bytesAt(offset + 32, numberAt(offset));
    if (type.kind === "bytes") return `0x${found}`;
    return readText(found.slice(0, 2 * TEXT_BYTES_MAX)) + (found.length > 2 * TEXT_BYTES_MAX ? "…" : "");
  }

  return sequence(types, 0);
}

/** The hex digits of values as a user has typed them: texts, and arrays for lists and tuples. Throws. */
export function encode(types, values) {
  if (!Array.isArray(values) || values.length !== types.length) throw new Error(`expected a list of ${types.length} values`);
  let offset = types.reduce((total, type) => total + 32 * (type.words || 1), 0);
  let [heads, tails] = ["", ""];
  types.forEach((type, index) => {
    const digits = encodeValue(type, values[index]);
    heads += type.words ? digits : word(offset);
    if (type.words) return;
    tails += digits;
    offset += digits.length / 2;
  });
  return heads + tails;
}

const padded = (digits) => digits.padEnd(Math.ceil(digits.length / WORD_DIGITS) * WORD_DIGITS, "0");

const utf8Digits = (text) => Array.from(new TextEncoder().encode(text), (byte) => byte.toString(16).padStart(2, "0")).join("");

/** Bits where none may be mean that the data is of another type. */
function decodeWord(type, digits) {
  const number = BigInt(`0x${digits}`);
  const readers = {
    address: () => `0x${digits.slice(-40)}`,
    bool: () => number !== 0n,
    fixed: () => `0x${digits.slice(0, 2 * type.size)}`,
    int: () => BigInt.asIntN(type.bits, number),
    uint: () => BigInt.asUintN(type.bits, number),
  };
  const found = readers[type.kind]();
  if (encodeValue(type, String(found)) !== digits) throw new Error(`a value is no ${type.text}`);
  return found;
}

function encodeValue(type, value) {
  if (type.kind === "tuple") return encode(type.parts, value);
  if (type.kind === "list") {
    if (!Array.isArray(value) || (type.length ?? value.length) !== value.length) throw new Error(`expected a list: ${type.text}`);
    return (type.length === null ? word(value.length) : "") + encode(value.map(() => type.element), value);
  }
  if (typeof value === "number" && !Number.isSafeInteger(value)) throw new Error("write large numbers in quotes");
  const text = type.kind === "string" ? String(value) : String(value).trim();
  const digits = encodeText(type, text);
  if (!digits) throw new Error(`the value "${text}" is no ${type.text}`);
  return digits;
}

/** Null if the text is no such value. */
function encodeText({ kind, bits, size }, text) {
  if (kind === "bool") return /^(true|false)$/.test(text) ? word(text === "true") : null;
  if (kind === "address") return /^0x[\da-f]{40}$/i.test(text) ? word(text) : null;
  if (bits) {
    const fit = kind === "int" ? BigInt.asIntN : BigInt.asUintN;
    return /^(-?\d+|0x[\da-f]+)$/i.test(text) && fit(bits, BigInt(text)) === BigInt(text) ? word(text) : null;
  }
  if (kind !== "string" && !/^0x([\da-f]{2})*$/i.test(text)) return null;
  const digits = kind === "string" ? utf8Digits(text) : text.slice(2);
  if (kind === "fixed") return digits.length === 2 * size ? padded(digits) : null;
  return word(digits.length / 2) + padded(digits);
}
