// An address as the page shows it: in its checksum's case, with a button that copies it, and with its contract's name.
//
// Anybody can call a token "USDC". So a name only ever stands after the address, and a stranger's is in quotes.

import { copyButton } from "../copy.js";
import { element } from "../dom.js";
import { shortened, withChecksum } from "../words.js";
import { nameOf } from "./names.js";
import { code, foreign } from "./parts.js";

/** A link to an account, or with `kind: "token"` to a token. The name follows when it is found. */
export function addressLink(address, { kind = "address", isWhole = false, isNamed = true } = {}) {
  const text = withChecksum(address);
  const link = element("a", { href: `#/${kind}/${text}`, title: text }, code(isWhole ? text : shortened(text)));
  const whole = copyable(link, text);
  if (isNamed) nameOf(address.toLowerCase()).then((name) => name && whole.append(" ", nameTag(name)));
  return whole;
}

export const wholeAddressLink = (address) => addressLink(address, { isWhole: true });

/** An address of 20 or 24 bytes that leads nowhere. */
export function addressText(address) {
  const text = withChecksum(address);
  return copyable(code(text), text);
}

export function nameTag({ text, isWellKnown }) {
  if (isWellKnown) return element("span.name.known", { title: `${text}: a well-known contract` }, foreign(text));
  return element("span.name", { title: `Anybody can choose any name, so check the address. This one is: ${text}` }, foreign(text));
}

function copyable(shown, text) {
  return element("span.address", {}, element("span.digits", {}, shown, copyButton(text, `address ${text}`)));
}
