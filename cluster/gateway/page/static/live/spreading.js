// The contract whose storage is being spread over all shards, and why.

import { element, find, write } from "../dom.js";
import { counted, sentence } from "../words.js";

/** Show the field `spreading` of `qp_getCluster`. The card appears only while there is something to tell. */
export function showSpreading(spreading) {
  const { current, candidates = [] } = spreading ?? {};
  find("#spreading").hidden = !(current || candidates.length);
  if (find("#spreading").hidden) return;
  write(find("#spreading header span"), current ? current.stage : "watching");
  const others = candidates.length > 1 ? ` and ${counted(candidates.length - 1, "other contract")}` : "";
  const lines = [
    current && `${current.contract} ${current.text}`,
    current?.reason && `The reason: ${current.reason}`,
    current?.waitsFor && `This waits for ${current.waitsFor}`,
    candidates[0] && `${candidates[0]}${others} will be spread ${current ? "next, if this load lasts" : "if this load lasts for a minute"}`,
  ];
  const details = element("div", {}, lines.filter(Boolean).map((line) => element("p", {}, sentence(line))));
  if (!details.isEqualNode(find("#spreading > div"))) find("#spreading > div").replaceWith(details);
}
