// The members of the chain: the last certified block, and how far each of them has signed.

import { element, find, write } from "../dom.js";
import { listed, number, sentence } from "../words.js";

/** Show `network.certification` of an answer of `qp_getCluster`. It is null on a chain without members. */
export function showMembers(certification) {
  find("#members").hidden = !certification;
  if (!certification) return;
  const { finalized, threshold, members, trouble } = certification;
  write(find("#members header span"), `${number(threshold)} of ${members.length} must sign; finalized is block ${number(finalized)}`);
  write(find("#members > div > p"), trouble ? sentence(`this cluster's member doesn't sign: ${trouble}`) : "");
  const list = element("ul.sources", { "aria-label": "Members" }, members.map(member));
  if (!list.isEqualNode(find("#members ul"))) find("#members ul").replaceWith(list);
}

/** The mood and the words for the line at the top, or null if all members sign. */
export function membersVerdict(certification) {
  const labels = (has) => (certification?.members ?? []).filter(has).map((each) => each.label);
  const [liars, missing] = [labels((each) => each.evidence), labels((each) => each.missing)];
  if (liars.length) return ["bad", `Two histories have been signed by ${listed(liars)}.`];
  if (!missing.length) return null;
  const who = `${listed(missing)} ${missing.length === 1 ? "doesn't" : "don't"} sign`;
  if (certification.members.length - missing.length >= Number(certification.threshold)) return ["warn", `${who}. The other members still certify the blocks.`];
  return ["bad", `${who}, so finalized stands still at block ${number(certification.finalized)}.`];
}

function member({ address, label, signed, missing, otherHistory, evidence }) {
  const [mood, state] = evidence ? ["bad", "has lied"] : otherHistory ? ["bad", "other history"] : missing ? ["bad", "missing"] : missing === null ? ["quiet", "unknown"] : ["good", "signs"];
  const words = Number(signed) ? `Has signed block ${number(signed)}` : "No signature yet";
  const title = element("h3", {}, element("span", { title: address }, label), element(`small.${mood}`, {}, state));
  return element("li", {}, title, element("p.quiet", {}, words));
}
