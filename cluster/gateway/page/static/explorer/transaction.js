// A transaction: what it did, why it failed, and its legs in each shard.

import { element } from "../dom.js";
import { call } from "../node.js";
import { counted, ether, gwei, number } from "../words.js";
import { PAGE_SIZE, blockLink, bytes, code, facts, foreign, fullLink, later, link, moment, paragraph, section, table, unknownHash } from "./parts.js";
import { amountOf, isTransfer, parties, readString, readToken } from "./token.js";

const ERROR = "0x08c379a0"; // Error(string)
const PANIC = "0x4e487b71"; // Panic(uint256)
const TRANSFER_LANE = 3;

export async function transactionView(hash) {
  const methods = ["eth_getTransactionByHash", "eth_getTransactionReceipt", "qp_getTransactionStatus"];
  const [transaction, receipt, status] = await Promise.all(methods.map((method) => call(method, hash)));
  if (status?.reason) throw new Error(`this transaction was refused: ${status.reason}`);
  if (!transaction) throw await unknownHash();
  const transfers = receipt?.logs.filter(isTransfer) ?? [];
  return [
    facts({
      Hash: code(hash),
      Status: outcome(receipt, status),
      Reason: receipt?.status === "0x0" && later(reason(transaction, receipt)),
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
    transfers.length > 0 && section("Token transfers", tokenTransfers(transfers)),
    transaction.input !== "0x" && section("Input", bytes(transaction.input)),
    receipt?.logs.length > 0 && section(counted(receipt.logs.length, "log"), logs(receipt.logs)),
  ];
}

function outcome(receipt, status) {
  if (receipt) return Number(receipt.status) ? element("span.good", {}, "Succeeded, and final") : element("span.bad", {}, "Failed");
  return element("span.warn", {}, `Waiting for ${status?.pool === "queued" ? "an earlier nonce, or for money" : "a block"}`);
}

async function reason({ hash, gas }, { gasUsed }) {
  const data = await call("ots_getTransactionError", hash);
  if (data === "0x") return gas === gasUsed ? "It used up all its gas." : "The contract gave none.";
  if (data.startsWith(PANIC) && data.length === 74) return `Panic 0x${data.slice(-2)}`;
  const words = data.startsWith(ERROR) && readString(`0x${data.slice(ERROR.length)}`, 1_000);
  return words ? foreign(words) : bytes(data);
}

async function course({ hash, from, to, toKey, value }, { blockNumber }) {
  const { fingerprint, shardId, ticket, legs } = await call("qp_getTicket", hash);
  const steps = (words, items) => [paragraph(`Lane ${Number(fingerprint.lane)}: ${words}`), element("ol.legs", {}, items)];
  if (ticket) {
    const inOrder = legs.toSorted((one, other) => (other.kind === "call") - (one.kind === "call"));
    return steps(`under ticket ${number(ticket)}. All legs are in the same block.`, inOrder.map(ticketLeg));
  }
  if (Number(fingerprint.lane) !== TRANSFER_LANE) return steps("it needed no ticket.", leg(shardId, "Executed it"));
  const [{ shardKey }, shardCount] = await Promise.all([call("qp_getAddress", to), shardCountAt(blockNumber, shardId)]);
  return steps("a payment between shards. It needs no ticket, and both legs are in the same block.", [
    leg(shardId, `Debited ${ether(value)} from `, link("address", from)),
    leg((toKey ?? shardKey) % shardCount, `Credited ${ether(value)} to `, link("address", to)),
  ]);
}

/** How many shards there were then. A block's gas limit is the sum of theirs. */
async function shardCountAt(height, shardId) {
  const [all, one] = await Promise.all([call("eth_getBlockByNumber", height, false), call("qp_getShardBlock", shardId, height)]);
  return 2 ** Math.round(Math.log2(all.gasLimit / one.gasLimit));
}

function ticketLeg({ shardId, kind, borrowed, changed }) {
  const accounts = (borrowed ?? changed).map((each, index) => [index > 0 && ", ", link("address", each)]);
  if (kind === "call") return leg(shardId, "Executed it", accounts.length > 0 && ", and borrowed ", accounts);
  return leg(shardId, "Wrote back ", accounts);
}

function leg(shardId, ...words) {
  return element("li.hued", { "--shard": Number(shardId) }, element("b", {}, `Shard ${Number(shardId)}`), words);
}

function tokenTransfers(transfers) {
  const tokens = new Map();
  async function cells(log) {
    if (!tokens.has(log.address)) tokens.set(log.address, readToken(log.address));
    return [link("token", log.address), ...parties(log), amountOf(log, await tokens.get(log.address))];
  }
  return table(["Token", "From", "To", "Amount"], async () => {
    const rows = await Promise.all(transfers.splice(0, PAGE_SIZE).map(cells));
    return { rows, hasMore: transfers.length > 0 };
  });
}

function logs(all) {
  const one = ({ address, topics, data }) => [
    fullLink("address", address),
    bytes([...topics.map((topic, index) => `topic ${index}  ${topic}`), `data     ${data}`].join("\n")),
  ];
  return [all.slice(0, PAGE_SIZE).map(one), all.length > PAGE_SIZE && paragraph(`These are the first ${PAGE_SIZE}.`)];
}
