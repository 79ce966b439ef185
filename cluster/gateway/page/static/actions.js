// What one can do from the page. playground.py and faucet.py decide on which chains there is a faucet, and who may split.
//
// A link only ever opens a form. Nothing happens without a click on this page, which can't be put into a frame.

import { chain } from "./chain.js";
import { element, fill, find, kept, write } from "./dom.js";
import { addressLink } from "./explorer/address.js";
import { addressField, code, facts, form, link, paragraph } from "./explorer/parts.js";
import { pay } from "./faucet.js";
import { call, nodeUrl } from "./node.js";
import { counted, ether, hex, number, sentence } from "./words.js";

const GIFT_WEI = 10n * 10n ** 18n;
const TRAFFIC_MS = 60_000;
const TRAFFIC_PAUSE_MS = 240;
const TRAFFIC_RECIPIENTS = 256; // one for each shard that there can be
const PAYMENT_GAS = 21_000;
const SPLIT_TIMEOUT_MS = 60_000;

const trafficButton = element("button", { id: "traffic", click: switchTraffic }, "Demo traffic");
let trafficEndsMs = 0;

export function showActions() {
  const { testAccounts, faucet, splitUrl } = chain.settings;
  fill(find("#actions"), [
    payers().length > 0 && trafficButton,
    (testAccounts.length > 0 || faucet !== null) && element("a.button", { href: "#/faucet" }, "Faucet"),
    element("a.button", { href: "#/wallet" }, "Add to wallet"),
    splitUrl && element("a.button.primary", { href: "#/split" }, "Split"),
  ]);
}

export function faucetView() {
  const { faucet, testAccounts } = chain.settings;
  const account = faucet ?? testAccounts.at(-1);
  if (!account) throw new Error("this chain has no faucet");
  const field = addressField();
  async function give() {
    const to = field.value.trim();
    const { status, transactionHash, blockNumber } = await (faucet ? call("page_requestFunds", to) : pay(account, to, GIFT_WEI));
    if (!Number(status)) throw new Error("the contract there has refused the money");
    return [`Sent in block ${number(blockNumber)}: `, link("tx", transactionHash)];
  }
  const terms = faucet ? ", once a day. It comes from " : ". It comes from the public test account ";
  return [
    paragraph(`Play money for any address${terms}`, addressLink(account.address), "."),
    form(field, `Send ${ether(faucet ? BigInt(faucet.wei) : GIFT_WEI)}`, give),
  ];
}

export function walletView() {
  const { chainId } = chain.settings;
  const network = {
    chainId: hex(chainId),
    chainName: `QuarkParsec ${chainId}`,
    rpcUrls: [nodeUrl],
    nativeCurrency: { name: "Ether", symbol: "ETH", decimals: 18 },
  };
  async function add() {
    await window.ethereum.request({ method: "wallet_addEthereumChain", params: [network] });
    return "Your wallet has this network now.";
  }
  return [
    facts({ Name: network.chainName, "RPC URL": code(nodeUrl), "Chain id": code(chainId), Currency: "ETH" }),
    window.ethereum ? form(null, "Add this network", add) : paragraph("This browser has no wallet. Enter these in yours."),
  ];
}

export async function splitView() {
  const count = Number((await call("qp_getCluster")).shardCount);
  const token = chain.settings.splitToken ?? kept.splitToken;
  const command = code(`${chain.settings.reshardCommand} --shards ${2 * count}`);
  return [
    element("p", {}, `This turns ${counted(count, "shard")} into ${2 * count} while the chain goes on. Balances, contracts
      and old blocks stay as they are. There is no way back to fewer shards.`),
    chain.settings.splitUrl && token
      ? form(null, `Split into ${2 * count} shards`, () => split(2 * count, token))
      : paragraph("Only the operator may do that. Open the “live page” link that the launcher has printed, or run ", command),
  ];
}

async function split(shardCount, token) {
  const response = await fetch(chain.settings.splitUrl, {
    method: "POST",
    headers: { "Content-Type": "application/json", Authorization: `Bearer ${token}` },
    body: JSON.stringify({ jsonrpc: "2.0", id: 1, method: "admin_reshard", params: [shardCount] }),
    signal: AbortSignal.timeout(SPLIT_TIMEOUT_MS),
  }).catch(() => {
    const command = `${chain.settings.reshardCommand} --shards ${shardCount}`;
    throw new Error(`the admin port doesn't answer; run “${command}” on the node's machine or in its container`);
  });
  if (response.status === 401) throw new Error("the token is of another chain; open the link that the launcher has printed");
  if (!response.ok) throw new Error(await response.text());
  const { error } = await response.json();
  if (error) throw new Error(error.message);
  location.hash = "#/";
}

/** The first accounts are left to the user's own tools, and the last one is the faucet. */
function payers() {
  return chain.settings.testAccounts.slice(2, -1);
}

async function switchTraffic() {
  const wasRunning = trafficEndsMs > 0;
  trafficEndsMs = Date.now() + (wasRunning ? 0 : TRAFFIC_MS);
  if (wasRunning) return;
  write(trafficButton, "Stop traffic");
  await Promise.all(payers().map(keepPaying));
  trafficEndsMs = 0;
  write(trafficButton, "Demo traffic");
}

async function keepPaying(account) {
  const below = (bound) => Math.floor(Math.random() * bound);
  while (Date.now() < trafficEndsMs) {
    const to = `0xde${below(TRAFFIC_RECIPIENTS).toString(16).padStart(38, "0")}`;
    await pay(account, to, BigInt(1 + below(99)) * 10n ** 14n, PAYMENT_GAS).catch((error) => {
      trafficButton.title = sentence(`a payment has failed: ${error.message}`);
    });
    await new Promise((resume) => setTimeout(resume, below(TRAFFIC_PAUSE_MS)));
  }
}
