// With viem and subnet-evm's ABI, an admin hands its roles to a Safe of two owners, which admits a customer.
import assert from "node:assert/strict";
import * as viem from "viem";
import { generatePrivateKey, privateKeyToAccount } from "viem/accounts";

const { RPC_URL, PRIVATE_KEY, SAFE, FACTORY } = process.env;
const MINTER = "0x0200000000000000000000000000000000000001";
const SENDERS = "0x0200000000000000000000000000000000000002";
const abi = viem.parseAbi([
  "function setAdmin(address)",
  "function setEnabled(address)",
  "function setNone(address)",
  "function readAllowList(address) view returns (uint256)",
  "function mintNativeCoin(address, uint256)",
  "event RoleSet(uint256 indexed role, address indexed account, address indexed sender, uint256 oldRole)",
  "event NativeCoinMinted(address indexed sender, address indexed recipient, uint256 amount)",
  "function setup(address[], uint256, address, bytes, address, address, uint256, address)",
  "function createProxyWithNonce(address, bytes, uint256) returns (address)",
  "function nonce() view returns (uint256)",
  "function getTransactionHash(address, uint256, bytes, uint8, uint256, uint256, uint256, address, address, uint256) view returns (bytes32)",
  "function execTransaction(address, uint256, bytes, uint8, uint256, uint256, uint256, address, address, bytes)",
]);
const none = viem.zeroAddress;
const clientOf = (account) =>
  viem.createWalletClient({ account, transport: viem.http(RPC_URL), pollingInterval: 50 }).extend(viem.publicActions);
const [first, second, customer] = [0, 1, 2].map(() => privateKeyToAccount(generatePrivateKey()));
const admin = clientOf(privateKeyToAccount(PRIVATE_KEY));
const mined = async (sent) => admin.waitForTransactionReceipt({ hash: await sent });
const write = (address, functionName, ...args) => mined(admin.writeContract({ address, abi, functionName, args }));
const read = (address, functionName, ...args) => admin.readContract({ address, abi, functionName, args });
const encode = (functionName, ...args) => viem.encodeFunctionData({ abi, functionName, args });
const deploy = async (code) => (await mined(admin.sendTransaction({ data: `0x${code}` }))).contractAddress;

const owners = [first, second].sort((a, b) => (BigInt(a.address) < BigInt(b.address) ? -1 : 1));
const setup = encode("setup", owners.map((it) => it.address), 2n, none, "0x", none, none, 0n, none);
const [singleton, factory] = [await deploy(SAFE), await deploy(FACTORY)];
const safe = viem.getAddress((await write(factory, "createProxyWithNonce", singleton, setup, 0n)).logs[0].address);

async function bySafe(to, data) {
  const fields = [to, 0n, data, 0, 0n, 0n, 0n, none, none];
  const hash = await read(safe, "getTransactionHash", ...fields, await read(safe, "nonce"));
  const signatures = viem.concat(await Promise.all(owners.map((it) => it.sign({ hash }))));
  const { logs } = await write(safe, "execTransaction", ...fields, signatures);
  return viem.parseEventLogs({ abi, logs })[0].args;
}

await assert.rejects(write(SENDERS, "setNone", admin.account.address), /cannot remove the last admin/);
for (const contract of [SENDERS, MINTER]) await write(contract, "setAdmin", safe);
await write(SENDERS, "setEnabled", admin.account.address);
await assert.rejects(write(SENDERS, "setEnabled", customer.address), /cannot modify allow list/);

const amount = viem.parseEther("5");
const minted = await bySafe(MINTER, encode("mintNativeCoin", customer.address, amount));
assert.deepEqual(minted, { sender: safe, recipient: customer.address, amount });
const pay = () => mined(clientOf(customer).sendTransaction({ to: first.address, value: 1n }));
await assert.rejects(pay(), /sender not authorized/);
const set = await bySafe(SENDERS, encode("setEnabled", customer.address));
assert.deepEqual(set, { role: 1n, account: customer.address, sender: safe, oldRole: 0n });
assert.equal(await read(SENDERS, "readAllowList", customer.address), 1n);
assert.equal((await pay()).status, "success");
await assert.rejects(clientOf(customer).sendTransaction({ data: "0x00" }), /deployer not authorized/);
await bySafe(SENDERS, encode("setNone", customer.address));
await assert.rejects(pay(), /sender not authorized/);
