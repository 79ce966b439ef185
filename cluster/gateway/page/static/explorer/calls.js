// A transaction's call tree, with the shard in which each called account lives.

import { element } from "../dom.js";
import { call } from "../node.js";
import { ether, number } from "../words.js";
import { addressLink } from "./address.js";
import { decodedCall, decodedError, someBytes } from "./decoded.js";
import { STANDARD, signaturesOf } from "./interfaces.js";
import { PRECOMPILES_END } from "./names.js";
import { inPages, list, paragraph, shardName } from "./parts.js";

const INDENTS_MAX = 8; // deeper calls would have no room on a phone, so they show their depth as a number

/** `shardOf` returns the shard of an address. */
export async function callTree(trace, executedIn, shardOf) {
  const calls = flattened(trace);
  async function item({ type, to, value, gasUsed, input, output, error, depth }) {
    const isCreation = type.startsWith("CREATE");
    const isAccount = to && BigInt(to) > PRECOMPILES_END; // precompiles run in any shard
    const [shardId, signatures] = isAccount ? await Promise.all([shardOf(to), signaturesOf(to)]) : [executedIn, []];
    const decoded = isCreation ? null : decodedCall(signatures, input);
    const heading = [
      shardName(shardId),
      element("span.quiet", {}, depth > INDENTS_MAX && `depth ${depth}: `, type.toLowerCase()),
      to && addressLink(to),
      BigInt(value ?? 0) > 0n && element("span", {}, ether(value)),
      element("small", {}, `${number(gasUsed)} gas`),
    ];
    const lines = [
      decoded?.shown ?? (!isCreation && input !== "0x" && someBytes(input)),
      error && element("span.bad", {}, error, output && [": ", (await failureOf(calls, output)) ?? someBytes(output)]),
      !error && !isCreation && output && ["→ ", decoded?.results(output) ?? someBytes(output)],
    ];
    const place = { "--depth": Math.min(depth, INDENTS_MAX), "aria-level": depth + 1 };
    return element("li", place, element("header", {}, heading), lines.filter(Boolean).map((line) => element("p", {}, line)));
  }
  return [
    paragraph(`All of them ran in shard ${Number(executedIn)}. Each shows the shard in which its target lives.`),
    await list("ol.calls", inPages(calls, item)),
  ];
}

export const traceOf = (hash) => call("debug_traceTransaction", hash, { tracer: "callTracer" });

/** The calls in the order in which they began, each with its depth. */
export function flattened(trace) {
  const [calls, waiting] = [[], [{ ...trace, depth: 0 }]];
  while (waiting.length > 0) {
    const next = waiting.pop();
    calls.push(next);
    for (const inner of next.calls?.toReversed() ?? []) waiting.push({ ...inner, depth: next.depth + 1 });
  }
  return calls;
}

/** Revert data, decoded. Callers pass it on, so the error is known to the last or the first call that ends with it. */
export async function failureOf(calls, data) {
  const failed = calls.filter(({ to, error, output }) => to && error && output === data);
  const targets = failed.length ? [failed.at(-1).to, failed[0].to] : [];
  return decodedError([...(await Promise.all(targets.map(signaturesOf))).flat(), ...STANDARD], data);
}
