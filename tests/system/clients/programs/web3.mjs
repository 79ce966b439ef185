// web3.js 4 with its default settings.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Web3 } from "web3";
import { key, somebody, token, url } from "./world.mjs";

const web3 = new Web3(url);
const [account] = web3.eth.accounts.wallet.add(key);
const from = account.address;
let bench;

test("a payment arrives", async () => {
  const before = await web3.eth.getBalance(somebody);
  const receipt = await web3.eth.sendTransaction({ from, to: somebody, value: 10n ** 18n });
  assert.equal(receipt.status, 1n);
  assert.equal((await web3.eth.getBalance(somebody)) - before, 10n ** 18n);
});

test("a contract is deployed and used", async () => {
  const creation = new web3.eth.Contract(token.abi).deploy({ data: token.bytecode });
  bench = await creation.send({ from });
  await bench.methods.mint([from], 1000).send({ from });
  assert.equal(await bench.methods.balanceOf(from).call(), 1000n);
});

test("an event is found", async () => {
  const receipt = await bench.methods.transfer(somebody, 7).send({ from });
  assert.equal(receipt.events.Transfer.returnValues.value, 7n);
  const found = await bench.getPastEvents("Transfer", { fromBlock: 0, filter: { to: somebody } });
  assert.deepEqual(found.map((event) => event.transactionHash), [receipt.transactionHash]);
});

test("a contract's own error is understood", async () => {
  await assert.rejects(bench.methods.transfer(somebody, 10n ** 18n).call({ from }), (error) => {
    assert.equal(error.cause.errorName, "InsufficientBalance");
    return true;
  });
});
