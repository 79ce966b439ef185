// The explorer's lists, addresses, names, panics and holdings, on a development chain.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { ContractFactory, Interface, Wallet, getAddress, id, keccak256, parseEther, toBeHex } from "ethers";
import solc from "solc";
import { OTHER_HOST, allRows, fitsTheScreen, livingIn, page, provider, section, sees, send, short, shows, visit, wallet } from "./visitor.mjs";
import { url } from "./world.mjs";

const MULTICALL = "0xcA11bde05977b3631167028862bE2a173976CA11";
const HOSTILE = `Multicall3\u201d\u202e\u2028\n<img src=x>${"W".repeat(300)}`;
const LARGE_ID = 2n ** 255n;

const sources = { "Listed.sol": { content: readFileSync("listed/Listed.sol", "utf8") } };
const settings = { outputSelection: { "*": { "*": ["abi", "metadata", "evm.bytecode.object"] } } };
const compiled = JSON.parse(solc.compile(JSON.stringify({ language: "Solidity", sources, settings }))).contracts["Listed.sol"];

async function deploy(name, creator, ...values) {
  return (await new ContractFactory(compiled[name].abi, compiled[name].evm.bytecode.object, creator).deploy(...values)).waitForDeployment();
}

const done = async (sending) => provider.waitForTransaction((await sending).hash);
const rowOf = (title, { hash }) => section(title).locator("tr", { has: page.locator(`a[href$="${hash}"]`) });
const cell = (row, column) => row.locator(`[data-column="${column}"]`);
const reads = (locator, text) => locator.getByText(text, { exact: true }).waitFor();

/** Open a view anew, also if it is the present one. */
async function open(path) {
  await visit("nowhere");
  await sees("#sheet", "leads nowhere");
  await visit(path);
}

/** The messages that the page has sent, each as a list of requests. */
const sent = [];
page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => sent.push([JSON.parse(payload)].flat())));

const [wrapped, items, poser] = [await deploy("Wrapped", wallet), await deploy("Items", wallet), await deploy("Poser", wallet, HOSTILE)];
const ann = new Wallet(id("ann"), provider);
const funding = await send({ to: ann.address, value: parseEther("10") });
const calculator = await deploy("Calculator", ann);
const toHerself = await done(ann.sendTransaction({ to: ann.address, value: 1 }));
const wrapping = await done(wrapped.connect(ann).deposit({ value: parseEther("2") }));
const survival = await done(calculator.survive.send({ gasLimit: 100_000 }));
const division = await done(calculator.divide.send(0, { gasLimit: 100_000 }));
const gift = await done(poser.transfer(ann.address, 1234));
const minting = await done(items.mintBatch(ann.address, [1, 2, LARGE_ID], [5, 6, 7]));
const itemTransfer = await done(items.connect(ann).safeTransferFrom(ann.address, wallet.address, 2, 6, "0x"));
const garbled = await done(items.garble(ann.address));
const multicall = new Interface(["function aggregate3Value((address, bool, uint256, bytes)[]) payable"]);
const forwarding = await send({ to: MULTICALL, value: 5, data: multicall.encodeFunctionData("aggregate3Value", [[[ann.address, false, 5, "0x"]]]) });

test("the page's Keccak and checksums are those of ethers, also at the edges of a block", async () => {
  await visit("");
  const inputs = [0, 1, 40, 135, 136, 137, 272, 1000].map((length) => Array.from({ length }, (_, index) => (index * 37 + length) % 256));
  const addresses = Array.from({ length: 50 }, (_, index) => id(`${index}`).slice(0, 42));
  const found = await page.evaluate(async ([inputs, addresses]) => {
    const [{ keccak }, { sentence, withChecksum }] = [await import("/page/keccak.js"), await import("/page/words.js")];
    return [inputs.map(keccak), addresses.map(withChecksum), sentence(`not ${addresses[0]}abcdef01`)];
  }, [inputs, addresses]);
  assert.deepEqual(found, [inputs.map((each) => keccak256(Uint8Array.from(each))), addresses.map(getAddress), `Not ${getAddress(addresses[0])}abcdef01.`]);
});

test("an account's transactions have their method, and go in, out, to itself or through a contract", async () => {
  await visit(`address/${ann.address}`);
  for (const [transaction, method, way] of [
    [funding, "Transfer", "in"],
    [calculator.deploymentTransaction(), "Create", "out"],
    [toHerself, "Transfer", "self"],
    [wrapping, "deposit", "out"],
    [division, id("divide(uint256)").slice(0, 10), "out"],
    [forwarding, "aggregate3Value", "via"],
  ]) {
    await reads(cell(rowOf("Transactions", transaction), "method"), method);
    assert.equal(await cell(rowOf("Transactions", transaction), "way").textContent(), way);
  }
  assert.equal(await cell(rowOf("Transactions", calculator.deploymentTransaction()), "to").textContent(), short(calculator.target));
});

test("so have its token transfers, which show the token's address beside its symbol", async () => {
  for (const [transaction, method, way, amount] of [
    [gift, "transfer", "in", `1,234 USDC${short(poser.target)}`],
    [minting, id("mintBatch(address,uint256[],uint256[])").slice(0, 10), "in", `5 × no. 16 × no. 27 × no. 5789…9968${short(items.target)}`],
    [itemTransfer, "safeTransferFrom", "out", `6 × no. 2${short(items.target)}`],
  ]) {
    const row = rowOf("Token transfers", transaction);
    await reads(cell(row, "method"), method);
    assert.deepEqual([await cell(row, "way").textContent(), await cell(row, "amount").textContent()], [way, amount]);
  }
  assert.equal(await rowOf("Token transfers", garbled).count(), 0);
});

test("sources give a contract its name, and its methods theirs", async () => {
  await provider.send("page_addSources", [calculator.target, [compiled.Calculator.metadata, sources["Listed.sol"].content]]);
  await visit(`block/${division.blockNumber}`);
  await reads(cell(rowOf("1 transaction", division), "method"), "divide");
  await sees('#sheet [data-column="to"]', `${short(calculator.target)} Calculator`);
});

test("every well-known contract of the genesis file has its name, and so has a precompile", async () => {
  const wellKnown = Object.entries(JSON.parse(readFileSync(process.env.GENESIS, "utf8")).well_known);
  assert.ok(wellKnown.length > 0);
  for (const [address, { name }] of [...wellKnown, [toBeHex(2, 20), { name: "SHA256" }]]) {
    await visit(`address/${address}`);
    await sees("#sheet dl", getAddress(address));
    assert.equal(await page.textContent("#sheet dd > .name.known"), name);
  }
});

test("a token's name is short, harmless text that stands after its address, and isn't taken for a well-known one", async () => {
  await visit(`tx/${gift.hash}`);
  await sees("#sheet dd .address", `${poser.target} Multicall3'\ufffd\ufffd\ufffd<img src=x>WWW`);
  const name = page.locator("#sheet dd .name");
  assert.match(await name.textContent(), /^.{60,80}… \(USDC\)$/);
  assert.ok((await name.boundingBox()).width <= 220);
  assert.equal(await page.locator("#sheet img, #sheet .name.known").count(), 0);
});

test("every address has its checksum and a button, also in decoded values and with its key", async () => {
  for (const [path, last] of [[`tx/${itemTransfer.hash}`, ".logs .values .address"], [`address/${ann.address}`, ".way"]]) {
    await visit(path);
    await sees(`#sheet ${last}`);
    await page.waitForFunction(() => !document.querySelector("#sheet").textContent.includes("Loading…"));
    const links = await page.$$eval('#sheet :is([href^="#/address"], [href^="#/token"])', (all) =>
      all.map((each) => [each.hash.slice(-42).toLowerCase(), each.textContent, each.nextElementSibling?.ariaLabel]),
    );
    assert.ok(links.length > 8);
    for (const [address, text, label] of links) {
      assert.ok([getAddress(address), short(address)].includes(text), text);
      assert.equal(label, `Copy address ${getAddress(address)}`);
    }
  }
  const withKey = ann.address + (await provider.send("qp_getAddress", [ann.address])).address.slice(42);
  assert.ok((await page.textContent("#sheet dl")).includes(`With its key${withKey}`));
  assert.equal(BigInt(await provider.send("qp_getBalance", [withKey])), await provider.getBalance(ann.address));
});

test("the button copies, also on plain HTTP from another host, and keeps the focus", async () => {
  for (const [origin, address, hasClipboard] of [[url.replace("127.0.0.1", OTHER_HOST), ann.address, false], [url, wrapped.target, true]]) {
    await page.goto(`${origin}/#/tx/${wrapping.hash}`);
    assert.equal(await page.evaluate(() => "clipboard" in navigator), hasClipboard);
    const button = page.getByRole("button", { name: `Copy address ${address}` }).first();
    // The button tells the outcome only for a moment.
    await button.evaluate((each) => new MutationObserver(() => (window.told ??= each.ariaLabel)).observe(each, { attributeFilter: ["aria-label"] }));
    await button.press("Enter");
    assert.equal(await (await page.waitForFunction(() => window.told)).jsonValue(), `Copied address ${address}`);
    assert.match(await page.evaluate(() => document.activeElement.ariaLabel), new RegExp(`address ${address}`));
    await page.keyboard.press("/");
    await page.keyboard.press("Control+V");
    assert.equal(await page.inputValue("#search input"), address);
  }
});

test("a panic is told in words: as a reason, in a call that was caught, and when a contract is read", async () => {
  const words = "Panic: division or modulo by zero (0x12)";
  await visit(`tx/${division.hash}`);
  await sees("#sheet dl", `Reason${words}`);
  await visit(`tx/${survival.hash}`);
  await sees(".calls li:nth-child(2) .bad", words);
  await visit(`address/${calculator.target}`);
  const field = page.getByLabel("code: uint256");
  for (const [code, told] of [["17", "arithmetic overflow or underflow (0x11)"], ["273", "a code that Solidity doesn't use (0x111)"]]) {
    await field.fill(code);
    await field.press("Enter");
    await sees(".reading output", `It reverts: Panic: ${told}`);
  }
});

test("holdings have wrapped ether, and each id of an ERC-1155 that is still there", async () => {
  await done(wrapped.connect(ann).withdraw(parseEther("0.5")));
  await visit(`address/${ann.address}`);
  await shows("Tokens held", `${short(wrapped.target)} Wrapped Ether (WETH)`);
  const balances = await section("Tokens held").locator('td[data-column="balance"]').allTextContents();
  assert.deepEqual(balances.toSorted(), ["1,234 USDC", "1.5 WETH", "5 × no. 1", "7 × no. 5789…9968"]);
  await visit(`address/${wallet.address}`);
  await shows("Tokens held", "6 × no. 2"); // from a TransferSingle
  await visit(`token/${items.target}`);
  await reads(cell(rowOf("Transfers", itemTransfer), "method"), "safeTransferFrom");
  await page.getByLabel("Address", { exact: true }).fill(ann.address);
  await page.getByLabel("Id", { exact: true }).fill("1");
  await page.click("text=Look up");
  await shows("Balance of a holder", "5 × no. 1");
});

test("a long batch is shown by pages, to its last id", async () => {
  const ids = Array.from({ length: 60 }, (_, index) => 100 + index);
  await done(items.mintBatch(livingIn(3), ids, ids.map(() => 1)));
  await visit(`address/${livingIn(3)}`);
  await shows("Token transfers", "and 56 more");
  await shows("Tokens held", "no. 100");
  assert.equal(await section("Tokens held").locator("tbody tr").count(), 25);
  assert.deepEqual((await allRows("Tokens held")).map((row) => Number(row.match(/no. (\d+)/)[1])), ids);
});

test("a page of a list asks for its rows in a few batches, and for no transaction or code twice", async () => {
  await page.click("#sheet > header button");
  await page.click("#pause"); // the feed asks, too
  await provider.send("evm_setAutomine", [false]);
  const nonce = await wallet.getNonce();
  for (let index = 0; index < 30; index++) await poser.transfer(toBeHex(0x1000 + index, 20), 1, { nonce: nonce + index, gasLimit: 100_000 });
  await provider.send("evm_mine", []);
  await provider.send("evm_setAutomine", [true]);
  for (const [path, title] of [["block/latest", "30 transactions"], [`token/${poser.target}`, "Transfers"]]) {
    sent.length = 0;
    await open(path);
    await shows(title, "USDC");
    assert.equal(await section(title).locator("tbody .method", { hasText: "transfer" }).count(), 25);
    const lookups = sent.filter((batch) => batch.some(({ method }) => /^eth_(getTransaction|getCode|call)/.test(method)));
    assert.ok(lookups.length < 20, `${path}: ${lookups.length} messages`);
    const asked = lookups.flat().filter(({ method }) => method !== "eth_call").map(({ method, params }) => JSON.stringify([method, params]));
    assert.ok(asked.length >= 25);
    assert.equal(new Set(asked).size, asked.length, path);
  }
});

test("nothing is wider than a phone, a tablet or a desktop", async () => {
  for (const width of [360, 390, 800, 1050, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    for (const path of [`address/${ann.address}`, `tx/${gift.hash}`, `block/${gift.blockNumber}`]) {
      await open(path);
      await sees("#sheet .address .name", "WWW");
      await fitsTheScreen(`${path} at ${width}`);
    }
  }
});

test("holdings that can't be read are an error instead of a shorter list, and come back with the connection", async () => {
  let mishap;
  await page.routeWebSocket(/./, (socket) => {
    const node = socket.connectToServer();
    socket.onMessage((text) => {
      const asked = [JSON.parse(text)].flat();
      if (!mishap || !asked.some(({ params }) => params[0]?.data === `0x70a08231${toBeHex(ann.address, 32).slice(2)}`)) return node.send(text);
      mishap(socket, asked);
    });
  });
  mishap = (socket, asked) => socket.send(JSON.stringify(asked.map(({ id }) => ({ id, error: { code: -32002, message: "a shard is down" } }))));
  await page.goto("about:blank");
  await visit(`address/${ann.address}`);
  await shows("Tokens held", "A shard is down.");
  mishap = (socket) => {
    mishap = null;
    socket.close();
  };
  await open(`address/${ann.address}`);
  await shows("Tokens held", "1.5 WETH");
  assert.equal(mishap, null);
});

test("an age goes on counting, and has the exact time as its title", async () => {
  const { timestamp } = await provider.getBlock(gift.blockNumber);
  await visit(`address/${ann.address}`);
  const age = cell(rowOf("Token transfers", gift), "age");
  const exact = await page.evaluate((seconds) => new Date(seconds * 1000).toLocaleString(), timestamp);
  assert.ok((await age.locator("time").getAttribute("title")).startsWith(exact));
  for (const [seconds, words] of [[42, "42 s ago"], [150, "2 min ago"], [3 * 86_400, "3 days ago"], [-7_300, "in 2 h"]]) {
    await page.evaluate((nowMs) => void (Date.now = () => nowMs), (timestamp + seconds) * 1000);
    await reads(age, words);
  }
  await page.evaluate((nowMs) => void (Date.now = () => nowMs), ((await provider.getBlock(funding.blockNumber)).timestamp + 59) * 1000);
  await reads(cell(rowOf("Transactions", funding), "age"), "59 s ago");
});
