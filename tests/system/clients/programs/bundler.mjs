// An ERC-4337 bundler, Alto, estimates an operation of a smart account and brings it into a block.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ContractFactory, JsonRpcProvider, parseEther } from "ethers";
import solc from "solc";
import { signer } from "./signer.mjs";
import { somebody, url } from "./world.mjs";

const entryPoint = "0x0000000071727De22E5E9d8BAf0edAc6f37da032";
const port = process.env.BUNDLER_PORT;
const provider = new JsonRpcProvider(url);
const bundler = new JsonRpcProvider(`http://127.0.0.1:${port}`, 20803, { staticNetwork: true });
const wallet = signer(provider);
let alto;

after(() => {
  alto?.kill();
  provider.destroy();
  bundler.destroy();
});

const compile = (path, name) => {
  const settings = { evmVersion: "cancun", outputSelection: { "*": { "*": ["abi", "evm.bytecode.object"] } } };
  const sources = { [path]: { content: readFileSync(path, "utf8") } };
  const { contracts } = JSON.parse(solc.compile(JSON.stringify({ language: "Solidity", sources, settings })));
  return ContractFactory.fromSolidity(contracts[path][name], wallet);
};

const until = async (look) => {
  for (let tries = 0; tries < 1_000; tries++) {
    const found = await look().catch(() => null);
    if (found) return found;
    assert.equal(alto.exitCode, null, "the bundler has ended");
    await sleep(200);
  }
  assert.fail(`no answer to ${look}`);
};

test("a smart account pays through a bundler", async () => {
  const purse = await compile("bundler/Purse.sol", "Purse").deploy();
  await purse.waitForDeployment();
  const sender = await purse.getAddress();
  await (await wallet.sendTransaction({ to: sender, value: parseEther("2") })).wait();

  // Safe mode needs tracers in JavaScript. Alto's own gas limit is too low for the first operation of an account.
  const options = ["--rpc-url", url, "--port", port, "--entrypoints", entryPoint, "--safe-mode", "false"];
  const gas = ["--executor-gas-multiplier", "150"];
  const keys = ["--executor-private-keys", process.env.EXECUTOR_KEY, "--utility-private-key", process.env.UTILITY_KEY];
  const program = ["node_modules/@pimlico/alto/esm/cli/alto.js", "run", ...options, ...gas, ...keys];
  alto = spawn(process.execPath, program, { stdio: ["ignore", "inherit", "inherit"] });
  await until(() => bundler.send("eth_supportedEntryPoints", []));

  const { maxFeePerGas, maxPriorityFeePerGas } = await provider.getFeeData();
  const operation = {
    sender,
    nonce: "0x0",
    callData: purse.interface.encodeFunctionData("pay", [somebody, 5n]),
    maxFeePerGas: "0x" + (maxFeePerGas * 3n).toString(16),
    maxPriorityFeePerGas: "0x" + (maxPriorityFeePerGas * 2n).toString(16),
    signature: "0x",
  };
  const limits = await bundler.send("eth_estimateUserOperationGas", [operation, entryPoint]);
  const before = await provider.getBalance(somebody);
  const hash = await bundler.send("eth_sendUserOperation", [{ ...operation, ...limits }, entryPoint]);
  const receipt = await until(() => bundler.send("eth_getUserOperationReceipt", [hash]));
  assert.equal(receipt.success, true);
  assert.equal((await provider.getBalance(somebody, receipt.receipt.blockNumber)) - before, 5n);
});
