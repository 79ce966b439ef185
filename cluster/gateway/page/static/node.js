// The WebSocket to the node. It connects again by itself, and is closed while nobody can see the page.

import { number } from "./words.js";

const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 3_000;
const ANSWER_TIMEOUT_MS = 30_000;
const SILENCE_MS_MAX = 10_000; // the page asks something every two seconds, so such a connection is dead
const PRUNED_HISTORY = 4444;
const REQUEST_BYTES_MAX = 5 * 2 ** 20; // the node hangs up on more
const BATCH_MAX = 100; // a page of a list fits, and no answer waits for many others
const RESPONSE_TOO_LARGE = -32003;

export const nodeUrl = new URL(".", location.href).href;

const requests = new Map();
const subscriptions = new Map();
let socket = null;
let lastId = 0;
/** The ids of the requests for the next batches. */
const gathered = [];

/** The result of a request. Without a connection, it waits for the next one. Throws the node's error, with its code and data. */
export const call = (method, ...params) => request(method, params, (id) => socket.send(requests.get(id).text));

/** A `call` that only reads, and goes in one batch with the others of this moment. It is for what many rows ask. */
export function batched(method, ...params) {
  const gather = (id) => gathered.push(id) === 1 && setTimeout(sendGathered);
  return request(method, params, gather).catch((error) => {
    if (error.code === RESPONSE_TOO_LARGE) return call(method, ...params); // alone, it may be far larger
    throw error;
  });
}

function sendGathered() {
  const texts = gathered.splice(0).flatMap((id) => requests.get(id)?.text ?? []);
  while (texts.length > 0 && socket?.readyState === WebSocket.OPEN) socket.send(`[${texts.splice(0, BATCH_MAX)}]`);
}

function request(method, params, send) {
  const id = ++lastId;
  const text = JSON.stringify({ jsonrpc: "2.0", id, method, params });
  let timer;
  return new Promise((resolve, reject) => {
    if (new TextEncoder().encode(text).length >= REQUEST_BYTES_MAX) throw new Error("that is more than 5 MiB");
    timer = setTimeout(() => reject(new Error("the node doesn't answer")), ANSWER_TIMEOUT_MS);
    requests.set(id, { text, resolve, reject });
    if (socket?.readyState === WebSocket.OPEN) send(id);
  }).finally(() => {
    clearTimeout(timer);
    requests.delete(id);
  });
}

/** Listen to a subject for as long as this connection lasts. */
export async function subscribe(subject, listener) {
  subscriptions.set(await call("qp_subscribe", subject), listener);
}

/** Stay connected. `begin` runs for each new connection; if it fails, that counts as lost, too. */
export function stayConnected(begin, lost) {
  let retryMs = RETRY_MS_MIN;
  let timer;

  function after(delayMs, action) {
    clearTimeout(timer);
    timer = setTimeout(action, delayMs);
  }

  function connect() {
    const mine = (socket = new WebSocket(nodeUrl.replace(/^http/, "ws")));
    const fail = (reason) => {
      if (socket !== mine) return;
      hangUp();
      lost(reason);
      after(retryMs, connect);
      retryMs = Math.min(2 * retryMs, RETRY_MS_MAX);
    };
    const expectNews = () => after(SILENCE_MS_MAX, () => fail("the node doesn't answer"));
    expectNews();
    mine.onclose = () => fail("the node can't be reached");
    mine.onmessage = ({ data }) => {
      expectNews();
      [JSON.parse(data)].flat().forEach(take);
    };
    mine.onopen = () => {
      for (const { text } of requests.values()) mine.send(text);
      begin().then(() => (retryMs = RETRY_MS_MIN), (error) => fail(error.message));
    };
  }

  document.addEventListener("visibilitychange", () => {
    clearTimeout(timer);
    if (socket) hangUp();
    if (!document.hidden) connect();
  });
  if (!document.hidden) connect();
}

function hangUp() {
  socket.close();
  socket = null;
  subscriptions.clear();
  for (const { reject } of requests.values()) reject(new Error("the connection to the node was lost"));
}

function take({ id, params, result, error }) {
  if (params) subscriptions.get(params.subscription)?.(params.result);
  else if (error) requests.get(id)?.reject(Object.assign(new Error(wordsOf(error)), { code: error.code, data: error.data }));
  else requests.get(id)?.resolve(result);
}

function wordsOf({ code, message, data }) {
  return code === PRUNED_HISTORY && data ? `${message}: the oldest block is ${number(data)}` : message;
}
