// Searches the logs of all kept blocks, and shows them.

import { age } from "../age.js";
import { element } from "../dom.js";
import { call } from "../node.js";
import { hex } from "../words.js";
import { addressLink } from "./address.js";
import { decodedEvent } from "./decoded.js";
import { signaturesOf } from "./interfaces.js";
import { methodTagOf } from "./method.js";
import { PAGE_SIZE, blockLink, bytes, link, oldestBlock } from "./parts.js";

const FIRST_WINDOW = 64; // blocks. A busy token has too many logs for a wide search
const GROWTH = 8;
const PRUNING_MARGIN = 8; // blocks that may be pruned during a search
const LIMIT_EXCEEDED = -32005;

/** The first and the last block that can be searched. */
export async function keptRange() {
  const [head, oldest] = await Promise.all([call("eth_blockNumber").then(Number), oldestBlock()]);
  return [oldest && Math.min(head, oldest + PRUNING_MARGIN), head];
}

/** The logs of a range as { logs }; or, if there are too many, { last }: the end of a shorter one that works. */
export async function search(filter, first, last) {
  try {
    return { logs: await call("eth_getLogs", { ...filter, fromBlock: hex(first), toBlock: hex(last) }) };
  } catch (error) {
    if (error.code !== LIMIT_EXCEEDED || !(Number(error.data?.to) < last)) throw error;
    return { last: Math.max(first, Number(error.data.to)) };
  }
}

/** Pages of the logs that match any of some filters, the newest first, for `table` or `list`. `show` makes a row. */
export function newestLogs(filters, show, isWanted = () => true) {
  let [waiting, size, last] = [[], FIRST_WINDOW, null];
  return async () => {
    const [floor, head] = await keptRange();
    last ??= head;
    while (waiting.length <= PAGE_SIZE && last >= floor) {
      const first = Math.max(floor, last - size + 1);
      const answers = await Promise.all(filters.map((filter) => search(filter, first, last)));
      const refused = answers.find(({ logs }) => !logs);
      if (refused && first === last) throw new Error(`block ${last} has too many logs`);
      if (refused) {
        size = Math.min(refused.last - first + 1, Math.ceil((last - first + 1) / 2));
        continue;
      }
      const found = newestFirst(answers.flatMap(({ logs }) => logs));
      waiting = waiting.concat(found.filter(isWanted));
      last = first - 1;
      if (found.length < PAGE_SIZE) size *= GROWTH;
    }
    return { rows: await Promise.all(waiting.splice(0, PAGE_SIZE).map(show)), hasMore: waiting.length > 0 || last >= floor };
  };
}

/** An item of a list "ol.logs". It begins with its contract, or with its place on the chain. */
export async function logItem(log, { withPlace = false } = {}) {
  const { address, topics, data, blockNumber, blockTimestamp, transactionHash } = log;
  const raw = bytes([...topics.map((topic, index) => `topic ${index}  ${topic}`), `data     ${data}`].join("\n"));
  const [signatures, method] = await Promise.all([signaturesOf(address), withPlace && methodTagOf(transactionHash)]);
  const decoded = decodedEvent(signatures, log);
  const heading = withPlace ? [link("tx", transactionHash), method, blockLink(blockNumber), age(blockTimestamp)] : addressLink(address);
  const content = decoded ? [element("p", {}, decoded), element("details", {}, element("summary.quiet", {}, "Topics and data"), raw)] : raw;
  return element("li", {}, element("header", {}, heading), content);
}

/** Without repetitions: a log may match two filters. */
function newestFirst(logs) {
  const byPlace = new Map(logs.map((log) => [`${log.blockNumber} ${log.logIndex}`, log]));
  return [...byPlace.values()].sort((one, other) => other.blockNumber - one.blockNumber || other.logIndex - one.logIndex);
}
