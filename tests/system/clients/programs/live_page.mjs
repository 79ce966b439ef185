// The live page of a cluster that was started without options. The wallet lives in shard 2.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Interface, Wallet, concat, parseEther, toBeHex, toUtf8Bytes } from "ethers";
import solc from "solc";
import { whilePaused } from "./pausing.mjs";
import { complaints, livingIn, page, provider, sees, send, visit, wallet } from "./visitor.mjs";
import { url } from "./world.mjs";

const HOSTILE = "<img src=x onerror=alert(1)>";
const SOLIDITY = `contract Trap {
  event Transfer(address indexed from, address indexed to, uint256 value);
  string public name = "${HOSTILE}";
  uint256 public decimals = type(uint256).max;
  mapping(address => uint256) public balanceOf;
  function mint() external { balanceOf[msg.sender] += 1234; emit Transfer(address(0), msg.sender, 1234); }
  function fail() external view { revert(name); }
}`;
const trap = new Interface(["function mint()", "function fail()"]);
const input = { language: "Solidity", sources: { "Trap.sol": { content: SOLIDITY } } };
const settings = { outputSelection: { "*": { "*": ["metadata", "evm.bytecode.object"] } } };
const output = JSON.parse(solc.compile(JSON.stringify({ ...input, settings })));

const kill = (name) => process.kill(Number(readFileSync(`${process.env.DATA_DIR}/run/${name}.pid`, "utf8")), "SIGKILL");
const supplyIsExactAfter = (number) =>
  page.waitForFunction((least) => document.querySelector("#supply .good + small")?.textContent.replace(/\D/g, "") >= least, number);

async function search(text) {
  await page.keyboard.press("/");
  await page.keyboard.insertText(text);
  await page.keyboard.press("Enter");
}

let payment, contract;

await page.addInitScript(() => {
  window.ethereum = { request: async (request) => (window.walletRequest = request) };
});
await visit("");

test("an idle chain has four columns, and nothing moves", async () => {
  await sees("#supply", "exact");
  await sees("#status", "4 shards on 2 slaves, all working");
  assert.equal(await page.locator(".column").count(), 4);
  await supplyIsExactAfter((await provider.getBlockNumber()) + 1);
  assert.equal(await page.locator("#rows li").count(), 1);
  assert.equal(await page.evaluate(() => document.getAnimations().length), 0);
});

test("a payment across shards appears as an arc, with its time to receipt, and moves nothing else", async () => {
  const place = await page.locator("#cluster").boundingBox();
  payment = await send({ to: livingIn(1), value: parseEther("1.5") });
  await page.locator('[data-flow="2>1"]').waitFor({ timeout: 10_000 });
  await sees(".tile", "1");
  await sees("#receipt strong", /\d m?s/);
  await sees("#throughput", "peak 1");
  await supplyIsExactAfter(payment.blockNumber);
  assert.equal((await page.locator("#cluster").boundingBox()).y, place.y);
});

test("clicks lead from a tile to the legs of a payment and on to an account, whose link can be shared", async () => {
  await page.click('.tile:text("1")');
  await page.click(`#sheet a[href$="${payment.hash}"]`);
  await sees(".legs", /Shard 2Debited 1.5 ETH.*Shard 1Credited 1.5 ETH/);
  await page.click(".legs li:last-child a");
  await page.reload();
  await sees("#sheet dl", /Balance1.5 ETH.*shard 1/);
  await sees(`#sheet td a[href$="${payment.hash}"]`);
  await sees('[data-flow="2>1"]');
});

test("the keyboard alone searches by number, hash and address", async () => {
  const block = `Block ${payment.blockNumber}`;
  for (const [text, found] of [
    [`${payment.blockNumber}`, block],
    [payment.hash, "Succeeded"],
    [payment.blockHash, block],
    [` ${wallet.address} `, "Lives in"],
    [wallet.address.replace(/[A-F]/, (letter) => letter.toLowerCase()), /wrong checksum.*Lives in/],
    [wallet.address.toLowerCase(), /^(?!.*wrong checksum).*Lives in/s],
    [HOSTILE, "not a block number"],
    ["999,999", "no block 999999"],
    ["0".repeat(64), "No transaction or block"],
  ]) {
    await search(text);
    await sees("#sheet[open]", found);
  }
  await page.keyboard.press("Escape");
  await page.waitForURL(`${url}/#/`);
});

test("a call from another shard shows its ticket's legs", async () => {
  contract = (await send({ data: `0x${output.contracts["Trap.sol"].Trap.evm.bytecode.object}` })).contractAddress;
  const caller = new Wallet(process.env.KEY_IN_SHARD_0, provider);
  const { hash } = await (await caller.sendTransaction({ to: contract, data: trap.encodeFunctionData("mint") })).wait();
  await sees('[data-flow="0>2"]');
  await visit(`tx/${hash}`);
  await sees("#sheet", /under ticket \d.*Shard 2Executed it.*Shard 0Wrote back/);
  await sees("#sheet td", "1,234");
});

test("a hostile token's name and revert reason are only text", async () => {
  const failed = await send({ to: contract, data: trap.encodeFunctionData("fail"), gasLimit: 100_000 });
  await visit(`tx/${failed.hash}`);
  await sees("#sheet dl", `Reason${HOSTILE}`);
  await visit(`token/${contract}`);
  await sees("#sheet dl", `Name${HOSTILE}`);
  await sees("#sheet td", "1,234");
});

test("only the sources that the code names are published", async () => {
  const build = JSON.stringify({ input, output });
  for (const [text, outcome] of [
    [build.replace("+= 1234", "+= 1"), "Trap.sol is missing, or has changed"],
    [build, "match the metadata hash"],
  ]) {
    await page.setInputFiles("[type=file][multiple]", { name: "build.json", mimeType: "application/json", buffer: Buffer.from(text) });
    await page.click("text=Check and publish");
    await sees("#sheet", outcome);
  }
  await page.reload();
  assert.equal(await page.textContent("details:has(> summary > bdi) pre"), SOLIDITY);
});

test("a contract in Lua shows its source, and on a phone nothing is wider than the screen", async () => {
  const lua = `contract { "function one() view returns (uint8)" } function one() return 1 end -- ${HOSTILE}`;
  const { contractAddress } = await send({ data: concat(["0xef4c756100", toBeHex(lua.length, 3), toUtf8Bytes(lua)]) });
  await page.setViewportSize({ width: 360, height: 700 });
  await visit(`address/${contractAddress}`);
  await sees("#sheet pre", lua);
  for (const part of ["html", "#sheet"]) assert.ok(await page.$eval(part, (each) => each.scrollWidth <= 360), part);
});

test("the faucet pays, and a wallet is given the network", async () => {
  await visit("faucet");
  await page.fill("#sheet input", livingIn(3));
  await page.click("text=Send 10 ETH");
  await sees("output", "Sent in block");
  assert.equal(await provider.getBalance(livingIn(3)), parseEther("10"));
  await visit("wallet");
  await page.click("text=Add this network");
  const { method, params } = await page.evaluate(() => window.walletRequest);
  assert.deepEqual([method, params[0].chainId, params[0].rpcUrls], ["wallet_addEthereumChain", "0x5143", [`${url}/`]]);
});

test("with the launcher's link, a split shows without a reload while payments go on", async () => {
  await visit("split");
  await sees("#sheet", "Only the operator");
  await page.goto(process.env.PAGE_LINK);
  await page.waitForURL(`${url}/`);
  await page.emulateMedia({ reducedMotion: "reduce" });
  await page.waitForFunction(() => document.getAnimations().length === 0); // those of earlier payments
  await page.click("#traffic");
  await page.click("#actions >> text=Split");
  await page.click("#sheet >> text=Split into 8 shards");
  await sees(".column:nth-child(8)");
  await sees('[data-flow$=">7"]');
  assert.equal(await page.evaluate(() => document.getAnimations().length), 0);
  await supplyIsExactAfter(await provider.getBlockNumber());
  await page.click("text=Stop traffic");
  await sees("#traffic", "Demo traffic");
  await visit(`tx/${payment.hash}`);
  await sees(".legs", "Shard 1Credited");
  await visit("");
});

test("a slave that is killed is named, until after it is back", async () => {
  await whilePaused([Number(process.env.LAUNCHER_PID)], async () => {
    kill("slave-1");
    await sees("#status", /slave-1 is down. Shards \d, \d, \d and \d are waiting/);
    assert.equal(await page.locator(".column.down").count(), 4);
  });
  await sees("#status", "slave-1 is back");
});

test("the page connects again by itself", async () => {
  const lost = page.waitForFunction(() => document.body.matches(".offline"));
  kill("gateway-0");
  await lost;
  await sees("body:not(.offline) #status", "working");
  await sees(`#feed a[href$="${(await send({ to: livingIn(0), value: 1 })).hash}"]`);
  // The browser itself reports each refused connection.
  assert.deepEqual(complaints.splice(0).filter((each) => !each.startsWith("WebSocket connection")), []);
});
