// Every user has a client of its own with the default options, sends one transaction, and waits for the receipt.
// The job comes on standard input, and the figures go to standard output.
import { json } from "node:stream/consumers";

// Further users arrive when these have sent. So some wait while others prepare, as on a busy chain.
const PREPARING = 50;

const { library, url, chainId, orders } = await json(process.stdin);
const [counts, waits, waiting] = [{}, [], []];
const count = (name) => (counts[name] = (counts[name] ?? 0) + 1);

function countRequest(payload) {
  count("HTTP requests");
  for (const { method, params } of [payload].flat()) {
    count(method.startsWith("eth_getBlockBy") && params[1] ? `${method}, with transactions` : method);
  }
}

// Each returns a function that sends. That returns one which waits, and says whether the transaction has succeeded.
const senders = {
  async viem() {
    const { createWalletClient, http, publicActions } = await import("viem");
    const { privateKeyToAccount } = await import("viem/accounts");
    const { fetch } = globalThis;
    globalThis.fetch = (to, request) => (countRequest(JSON.parse(request.body)), fetch(to, request));
    return async (key, to, data) => {
      const options = { account: privateKeyToAccount(key), chain: { id: chainId }, transport: http(url) };
      const client = createWalletClient(options).extend(publicActions);
      const hash = await client.sendTransaction({ to, data });
      return async () => (await client.waitForTransactionReceipt({ hash })).status === "success";
    };
  },
  async ethers() {
    const { JsonRpcProvider, Wallet } = await import("ethers");
    const { _send } = JsonRpcProvider.prototype;
    JsonRpcProvider.prototype._send = function (payload) {
      countRequest(payload);
      return _send.call(this, payload);
    };
    return async (key, to, data) => {
      const sent = await new Wallet(key, new JsonRpcProvider(url)).sendTransaction({ to, data });
      return () => sent.wait().then(Boolean, (error) => (error.receipt ? false : Promise.reject(error)));
    };
  },
};

const send = await senders[library]();
const began = performance.now();

async function arrive() {
  while (orders.length) {
    const arrived = performance.now();
    const wait = await send(...orders.pop());
    waiting.push(
      wait().then((hasSucceeded) => {
        // Another user's swap can make an estimate too low.
        if (!hasSucceeded) count("failed transactions");
        waits.push(performance.now() - arrived);
      }),
    );
  }
}

await Promise.all(Array.from({ length: PREPARING }, arrive));
await Promise.all(waiting);
const seconds = (performance.now() - began) / 1000;
process.stdout.write(JSON.stringify({ counts, waits, seconds }), () => process.exit());
