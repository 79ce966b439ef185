// A transaction: what it did, why it failed, and its legs in each shard.

import { chain } from "../chain.js";
import { element } from "../dom.js";
import { call } from "../node.js";
import { counted, ether, gwei, hex, number } from "../words.js";
import { callTree, failureOf, flattened, traceOf } from "./calls.js";
import { decodedCall } from "./decoded.js";
import { signatureFinder } from "./interfaces.js";
import { logItem } from "./logs.js";
import { blockLink, bytes, code, facts, fullLink, inPages, later, link, list, moment, paragraph, section, table, unknownHash } from "./parts.js";
import { isTransfer, tokenReader, transferCells } from "./token.js";

const PAYMENT_GAS = 21_000;
const INVALID_PARAMS = -32602;
const TRANSFER_LANE = 3;

export async function transactionView(hash) {
  const methods = ["eth_getTransactionByHash", "eth_getTransactionReceipt", "qp_getTransactionStatus"];
  const [transaction, receipt, status] = await Promise.all(methods.map((method) => call(method, hash)));
  if (status?.reason) throw new Error(`this transaction was refused: ${status.reason}`);
  if (!transaction) throw await unknownHash();
  const transfers = receipt?.logs.filter(isTransfer) ?? [];
  const [signaturesOf, tokenAt] = [signatureFinder(), tokenReader()];
  const trace = receipt && (Number(receipt.gasUsed) > PAYMENT_GAS || receipt.status === "0x0") && traceOf(hash);
  const transferRows = inPages(transfers, async (log) => transferCells(log, await tokenAt(log.address)));
  return [
    facts({
      Hash: code(hash),
      Status: outcome(receipt, status),
      Reason: receipt?.status === "0x0" && later(reason(transaction, receipt, trace, signaturesOf)),
      Block: receipt && blockLink(receipt.blockNumber),
      Time: transaction.blockTimestamp && moment(transaction.blockTimestamp),
      From: fullLink("address", transaction.from),
      To: transaction.to && fullLink("address", transaction.to),
      Created: receipt?.status === "0x1" && receipt.contractAddress && fullLink("address", receipt.contractAddress),
      Value: ether(transaction.value),
      Fee: receipt && ether(BigInt(receipt.gasUsed) * BigInt(receipt.effectiveGasPrice)),
      Gas: receipt && `${number(receipt.gasUsed)} of ${number(transaction.gas)}, at ${gwei(receipt.effectiveGasPrice)}`,
      Nonce: number(transaction.nonce),
    }),
    receipt && section("Through the shards", course(transaction, receipt)),
    transfers.length > 0 && section("Token transfers", table(["From", "To", "Amount"], transferRows)),
    transaction.input !== "0x" && section("Input", input(transaction, signaturesOf)),
    trace && section("Calls", calls(trace, receipt, status, signaturesOf)),
    receipt?.logs.length > 0 && section(counted(receipt.logs.length, "log"), list("ol.logs", inPages(receipt.logs, (log) => logItem(log, signaturesOf)))),
  ];
}

function outcome(receipt, status) {
  if (receipt) return Number(receipt.status) ? element("span.good", {}, "Succeeded, and final") : element("span.bad", {}, "Failed");
  return element("span.warn", {}, `Waiting for ${status?.pool === "queued" ? "an earlier nonce, or for money" : "a block"}`);
}

async function reason({ hash, gas }, { gasUsed }, trace, signaturesOf) {
  const data = await call("ots_getTransactionError", hash);
  if (data === "0x") return gas === gasUsed ? "It used up all its gas." : "The contract gave none.";
  return (await failureOf(await trace.then(flattened, () => []), data, signaturesOf)) ?? bytes(data);
}

async function input({ to, input: data }, signaturesOf) {
  const decoded = to && decodedCall(await signaturesOf(to), data);
  if (!decoded) return bytes(data);
  return [element("p", {}, decoded.shown), element("details", {}, element("summary.quiet", {}, "Bytes"), bytes(data))];
}

async function calls(trace, { blockNumber }, { shardId }, signaturesOf) {
  const [tree, shardCount] = await Promise.all([trace, shardCountAt(blockNumber)]);
  const shardOf = async (address) => (await call("qp_getAddress", address)).shardKey % shardCount;
  return callTree(tree, shardId, shardOf, signaturesOf);
}

async function course({ hash, from, to, toKey, value }, { blockNumber }) {
  const { fingerprint, shardId, ticket, legs } = await call("qp_getTicket", hash);
  const steps = (words, items) => [paragraph(`Lane ${Number(fingerprint.lane)}: ${words}`), element("ol.legs", {}, items)];
  if (ticket) {
    const inOrder = legs.toSorted((one, other) => (other.kind === "call") - (one.kind === "call"));
    return steps(`under ticket ${number(ticket)}. All legs are in the same block.`, inOrder.map(ticketLeg));
  }
  if (Number(fingerprint.lane) !== TRANSFER_LANE) return steps("it needed no ticket.", leg(shardId, "Executed it"));
  const [{ shardKey }, shardCount] = await Promise.all([call("qp_getAddress", to), shardCountAt(blockNumber)]);
  return steps("a payment between shards. It needs no ticket, and both legs are in the same block.", [
    leg(shardId, `Debited ${ether(value)} from `, link("address", from)),
    leg((toKey ?? shardKey) % shardCount, `Credited ${ether(value)} to `, link("address", to)),
  ]);
}

/** How many shards ran a block: those that its parent knows. */
async function shardCountAt(height) {
  const isUnknown = (shardId) => call("qp_getShardBlock", shardId, hex(height - 1)).then(() => false, ({ code }) => code === INVALID_PARAMS);
  let count = chain.shardCount;
  while (count > 1 && (await isUnknown(count - 1))) count /= 2;
  return count;
}

function ticketLeg({ shardId, kind, borrowed, changed }) {
  const accounts = (borrowed ?? changed).map((each, index) => [index > 0 && ", ", link("address", each)]);
  if (kind === "call") return leg(shardId, "Executed it", accounts.length > 0 && ", and borrowed ", accounts);
  return leg(shardId, "Wrote back ", accounts);
}

function leg(shardId, ...words) {
  return element("li.hued", { "--shard": Number(shardId) }, element("b", {}, `Shard ${Number(shardId)}`), words);
}
