// viem 2 with its default settings.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BaseError, ContractFunctionRevertedError, createPublicClient, createWalletClient, defineChain, http, parseEther } from "viem";
import { privateKeyToAccount } from "viem/accounts";
import { chainId, key, somebody, token, url } from "./world.mjs";

const chain = defineChain({
  id: chainId,
  name: "QuarkParsec",
  nativeCurrency: { name: "Ether", symbol: "ETH", decimals: 18 },
  rpcUrls: { default: { http: [url] } },
  contracts: { multicall3: { address: "0xca11bde05977b3631167028862be2a173976ca11" } },
});
const account = privateKeyToAccount(key);
const node = createPublicClient({ chain, transport: http() });
const wallet = createWalletClient({ account, chain, transport: http() });
const { abi, bytecode } = token;
let address;

const receiptOf = async (sent) => {
  const receipt = await node.waitForTransactionReceipt({ hash: await sent });
  assert.equal(receipt.status, "success");
  return receipt;
};

test("a payment arrives", async () => {
  const before = await node.getBalance({ address: somebody });
  await receiptOf(wallet.sendTransaction({ to: somebody, value: parseEther("1") }));
  assert.equal((await node.getBalance({ address: somebody })) - before, parseEther("1"));
});

test("a contract is deployed, simulated and used", async () => {
  address = (await receiptOf(wallet.deployContract({ abi, bytecode }))).contractAddress;
  const call = { address, abi, functionName: "mint", args: [[account.address], 1000n], account };
  const { request } = await node.simulateContract(call);
  await receiptOf(wallet.writeContract(request));
});

test("several reads are one call", async () => {
  const reads = ["symbol", "decimals", "totalSupply", "owner"].map((functionName) => ({ address, abi, functionName }));
  const results = await node.multicall({ contracts: reads, allowFailure: false });
  assert.deepEqual(results, ["BENCH", 18, 1000n, account.address]);
});

test("a watcher sees an event, and a search finds it", async () => {
  const seen = new Promise((resolve, reject) => {
    const stop = node.watchContractEvent({
      address,
      abi,
      eventName: "Transfer",
      onLogs: (logs) => (stop(), resolve(logs)),
      onError: reject,
    });
  });
  await node.getBlockNumber({ cacheTime: 0 });
  const call = { address, abi, functionName: "transfer", args: [somebody, 7n] };
  const receipt = await receiptOf(wallet.writeContract(call));
  const [log] = await seen;
  assert.equal(log.args.value, 7n);
  const found = await node.getContractEvents({ address, abi, args: { to: somebody }, fromBlock: "earliest" });
  assert.deepEqual(found.map((each) => each.transactionHash), [receipt.transactionHash]);
});

test("a contract's own error is understood", async () => {
  const call = { address, abi, functionName: "transfer", args: [somebody, 10n ** 18n], account };
  await assert.rejects(node.simulateContract(call), (error) => {
    assert.ok(error instanceof BaseError);
    const reverted = error.walk((each) => each instanceof ContractFunctionRevertedError);
    assert.equal(reverted.data.errorName, "InsufficientBalance");
    return true;
  });
});

for (const [type, fee] of [[undefined, "maxFeePerGas"], ["legacy", "gasPrice"], ["eip2930", "gasPrice"]]) {
  test(`a prepared request of type ${type ?? "eip1559"} has one kind of fee, and is called, estimated and sent`, async () => {
    const request = await wallet.prepareTransactionRequest({ to: somebody, value: 1n, type });
    assert.deepEqual(["gasPrice", "maxFeePerGas"].filter((each) => request[each] !== undefined), [fee]);
    await node.call(request);
    assert.equal(await node.estimateGas(request), request.gas);
    const { transactionHash: hash } = await receiptOf(wallet.sendTransaction(request));
    await node.call({ ...(await node.getTransaction({ hash })), account });
  });
}

test("state is proved", async () => {
  const proof = await node.getProof({ address, storageKeys: ["0x" + "00".repeat(32)] });
  assert.equal(proof.storageProof[0].value, 1000n);
});
