// How long ago something was. Ages on the page keep counting, and have the exact time as their title.

import { element, write } from "./dom.js";
import { ago, moment } from "./words.js";

/** `timestamp`: seconds since 1970. */
export function age(timestamp) {
  const seconds = Number(timestamp);
  return element("time", { "data-seconds": seconds, title: moment(seconds) }, ago(seconds));
}

setInterval(() => {
  if (document.hidden) return;
  for (const each of document.querySelectorAll("time")) write(each, ago(Number(each.dataset.seconds)));
}, 1000);
