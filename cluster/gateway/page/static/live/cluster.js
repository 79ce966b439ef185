// Who holds which shard, who leads, and who is down: one line at the top of the page, and the details at its end.
//
// A process that dies may be restarted within a second. So the line goes on naming it for a while after it is back.

import { element, fill, find, write } from "../dom.js";
import { counted, listed, sentence, timeOfDay } from "../words.js";
import { showAutopilot } from "./autopilot.js";
import { membersVerdict, showMembers } from "./members.js";
import { networkVerdict, roleWords, showNetwork } from "./network.js";
import { showSpreading } from "./spreading.js";

const REMEMBERED_MS = 20_000;
const USUAL_LAG_MAX = 100; // replicas report once a second, and a chain makes up to 50 blocks meanwhile

/** When each process was last seen to be down. */
const absences = new Map();

export function showOffline(reason) {
  document.body.classList.add("offline");
  say("bad", `${sentence(reason)} Trying again…`);
}

/** Show an answer of `qp_getCluster`. */
export function showCluster(cluster) {
  const missing = [...cluster.slaves.filter(({ connected }) => !connected), ...cluster.processes.filter(({ awaySince }) => awaySince)];
  const down = [...new Set(missing.map(({ name }) => name))];
  for (const name of down) absences.set(name, Date.now());
  for (const [name, seenMs] of absences) if (Date.now() - seenMs > REMEMBERED_MS) absences.delete(name);
  document.body.classList.toggle("offline", false);
  say(...verdict(cluster, down));
  showNetwork(cluster.network);
  showMembers(cluster.network.certification);
  showAutopilot(cluster.autopilot);
  showSpreading(cluster.spreading);

  const replicas = Number(cluster.replicaCount);
  const legend = replicas > 1 ? `${replicas} replicas of each shard; the filled one leads` : "the shards of each slave";
  write(find("#cluster header span"), legend);
  const details = element("div", {}, [
    element("ul.slaves", {}, cluster.slaves.map(({ name }) => slave(name, cluster.shards, down.includes(name)))),
    element("ul.processes", {}, cluster.processes.filter(({ kind }) => kind !== "slave").map(process)),
    Number(cluster.hostCount) > 1 && cluster.survives && survival(cluster.survives),
    troubles(cluster).map((words) => element("p.bad", {}, words)),
  ]);
  if (!details.isEqualNode(find("#cluster > div"))) find("#cluster > div").replaceWith(details);
}

function survival({ hosts, limit }) {
  if (!Number(hosts)) return element("p.bad", {}, `No host may be lost, because of ${limit}.`);
  return element("p", {}, `Any ${counted(hosts, "host")} may be lost.`);
}

function say(mood, words) {
  if (find("#status").textContent === words) return;
  fill(find("#status"), element("span", { title: words }, words)).className = mood;
}

function verdict(cluster, down) {
  const waiting = cluster.shards.filter((shard) => !shard.available);
  const who = down.length ? `${listed(down)} ${are(down)} down. ` : "";
  if (cluster.trouble) return ["bad", who + sentence(cluster.trouble)];
  if (waiting.length) return ["bad", who ? `${who}${named(waiting)} ${are(waiting)} waiting.` : troubles(cluster)[0]];
  const ofNetwork = networkVerdict(cluster.network) ?? membersVerdict(cluster.network.certification);
  if (ofNetwork) return [ofNetwork[0], who + ofNetwork[1]];
  const stalled = cluster.processes.find(({ fault }) => fault);
  if (stalled) return ["warn", `${stalled.name} doesn't work: ${stalled.fault}. All shards go on.`];
  if (who) return ["warn", `${who}All shards go on.`];
  const back = [...absences.keys()];
  if (back.length) return ["warn", `${listed(back)} ${are(back)} back. All shards are working.`];
  const swept = Number(cluster.sweptPercent);
  const sweep = swept < 100 ? `, and ${swept} % cleaned up after the split` : "";
  const spreading = cluster.spreading?.current ? ", and a contract is being spread" : "";
  const size = `${counted(cluster.shards.length, "shard")} on ${counted(cluster.slaves.length, "slave")}`;
  return ["good", `${roleWords(cluster.network)}${size}, all working${sweep}${spreading}`];
}

function are(some) {
  return some.length > 1 ? "are" : "is";
}

function named(shards) {
  return `${shards.length > 1 ? "Shards" : "Shard"} ${listed(shards.map((shard) => Number(shard.shardId)))}`;
}

function troubles({ trouble, shards }) {
  const byReason = Map.groupBy(shards.filter((shard) => shard.trouble), (shard) => shard.trouble);
  const lines = [...byReason].map(([reason, some]) => `${named(some)}: ${reason}`);
  return [trouble, ...lines].filter(Boolean).map(sentence);
}

function slave(name, shards, isDown) {
  const held = shards.flatMap((shard) =>
    shard.replicas.filter((copy) => copy.name === name).map((copy) => replica(shard, copy, isDown)),
  );
  const led = shards.filter((shard) => shard.slave === name).length;
  const note = isDown ? element("small.bad", {}, "down") : element("small", {}, `leads ${counted(led, "shard")}`);
  return element("li", {}, element("h3", {}, name, note), element("ul.replicas", {}, held));
}

function replica(shard, { name, state, lag, reason }, isDown) {
  const shardId = Number(shard.shardId);
  const role = shard.slave === name ? "leading" : "following";
  const isWorking = !isDown && [null, "leading", "following"].includes(state);
  const note = isWorking ? Number(lag) > USUAL_LAG_MAX && `${Number(lag)} behind` : !isDown && state;
  const title = `Shard ${shardId}: ${isDown ? "down" : (reason ?? state ?? role)}`;
  return element(`li.hued.${isWorking ? role : "bad"}`, { "--shard": shardId, title }, shardId, note && ` ${note}`);
}

function process({ name, leads, awaySince, fault }) {
  if (fault) return element("li.bad", { title: fault }, `${name} stalled`);
  if (awaySince) return element("li.bad", {}, `${name} down since ${timeOfDay(awaySince)}`);
  return element("li", {}, name, leads && element("span.good", {}, " leads"));
}
