// What the master has moved or split by itself, and why.

import { element, find, write } from "../dom.js";
import { sentence, timeOfDay } from "../words.js";

/** Show the field `autopilot` of `qp_getCluster`. One that is paused and has done nothing gets no card. */
export function showAutopilot(autopilot) {
  find("#autopilot").hidden = !(autopilot?.on || autopilot?.steps.length);
  if (find("#autopilot").hidden) return;
  const { on, maxShards, waiting, steps } = autopilot;
  const splits = Number(maxShards) ? `, up to ${Number(maxShards)} shards` : "";
  write(find("#autopilot header span"), on ? `on${splits}` : "paused");
  const note = waiting ? `Waiting: ${waiting}` : !steps.length && "Nothing had to move so far";
  const details = element("div", {}, [
    note && element("p", {}, sentence(note)),
    element("ol", { "aria-label": "Last steps" }, steps.toReversed().map(step)),
  ]);
  if (!details.isEqualNode(find("#autopilot > div"))) find("#autopilot > div").replaceWith(details);
}

function step({ time, action, reason, error }) {
  const failure = error && element("span.bad", {}, ` Not done: ${error}.`);
  const words = element("span", {}, sentence(`${action}, because ${reason}`), failure);
  return element("li", {}, element("time.quiet", {}, timeOfDay(time)), words);
}
