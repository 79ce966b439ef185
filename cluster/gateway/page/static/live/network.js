// The cluster's place among clusters: its role, its sources, its lag, and the evidence if the producer has lied.
//
// A source chooses the words of its errors, so they only ever become text.

import { element, fill, find, write } from "../dom.js";
import { addressText } from "../explorer/address.js";
import { counted, number, sentence } from "../words.js";

const follows = (network) => network.role === "follower";

/** Without a producer's address, nobody can follow a chain. */
const isAlone = (network) => !follows(network) && !network.producer;

/** Show `network` of an answer of `qp_getCluster`. */
export function showNetwork(network) {
  const trouble = network.trouble ? sentence(network.trouble) : "";
  document.body.classList.toggle("follower", follows(network));
  find("#lie").hidden = !network.evidence;
  write(find("#accusation"), network.evidence ? trouble : "");

  find("#network").hidden = isAlone(network);
  write(find("#network header span"), follows(network) ? "this cluster checks every block" : "this cluster makes the blocks");
  write(find("#role"), network.role);
  find("#lag").parentElement.hidden = !follows(network);
  write(find("#lag"), lag(network));
  write(find("#followers"), number(network.followers));
  const producer = network.producer ?? "nobody yet";
  if (find("#producer").textContent.toLowerCase() !== producer) fill(find("#producer"), network.producer ? addressText(producer) : producer);
  write(find("#network p"), network.evidence ? "Stopped, because the producer has lied." : trouble);
  const sources = element("ul.sources", { "aria-label": "Sources" }, network.sources.map(source));
  if (!sources.isEqualNode(find("#network .sources"))) find("#network .sources").replaceWith(sources);
}

/** The mood and the words for the line at the top, or null if all is well. */
export function networkVerdict(network) {
  if (network.evidence) return ["bad", "This follower has stopped, because the producer has lied."];
  if (network.trouble) {
    return ["bad", `${follows(network) ? "This follower gets no blocks" : "Nobody can follow"}. ${sentence(network.trouble)}`];
  }
  return network.syncing ? ["warn", `This follower is catching up: ${lag(network)} behind.`] : null;
}

/** What the line at the top begins with while all is well. */
export function roleWords(network) {
  if (isAlone(network)) return "";
  if (follows(network)) return "Follower, in sync. ";
  return Number(network.followers) ? `Producer with ${counted(network.followers, "follower")}. ` : "Producer. ";
}

/** Only the current source says how long the chain is. */
function lag(network) {
  return network.sources.some((source) => source.current && !source.trouble) ? counted(network.lag, "block") : "unknown";
}

function source({ url, current, block, trouble }) {
  const [mood, state] = trouble ? ["bad", "unusable"] : current ? ["good", "in use"] : ["quiet", "in reserve"];
  const note = element(`small.${mood}`, {}, state);
  const words = trouble ? sentence(trouble) : `Source, at block ${number(block)}`;
  return element("li", {}, element("h3", {}, element("span", {}, url), note), element("p.quiet", {}, words));
}
