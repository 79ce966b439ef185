// A transaction: what it did, why it failed, and its legs in each shard.

import { age } from "../age.js";
import { chain } from "../chain.js";
import { element } from "../dom.js";
import { batched, call } from "../node.js";
import { counted, ether, gwei, hex, moment, number } from "../words.js";
import { addressLink, wholeAddressLink } from "./address.js";
import { callTree, failureOf, flattened, traceOf } from "./calls.js";
import { decodedCall } from "./decoded.js";
import { signaturesOf } from "./interfaces.js";
import { logItem } from "./logs.js";
import { remembered } from "./memory.js";
import { methodTag } from "./method.js";
import { blockLink, bytes, code, facts, inPages, later, list, paragraph, section, unknownHash } from "./parts.js";
import { transfersIn } from "./transfers.js";

const PAYMENT_GAS = 21_000;
const INVALID_PARAMS = -32602;
const TRANSFER_LANE = 3;

const shardKeyOf = remembered(async (address) => (await batched("qp_getAddress", address)).shardKey);

export async function transactionView(hash) {
  const methods = ["eth_getTransactionByHash", "eth_getTransactionReceipt", "qp_getTransactionStatus"];
  const [transaction, receipt, status] = await Promise.all(methods.map((method) => call(method, hash)));
  if (status?.reason) throw new Error(`this transaction was refused: ${status.reason}`);
  if (!transaction) throw await unknownHash();
  const transfers = receipt && transfersIn(receipt.logs);
  const trace = receipt && (Number(receipt.gasUsed) > PAYMENT_GAS || receipt.status === "0x0") && traceOf(hash);
  return [
    facts({
      Hash: code(hash),
      Status: outcome(receipt, status),
      Reason: receipt?.status === "0x0" && later(reason(transaction, receipt, trace)),
      Method: methodTag(transaction),
      Block: receipt && blockLink(receipt.blockNumber),
      Time: transaction.blockTimestamp && [age(transaction.blockTimestamp), `, ${moment(transaction.blockTimestamp)}`],
      From: wholeAddressLink(transaction.from),
      To: transaction.to && wholeAddressLink(transaction.to),
      Created: receipt?.status === "0x1" && receipt.contractAddress && wholeAddressLink(receipt.contractAddress),
      Value: ether(transaction.value),
      Fee: receipt && ether(BigInt(receipt.gasUsed) * BigInt(receipt.effectiveGasPrice)),
      Gas: receipt && `${number(receipt.gasUsed)} of ${number(transaction.gas)}, at ${gwei(receipt.effectiveGasPrice)}`,
      Nonce: number(transaction.nonce),
    }),
    receipt && section("Through the shards", course(transaction, receipt)),
    transfers && section("Token transfers", transfers),
    transaction.input !== "0x" && section("Input", input(transaction)),
    trace && section("Calls", calls(trace, receipt, status)),
    receipt?.logs.length > 0 && section(counted(receipt.logs.length, "log"), list("ol.logs", inPages(receipt.logs, logItem))),
  ];
}

function outcome(receipt, status) {
  if (receipt) return Number(receipt.status) ? element("span.good", {}, "Succeeded, and final") : element("span.bad", {}, "Failed");
  return element("span.warn", {}, `Waiting for ${status?.pool === "queued" ? "an earlier nonce, or for money" : "a block"}`);
}

async function reason({ hash, gas }, { gasUsed }, trace) {
  const data = await call("ots_getTransactionError", hash);
  if (data === "0x") return gas === gasUsed ? "It used up all its gas." : "The contract gave none.";
  return (await failureOf(await trace.then(flattened, () => []), data)) ?? bytes(data);
}

async function input({ to, input: data }) {
  const decoded = to && decodedCall(await signaturesOf(to), data);
  if (!decoded) return bytes(data);
  return [element("p", {}, decoded.shown), element("details", {}, element("summary.quiet", {}, "Bytes"), bytes(data))];
}

async function calls(trace, { blockNumber }, { shardId }) {
  const [tree, shardCount] = await Promise.all([trace, shardCountAt(blockNumber)]);
  const shardOf = async (address) => (await shardKeyOf(address)) % shardCount;
  return callTree(tree, shardId, shardOf);
}

async function course({ hash, from, to, toKey, value }, { blockNumber }) {
  const { fingerprint, shardId, ticket, legs } = await call("qp_getTicket", hash);
  const steps = (words, items) => [paragraph(`Lane ${Number(fingerprint.lane)}: ${words}`), element("ol.legs", {}, items)];
  if (ticket) {
    const inOrder = legs.toSorted((one, other) => (other.kind === "call") - (one.kind === "call"));
    return steps(`under ticket ${number(ticket)}. All legs are in the same block.`, inOrder.map(ticketLeg));
  }
  if (Number(fingerprint.lane) !== TRANSFER_LANE) return steps("it needed no ticket.", leg(shardId, "Executed it"));
  const [shardKey, shardCount] = await Promise.all([shardKeyOf(to), shardCountAt(blockNumber)]);
  return steps("a payment between shards. It needs no ticket, and both legs are in the same block.", [
    leg(shardId, `Debited ${ether(value)} from `, addressLink(from)),
    leg((toKey ?? shardKey) % shardCount, `Credited ${ether(value)} to `, addressLink(to)),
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
  const accounts = (borrowed ?? changed).map((account, index) => [index > 0 && ", ", addressLink(account)]);
  if (kind === "call") return leg(shardId, "Executed it", accounts.length > 0 && ", and borrowed ", accounts);
  return leg(shardId, "Wrote back ", accounts);
}

function leg(shardId, ...words) {
  return element("li.hued", { "--shard": Number(shardId) }, element("b", {}, `Shard ${Number(shardId)}`), words);
}
