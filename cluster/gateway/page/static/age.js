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
  for (const time of document.querySelectorAll("time")) write(time, ago(Number(time.dataset.seconds)));
}, 1000);
