// The members of the chain: the last certified block, and how far each of them has signed.

import { element, fill, find, write } from "../dom.js";
import { addressLink } from "../explorer/address.js";
import { listed, number, sentence } from "../words.js";

/** Show `network.certification` of an answer of `qp_getCluster`. It is null on a chain without members. */
export function showMembers(certification) {
  find("#members").hidden = !certification;
  if (!certification) return;
  const { finalized, threshold, members, trouble } = certification;
  write(find("#members header span"), `${number(threshold)} of ${members.length} must sign; finalized is block ${number(finalized)}`);
  write(find("#members > div > p"), trouble ? sentence(`this cluster's member doesn't sign: ${trouble}`) : "");
  // Only the states change with every block. The addresses stay, so that their buttons keep the focus.
  const list = find("#members ul");
  const addresses = members.map(({ address }) => address).join();
  if (list.dataset.addresses !== addresses) fill(list, members.map(card)).dataset.addresses = addresses;
  members.forEach((member, index) => showState(list.children[index], member));
}

/** The mood and the words for the line at the top, or null if all members sign. */
export function membersVerdict(certification) {
  const labels = (has) => (certification?.members ?? []).filter(has).map((member) => member.label);
  const [liars, missing] = [labels((member) => member.evidence), labels((member) => member.missing)];
  if (liars.length) return ["bad", `Two histories have been signed by ${listed(liars)}.`];
  if (!missing.length) return null;
  const who = `${listed(missing)} ${missing.length === 1 ? "doesn't" : "don't"} sign`;
  if (certification.members.length - missing.length >= Number(certification.threshold)) return ["warn", `${who}. The other members still certify the blocks.`];
  return ["bad", `${who}, so finality has stalled at block ${number(certification.finalized)}.`];
}

function card({ address }) {
  const title = element("h3", {}, element("span", {}), element("small", {}));
  return element("li", {}, title, element("p.quiet", {}), addressLink(address, { isNamed: false }));
}

function showState(item, { label, signed, missing, otherHistory, evidence }) {
  const [mood, state] = evidence ? ["bad", "has lied"] : otherHistory ? ["bad", "other history"] : missing ? ["bad", "missing"] : missing === null ? ["quiet", "unknown"] : ["good", "signs"];
  const words = Number(signed) ? `Has signed block ${number(signed)}` : "No signature yet";
  write(item.querySelector("h3 span"), label);
  write(item.querySelector("small"), state);
  item.querySelector("small").className = mood;
  write(item.querySelector("p"), words);
}
