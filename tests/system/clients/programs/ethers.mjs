// ethers 6 with its default settings.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Contract, ContractFactory, JsonRpcProvider, Wallet, parseEther } from "ethers";
import { me, signer } from "./signer.mjs";
import { chainId, somebody, token, url } from "./world.mjs";

const provider = new JsonRpcProvider(url);
const wallet = signer(provider);
let bench;

after(() => provider.destroy());

test("it finds out which network this is, and what gas costs", async () => {
  assert.equal((await provider.getNetwork()).chainId, BigInt(chainId));
  const fees = await provider.getFeeData();
  assert.ok(fees.maxFeePerGas > fees.maxPriorityFeePerGas);
});

test("a payment arrives", async () => {
  const before = await provider.getBalance(somebody);
  const sent = await wallet.sendTransaction({ to: somebody, value: parseEther("1") });
  const receipt = await sent.wait();
  assert.equal(receipt.status, 1);
  assert.equal((await provider.getBalance(somebody, receipt.blockNumber)) - before, parseEther("1"));
});

test("a contract is deployed and used", async () => {
  bench = await new ContractFactory(token.abi, token.bytecode, wallet).deploy();
  await bench.waitForDeployment();
  await (await bench.mint([me], 1000n)).wait();
  assert.equal(await bench.balanceOf(me), 1000n);
});

test("a listener hears of an event, and a search finds it", async () => {
  const heard = new Promise((resolve) => bench.once("Transfer", (...event) => resolve(event)));
  await provider.getBlockNumber();
  const receipt = await (await bench.transfer(somebody, 7n)).wait();
  const [from, to, value] = await heard;
  assert.deepEqual([from, to, value], [me, somebody, 7n]);
  const found = await bench.queryFilter(bench.filters.Transfer(null, somebody));
  assert.deepEqual(found.map((log) => log.transactionHash), [receipt.hash]);
});

test("a contract's own error is understood", async () => {
  await assert.rejects(bench.transfer.staticCall(somebody, 10n ** 18n), (error) => {
    assert.equal(error.code, "CALL_EXCEPTION");
    assert.equal(error.revert.name, "InsufficientBalance");
    return true;
  });
});

test("an account without money is told so", async () => {
  const poor = new Wallet("0x" + "11".repeat(32), provider);
  await assert.rejects(poor.sendTransaction({ to: somebody, value: 1n }), { code: "INSUFFICIENT_FUNDS" });
});

test("a block has its transactions, and an old one can be read", async () => {
  const latest = await new Contract(await bench.getAddress(), token.abi, provider).owner();
  assert.equal(latest, me);
  const genesis = await provider.getBlock(0, true);
  assert.deepEqual(genesis.prefetchedTransactions, []);
});
