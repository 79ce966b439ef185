// The libraries' WebSocket providers are told about blocks, events and waiting transactions.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { ContractFactory, WebSocketProvider } from "ethers";
import { createPublicClient, webSocket } from "viem";
import { Web3 } from "web3";
import { me, signer } from "./signer.mjs";
import { somebody, token, url } from "./world.mjs";

const socket = url.replace("http", "ws");
const provider = new WebSocketProvider(socket);
const wallet = signer(provider);
let bench;

after(() => provider.destroy());

const pay = async () => (await bench.transfer(somebody, 7n)).wait();

test("ethers hears of blocks and events", async () => {
  bench = await new ContractFactory(token.abi, token.bytecode, wallet).deploy();
  await bench.waitForDeployment();
  await (await bench.mint([me], 1000n)).wait();
  const block = new Promise((resolve) => provider.once("block", resolve));
  const event = new Promise((resolve) => bench.once("Transfer", (from, to, value) => resolve(value)));
  await provider.getNetwork();
  const receipt = await pay();
  assert.equal(await event, 7n);
  assert.ok((await block) <= receipt.blockNumber);
});

test("viem hears of blocks, events and waiting transactions", async () => {
  const node = createPublicClient({ transport: webSocket(socket) });
  const address = await bench.getAddress();
  const stops = [];
  const heard = (watch) => new Promise((resolve, onError) => stops.push(watch(resolve, onError)));
  const news = Promise.all([
    heard((onBlockNumber, onError) => node.watchBlockNumber({ onBlockNumber, onError })),
    heard((onLogs, onError) => node.watchContractEvent({ address, abi: token.abi, onLogs, onError })),
    heard((onTransactions, onError) => node.watchPendingTransactions({ onTransactions, onError })),
  ]);
  await node.getChainId();
  const receipt = await pay();
  const [, [log], [hash]] = await news;
  assert.deepEqual([log.transactionHash, hash], [receipt.hash, receipt.hash]);
  stops.forEach((stop) => stop());
  (await node.transport.getRpcClient()).close();
});

test("web3.js hears of blocks and events", async () => {
  const web3 = new Web3(socket);
  const heads = await web3.eth.subscribe("newHeads");
  const logs = await web3.eth.subscribe("logs", { address: await bench.getAddress() });
  const news = Promise.all([heads, logs].map((each) => new Promise((resolve) => each.once("data", resolve))));
  const receipt = await pay();
  const [head, log] = await news;
  assert.ok(BigInt(head.number) <= BigInt(receipt.blockNumber));
  assert.equal(log.transactionHash, receipt.hash);
  web3.currentProvider.disconnect();
});
