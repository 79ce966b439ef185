// Numbers, amounts and lists as people read them. Amounts never pass through floating point.

const grouped = new Intl.NumberFormat("en");

export const number = (value) => grouped.format(typeof value === "string" ? BigInt(value) : value);

export const hex = (value) => `0x${BigInt(value).toString(16)}`;

export const counted = (count, noun) => `${number(count)} ${noun}${Number(count) === 1 ? "" : "s"}`;

export const shortened = (text) => `${text.slice(0, 8)}…${text.slice(-4)}`;

export const duration = (ms) => (ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`);

export const timeOfDay = (seconds) => new Date(seconds * 1000).toLocaleTimeString();

export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1).replace(/\.?$/, ".");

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
