// Debugging with the live page, on a development chain. forge has built explored/ with its defaults. The wallet lives in shard 2.
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { ContractFactory, Wallet, id, toBeHex } from "ethers";
import { allRows, fitsTheScreen, livingIn, page, provider, section, sees, send, short, shows, visit, wallet } from "./visitor.mjs";

const HOSTILE = "<img src=x onerror=alert(1)>";
const neighbour = new Wallet(process.env.KEY_IN_SHARD_0, provider);
const buyer = livingIn(1);

async function deploy({ abi, bytecode }, creator, ...values) {
  return (await new ContractFactory(abi, bytecode, creator).deploy(...values)).waitForDeployment();
}

const built = (name) => JSON.parse(readFileSync(`explored/out/${name}.sol/${name}.json`, "utf8"));
const sell = (amounts) => send({ to: shop.target, data: shop.interface.encodeFunctionData("sell", [coin.target, [buyer, amounts, HOSTILE]]), gasLimit: 2_000_000 });

async function publish(contract) {
  await visit(`address/${contract.target}`);
  await sees("#sheet dl", contract.target);
  await page.setInputFiles("[webkitdirectory]", "explored");
  await page.click("text=Check and publish");
  await sees("#sheet", "match the metadata hash");
}

/** Every message of the node passes through this on its way to the page. */
let tamper = (message) => message;
const sent = [];
await page.routeWebSocket(/./, (socket) => socket.connectToServer().onMessage((message) => socket.send(tamper(message))));
page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => sent.push(payload)));

const [coin, shop] = [await deploy(built("Coin"), neighbour), await deploy(built("Shop"), wallet)];
const sale = await sell([7, 8]);

test("without sources, a call tree has shards and bytes, and a standard event is decoded", async () => {
  await visit(`tx/${sale.hash}`);
  await sees(".calls", "0x40c10f19");
  const calls = await page.$$eval(".calls li", (all) => all.map((each) => [each.ariaLevel, each.querySelector(".shard").textContent]));
  assert.deepEqual(calls, [["1", "shard 2"], ["2", "shard 0"], ["2", "shard 0"]]);
  await sees(".logs li", `Transfer(from: 0x000000…0000, to: ${short(buyer)}, value: 7)`);
});

test("forge's default build-info alone gets advice, and its project's folder gives only the named sources", async () => {
  await visit(`address/${shop.target}`);
  const [stub] = readdirSync("explored/out/build-info");
  await page.setInputFiles("[type=file][multiple]", `explored/out/build-info/${stub}`);
  await page.click("text=Check and publish");
  await sees("#sheet output", "choose the project's folder");
  await publish(shop);
  assert.deepEqual(await section("Source").locator("summary").allTextContents(), ["lib/coin/Coin.sol", "src/Shop.sol"]);
  await publish(coin);
  const uploads = sent.filter((each) => each.includes("page_addSources"));
  assert.deepEqual(uploads.map((each) => JSON.parse(each).params[1].length), [3, 2]); // the metadata, and its sources
});

test("with sources, inputs, results, events and errors are decoded, and stay text", async () => {
  await visit(`tx/${sale.hash}`);
  await shows("Input", `order: (buyer: ${short(buyer)}, amounts: [7, 8], note: "${HOSTILE}"))`);
  await sees(".calls li:last-child", `mint(to: ${short(buyer)}, value: 8)→ 15`);
  await sees(".logs li:last-child", /Sold\(buyer: \S+, hash of note: 0x\w{64}, change: -5, tag: 0xc0ffee00\)/);
  await visit(`tx/${(await sell([1, 1001])).hash}`);
  await sees("#sheet dl", `ReasonTooMuch(wanted: 1001, advice: "${HOSTILE}")`);
  await sees(".calls li:last-child .bad", "execution reverted: TooMuch(wanted: 1001");
  assert.equal(await page.locator("#sheet img").count(), 0);
});

test("a contract is read, with arguments of any type", async () => {
  await visit(`address/${shop.target}`);
  await shows("Read", "sales1");
  const order = `["${buyer}", [1, "${2n ** 255n}"], "é"]`;
  for (const [values, answer] of [
    [[order, "-128", '["0x", "0x1234"]'], `amounts: [1, ${2n ** 255n}], note: "é"), -128, [0x, 0x1234]`],
    [[order, "128", '["0x", "0x"]'], '"128" is no int8'],
    [[order, "0", '["0x", "0x"]'], "It reverts: not zero"],
    [["nonsense", "1", "[]"], "in JSON"],
  ]) {
    for (const [index, value] of values.entries()) await section("Read").locator("input").nth(index).fill(value);
    await section("Read").locator("button.primary").click();
    await sees(".reading output", answer);
  }
});

test("a proxy is read with the sources of its implementation", async () => {
  const proxy = livingIn(2);
  await provider.send("anvil_setCode", [proxy, `0x363d3d373d3d3d363d73${shop.target.slice(2)}5af43d82803e903d91602b57fd5bf3`]); // EIP-1167
  await provider.send("anvil_setStorageAt", [proxy, toBeHex(BigInt(id("eip1967.proxy.implementation")) - 1n), toBeHex(shop.target, 32)]);
  await visit(`address/${proxy}`);
  await sees("#sheet dl", `Proxy for${shop.target}`);
  await sees("#sheet dl", "NameShop (proxy)");
  await shows("Read", "sales0");
});

test("a contract in Lua is read and decoded by its own lines", async () => {
  const gold = await deploy(JSON.parse(process.env.LUA_TOKEN), wallet, 10n ** 18n);
  await visit(`address/${gold.target}`);
  await shows("Read", 'symbol"GLD"');
  await visit(`tx/${(await send({ ...(await gold.transfer.populateTransaction(buyer, 10n ** 19n)), gasLimit: 500_000 })).hash}`);
  await sees("#sheet dl", `balance: ${10n ** 18n}, needed: ${10n ** 19n})`);
});

test("the tutorial's token is one, though it has neither a name nor events", async () => {
  const token = await deploy(built("Token"), wallet);
  await visit(`address/${token.target}`);
  await sees("#sheet-title", "Token");
  await visit(`address/${wallet.address}`);
  await shows("Tokens held", "1,000");
});

test("an account's transfers and holdings reach back to the first block, and a contract's history has internal calls", async () => {
  await provider.send("anvil_mine", ["0x1000"]);
  await sell(Array(30).fill(1));
  await visit(`address/${buyer}`);
  await shows("Tokens held", `${HOSTILE} (<b>C</b>)45 <b>C</b>`);
  const amounts = (await allRows("Token transfers")).map((row) => row.match(/ab01(\d+) <b>/i)[1]);
  assert.deepEqual(amounts, [...Array(30).fill("1"), "8", "7"]);
  await visit(`address/${coin.target}`);
  await shows("Transactions", "through a contract");
  assert.equal(await section("Transactions").locator(".warn").count(), 0);
});

test("an account with more transfers than a search returns has its newest ones, and all its holdings", async () => {
  const [whale, other] = [livingIn(3), await deploy(built("Coin"), wallet)];
  for (const count of [4_000, 4_000, 4_000]) await (await coin.flood(whale, count, { gasLimit: 12_000_000 })).wait();
  await (await other.mint(whale, 999)).wait();
  await visit(`address/${whale}`);
  await shows("Token transfers", /ab03999 <b>.*?ab034,000 <b>.*?ab033,999 <b>/i);
  await shows("Tokens held", "have been searched");
  await section("Tokens held").locator("button.primary").click();
  await shows("Tokens held", /3 <b>C<.b>.*999 <b>C/);
  await section("Tokens held").locator("button.primary").waitFor({ state: "detached" });
});

test("on a phone, the cells of a table stand under their headings, and nothing is wider than the screen", async () => {
  await page.setViewportSize({ width: 360, height: 700 });
  for (const [path, last] of [[`address/${buyer}`, "Token transfers"], [`tx/${sale.hash}`, "3 logs"], [`block/${sale.blockNumber}`, "1 transaction"]]) {
    await visit(path);
    await section(last).waitFor();
    await fitsTheScreen(path);
  }
});

test("a history that may lack internal calls gets a note", async () => {
  tamper = (message) => message.replace('"internalCalls":true', '"internalCalls":false');
  await visit(`address/${coin.target}`);
  await shows("Transactions", "internal calls of some old blocks aren't indexed");
});
