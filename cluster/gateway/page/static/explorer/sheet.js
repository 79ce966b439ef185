// Shows what the URL's fragment names, in a sheet over the live page. So every view has a link, and Back works.

import { faucetView, splitView, walletView } from "../actions.js";
import { chain } from "../chain.js";
import { element, fill, find, kept, write } from "../dom.js";
import { call } from "../node.js";
import { withChecksum } from "../words.js";
import { accountView } from "./account.js";
import { blockView, blocksView } from "./block.js";
import { forgetAnswers } from "./memory.js";
import { failure, paragraph } from "./parts.js";
import { supplyView } from "./supply.js";
import { transactionView } from "./transaction.js";

/** A view gets the parts of the path. It returns its content, or { title, content }. */
const ROUTES = [
  { path: /^block\/(latest|\d+|0x[\da-f]{64})$/i, title: "Block", view: blockView },
  { path: /^blocks\/(\d{1,15})\/(\d{1,15})$/, title: "Blocks", view: blocksView },
  { path: /^tx\/(0x[\da-f]{64})$/i, title: "Transaction", view: transactionView },
  { path: /^(?:address|token)\/(0x[\da-f]{40})([\da-f]{8})?$/i, title: "Account", view: accountView },
  { path: /^search\/(.*)$/, title: "Search", view: search, isSmall: true },
  { path: /^supply$/, title: "Supply", view: supplyView, isSmall: true },
  { path: /^faucet$/, title: "Faucet", view: faucetView, isSmall: true },
  { path: /^wallet$/, title: "Add to wallet", view: walletView, isSmall: true },
  { path: /^split$/, title: "Split the shards", view: splitView, isSmall: true },
  { path: /./, title: "Not found", view: () => paragraph("This link leads nowhere."), isSmall: true },
];

const sheet = find("#sheet");
let shownPath = "";
let turn = 0;
let isComplete = true;

export function followLinks() {
  const field = find("#search input");
  addEventListener("hashchange", open);
  addEventListener("keydown", (event) => {
    if (event.key !== "/" || event.target.matches("#sheet input")) return;
    event.preventDefault();
    leave();
    field.focus();
  });
  find("#search").addEventListener("submit", (event) => {
    event.preventDefault();
    location.hash = `#/search/${encodeURIComponent(field.value.replace(/[\s,#]/g, ""))}`;
    field.value = "";
  });
  // This event comes late, perhaps after the next link was followed.
  sheet.addEventListener("close", () => !sheet.open && shownPath === currentPath() && leave());
  sheet.addEventListener("pointerdown", ({ clientX: x, clientY: y }) => {
    const { left, right, top, bottom } = sheet.getBoundingClientRect();
    if (x < left || x > right || y < top || y > bottom) leave();
  });
  find("#sheet button").addEventListener("click", leave);
  open();
}

/** There is a new connection. Load the sheet again if it or one of its sections has failed, or has been waiting for that. */
export function retrySheet() {
  if (!isComplete || (sheet.open && sheet.querySelector(".unfinished"))) open();
}

function leave() {
  if (currentPath()) location.hash = "#/";
  sheet.close();
}

function currentPath() {
  return location.hash.replace(/^#\/?/, "");
}

/** The launcher's link has a token. It leaves the address bar at once, so that nobody shares it by mistake. */
function keepToken() {
  const [, token] = location.hash.match(/^#token=([\da-f]+)$/) ?? [];
  if (!token) return;
  kept.splitToken = token;
  history.replaceState(null, "", location.pathname);
}

async function open() {
  keepToken();
  const mine = ++turn;
  shownPath = currentPath();
  const route = ROUTES.find((candidate) => candidate.path.test(currentPath()));
  isComplete = !route;
  document.title = "QuarkParsec";
  if (!route) return sheet.close();
  sheet.classList.toggle("small", route.isSmall ?? false);
  show(route.title, paragraph("Loading…"));
  if (!sheet.open) sheet.showModal();
  find("#sheet-title").focus();
  if (!chain.settings) return;
  forgetAnswers();
  try {
    const made = await route.view(...currentPath().toLowerCase().match(route.path).slice(1));
    if (mine !== turn) return;
    show(made.title || route.title, [checksumWarning(), made.content ?? made]);
    isComplete = true;
  } catch (error) {
    if (mine === turn) show(route.title, failure(error));
  }
}

function show(title, content) {
  document.title = `${title} · QuarkParsec`;
  write(find("#sheet-title"), title);
  fill(find("#sheet article"), content);
}

async function search(text) {
  // A mistyped address keeps its case, so that its account comes with a warning.
  const typed = currentPath().replace(/^search\/(?:0x)?/i, "address/0x");
  location.replace(`#/${hasWrongChecksum(typed) ? typed : await pathOf(text)}`);
  return [];
}

function checksumWarning() {
  const words = "That address has a wrong checksum (EIP-55), so a digit may be mistyped.";
  return hasWrongChecksum(currentPath()) && element("p.warn", { role: "alert" }, words);
}

/** An address whose letters all have one case has no checksum. */
function hasWrongChecksum(path) {
  const [, digits = ""] = path.match(/^(?:address|token)\/0x([\da-f]{40})(?:[\da-f]{8})?$/i) ?? [];
  return /[a-f]/.test(digits) && /[A-F]/.test(digits) && withChecksum(`0x${digits}`) !== `0x${digits}`;
}

async function pathOf(text) {
  if (text === "latest") return "block/latest";
  if (/^(\d{1,15}|0x[\da-f]{1,12})$/.test(text)) return `block/${Number(text)}`;
  const bytes = `0x${text.replace(/^0x/, "")}`;
  if (/^0x[\da-f]{40}([\da-f]{8})?$/.test(bytes)) return `address/${bytes}`;
  if (!/^0x[\da-f]{64}$/.test(bytes)) {
    throw new Error("that is not a block number, an address (40 hex digits) or a hash (64 hex digits)");
  }
  return `${(await call("eth_getBlockTransactionCountByHash", bytes)) ? "block" : "tx"}/${bytes}`;
}
