// Numbers, amounts, times, addresses and lists as people read them. Amounts never pass through floating point.

import { hashOfText } from "./keccak.js";

const grouped = new Intl.NumberFormat("en");
const AGE_UNITS = [[365 * 86_400, "year"], [86_400, "day"], [3_600, "h"], [60, "min"], [1, "s"]];
const CLOCK_SKEW_S = 5; // the node's clock may be a little ahead of the visitor's

export const number = (value) => grouped.format(typeof value === "string" ? BigInt(value) : value);

export const hex = (value) => `0x${BigInt(value).toString(16)}`;

export const counted = (count, noun) => `${number(count)} ${noun}${Number(count) === 1 ? "" : "s"}`;

export const shortened = (text) => `${text.slice(0, 8)}…${text.slice(-4)}`;

export const duration = (ms) => (ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`);

export const timeOfDay = (seconds) => new Date(seconds * 1000).toLocaleTimeString();

export const moment = (seconds) => new Date(seconds * 1000).toLocaleString(undefined, { timeZoneName: "short" });

/** Such as "3 min ago". The time of a development chain can be in the future. */
export function ago(seconds) {
  const past = Date.now() / 1000 - seconds;
  if (past > -CLOCK_SKEW_S && past < 1) return "just now";
  const [size, unit] = AGE_UNITS.find(([unitS]) => Math.abs(past) >= unitS);
  const count = Math.floor(Math.abs(past) / size);
  const span = size >= 86_400 ? counted(count, unit) : `${count} ${unit}`;
  return past > 0 ? `${span} ago` : `in ${span}`;
}

/** An address in the mixed case of EIP-55. One of 24 bytes keeps its shard key in small letters, as the node writes it. */
export function withChecksum(address) {
  const digits = address.slice(2).toLowerCase();
  const marks = hashOfText(digits.slice(0, 40)).slice(2, 42);
  return `0x${digits.replace(/[a-f]/g, (letter, index) => (marks[index] >= "8" ? letter.toUpperCase() : letter))}`;
}

/** A message, often the node's, with a capital, a full stop, and checksums in its addresses. */
export function sentence(text) {
  const checked = text.replace(/\b0x[\da-f]{40}(?:[\da-f]{8})?\b/g, withChecksum);
  return checked.charAt(0).toUpperCase() + checked.slice(1).replace(/\.?$/, ".");
}

export const sum = (values) => values.reduce((total, value) => total + value, 0);

/** An amount in its smallest unit as a decimal number. "…" says that digits were left out. */
export function decimal(amount, decimals, digitsMax = decimals) {
  const unit = 10n ** BigInt(decimals);
  const fraction = (BigInt(amount) % unit).toString().padStart(decimals, "0").replace(/0+$/, "");
  const shown = fraction.length > digitsMax ? `${fraction.slice(0, digitsMax)}…` : fraction;
  return number(BigInt(amount) / unit) + (shown && `.${shown}`);
}

export const gwei = (wei, digitsMax) => `${decimal(wei, 9, digitsMax)} gwei`;

export function ether(wei, digitsMax) {
  const isTiny = BigInt(wei) > 0n && BigInt(wei) < 10n ** 9n;
  return isTiny ? `${number(wei)} wei` : `${decimal(wei, 18, digitsMax)} ETH`;
}

/** "a, b and c", or the first few and how many more. */
export function listed(names) {
  const shown = names.length > 6 ? [...names.slice(0, 5), `${names.length - 5} more`] : names;
  return new Intl.ListFormat("en-GB").format(shown.map(String));
}
