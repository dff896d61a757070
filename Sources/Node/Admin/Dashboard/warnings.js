// Decides what needs the operator's attention. A warning says what is wrong and what to do.

import { diskLevel, diskUsage, isPurgeOverdue, isRepairOverdue, largest, states } from "./cluster.js";
import * as format from "./format.js";
import { obstacles } from "./plan.js";
import { isLagging } from "./regions.js";
import { code, userText } from "./widgets.js";

const levels = ["critical", "warning", "notice"];
/** Errors that the cluster causes, unlike a client's wrong command or password. */
const serverErrors = ["CLOCK", "CLUSTERDOWN", "DISKFULL", "NOQUORUM", "OVERLOADED", "TRYAGAIN"];
const dayMs = 86_400_000;

const numbers = nodes => nodes.map(node => node.number);
const on = nodes => `on ${format.nodeList(numbers(nodes))}`;
const warning = (kind, level, title, ...text) => ({ kind, level, title, text });

/** `{ kind, level, title, text }`, the most severe first. */
export function findWarnings(cluster, history) {
  return [availability, regions, membership, disks, load, rebalancing, replicas, builds, certificates, settings]
    .flatMap(check => [...check(cluster, history)])
    .sort((a, b) => levels.indexOf(a.level) - levels.indexOf(b.level));
}

/** Nodes grouped by the texts that they report: `[text, nodes]`. */
function byText(nodes, texts) {
  const groups = new Map();
  for (const node of nodes) {
    for (const text of texts(node)) groups.set(text, [...(groups.get(text) ?? []), node]);
  }
  return [...groups];
}

function* availability({ reporting, status, nodes }) {
  const worst = largest(reporting, node => node.statistics.partitions_unavailable);
  const count = worst?.statistics.partitions_unavailable;
  if (count > 0) {
    yield warning("unavailable", "critical",
      `${format.count(count)} of ${format.plural(status.cluster.partitions, "partition")} lack a quorum`,
      `Node ${worst.number} reaches too few of their replicas, so requests for their keys can fail.`);
  }
  if (status.consensus.leader === null) {
    yield warning("leader", "warning", "The cluster has no leader",
      "Nodes cannot join or leave and plans cannot advance until a majority of the voters, ",
      `${format.nodeList(status.consensus.voters)}, elects one.`);
  }
  const unready = nodes.filter(node =>
    node.state === states.notReady && node.statistics.disk.state === "ample");
  for (const [reason, some] of byText(unready, node => [node.statistics.unreadiness])) {
    yield warning("unready", "critical", `${format.nodesAre(numbers(some))} not ready`,
      format.sentence(reason));
  }
}

function* regions({ status }) {
  for (const region of status.regions?.regions ?? []) {
    if (region.reachable === 0) {
      yield warning("region", "critical", `Region ${region.name} is unreachable`,
        "It may only be cut off, and still be serving. If it is lost for good, run ",
        code(`martletctl region forget ${region.name}`), ".");
    } else if (isLagging(region)) {
      yield warning("region", "warning", `Region ${region.name} is ${format.duration(region.lag_seconds)} behind`,
        "Check its nodes, the WAN and ", code("wan-rate-max"), ".");
    }
  }
}

function* membership({ nodes, status, transfers }) {
  const inState = state => numbers(nodes.filter(node => node.state === state));
  const [down, unreachable, suspect] = [states.down, states.unreachable, states.suspect].map(inState);
  if (down.length > 0) {
    yield warning("down", "critical", `${format.nodesAre(down)} down`,
      "The other nodes keep missed writes as hints and deliver them after a restart. ",
      "If the data is lost for good, run ", code(`martletctl forget ${down.join(" ")}`), ".");
  }
  if (unreachable.length > 0) {
    yield warning("unreachable", "critical",
      `${format.nodesAre(unreachable)} unreachable from node ${status.node.number}`,
      "There is no connection to the peer port. Check the process and the network.");
  }
  if (suspect.length > 0) {
    yield warning("suspect", "warning", `${format.nodesAre(suspect)} not responding to probes`,
      "The failure detector suspects a pause, an overload or a network fault.");
  }
  const lost = inState(states.lost);
  if (lost.length > 0 && !transfers.plan && !transfers.moving) {
    yield warning("lost", "warning", `${format.nodesAre(lost)} lost and not replaced`,
      "Some keys have fewer replicas. Run ", code(`martletctl forget ${lost.join(" ")}`),
      " to copy them to other nodes.");
  }
  const upNumbers = numbers(nodes.filter(node => node.state.isUp));
  const disputes = status.views.flatMap(({ node, sees }) => sees
    .filter(other => other.liveness === "dead" && upNumbers.includes(other.node))
    .map(other => [node, other.node]));
  if (disputes.length > 0) {
    yield warning("views", "warning", "Nodes disagree about who is up",
      `${format.nodesAre(disputes.map(([, seen]) => seen))} up from here, but down as seen from `,
      `${format.nodeList(disputes.map(([viewer]) => viewer))}. Check the network between them.`);
  }
}

function* disks({ reporting }) {
  const inState = state => reporting.filter(node => node.statistics.disk.state === state);
  const [full, low] = [inState("exhausted"), inState("low")];
  const filling = inState("ample").filter(node => diskLevel(node.statistics.disk));
  if (full.length > 0) {
    yield warning("disk", "critical", `The disk is full ${on(full)}`,
      "All writes are rejected there. Free some space or enlarge the disk.");
  }
  if (low.length > 0) {
    yield warning("disk", "critical", `The disk is nearly full ${on(low)}`,
      "New values are rejected there; reads and deletes still work. Free some space or add nodes.");
  }
  if (filling.length > 0) {
    const usage = Math.max(...filling.map(node => diskUsage(node.statistics.disk)));
    yield warning("disk", "warning", `The disk is up to ${format.percent(usage)} full ${on(filling)}`,
      "Free some space or add nodes before writes are rejected.");
  }
}

function* load({ reporting, status, readMs }, history) {
  const { errors } = history.since(readMs - 30_000);
  const seen = serverErrors.filter(name => errors.has(name));
  if (seen.length > 0) {
    yield warning("errors", "warning", "Requests failed in the last 30 seconds",
      "Clients received ", seen.map((name, index) => [index > 0 && ", ", code(name)]), ".");
  }
  const shedding = reporting.filter(node => node.statistics.shedding_load);
  if (shedding.length > 0) {
    yield warning("overload", "warning", `${format.nodesAre(numbers(shedding))} overloaded`,
      "New commands are rejected until the CPU or the disk has caught up.");
  }
  const lagging = reporting.filter(({ number }) =>
    status.load.peers.some(peer => peer.node === number && peer.lagging));
  if (lagging.length > 0) {
    yield warning("lagging", "warning", `${format.nodesAre(numbers(lagging))} responding slowly`,
      `Requests from node ${status.node.number} have waited for more than half a second.`);
  }
}

function* rebalancing(cluster) {
  const { plan, moving } = cluster.transfers;
  if ((plan || moving) && plan?.state !== "staged" && obstacles(cluster).length > 0) {
    yield warning("plan", "warning",
      plan?.state === "paused" ? "Rebalancing is paused" : "Rebalancing is waiting");
  }
  const violations = cluster.ring.zone_violations;
  if (violations > 0 && !plan && !moving) {
    yield warning("zones", "warning",
      `Replicas of ${format.plural(violations, "partition")} are not spread over the zones`,
      "The loss of one zone would take more replicas than necessary. See ", code("martletctl ring"), ".");
  }
}

function* replicas({ reporting, nodes, status }) {
  const where = test => reporting.filter(node => test(node.statistics));
  const dropped = where(statistics => statistics.hints.dirty_partitions > 0);
  const unrepaired = where(statistics => isRepairOverdue(statistics.repair));
  const unpurged = where(statistics => isPurgeOverdue(statistics.tombstones));
  const stuck = where(statistics => statistics.logs?.stuck?.length > 0);
  if (stuck.length > 0) {
    yield warning("logs", "critical", `Partition logs are stuck ${on(stuck)}`,
      "Commands on their linearizable keys may fail. ", code("martletctl status"), " names the partitions.");
  }
  if (dropped.length > 0) {
    yield warning("hints", "warning", `Hints were dropped ${on(dropped)}`,
      "They exceeded ", code("hint-bytes-max"), " or ", code("hint-age-max"),
      ". Anti-entropy repairs the affected partitions from the other replicas.");
  }
  if (unrepaired.length > 0) {
    yield warning("repair", "warning", `Anti-entropy is overdue ${on(unrepaired)}`,
      "Replicas may differ. ", code("martletctl repair"), " shows what it waits for.");
  }
  if (unpurged.length > 0) {
    yield warning("tombstones", "warning", `Tombstones are more than a day old ${on(unpurged)}`,
      code("martletctl repair"), " shows what keeps them from being purged.");
  }
  if (nodes.length < status.cluster.n) {
    yield warning("replicas", "notice",
      `Keys have ${nodes.length} of their ${status.cluster.n} replicas`,
      "The cluster has fewer nodes than its replication factor.");
  }
}

function* builds({ nodes, upgrade }) {
  const groups = byText(nodes, ({ build }) => (build ? [`${build.version} (${build.commit})`] : []));
  if (groups.length > 1) {
    yield warning("builds", "notice", "Nodes run different builds",
      groups.map(([build, some]) => `${build} ${on(some)}`).join("; "), ".");
  }
  const isUpgrading = upgrade && upgrade.level < upgrade.highest_level;
  const silent = nodes.filter(node => node.state.isUp && !node.statistics);
  if (isUpgrading) {
    yield warning("upgrade", "notice", "The upgrade is not finalized",
      upgrade.can_finalize
        ? ["Run ", code("martletctl upgrade finalize"), " to turn on the new features."]
        : format.sentence(upgrade.obstacle ?? "not all nodes are upgraded"),
      silent.length > 0 && " Until then this page has the statistics of this node only.");
  } else if (silent.length > 0) {
    yield warning("silent", "notice", `No statistics from ${format.nodeList(numbers(silent))}`,
      "The response did not arrive in time. Charts and totals cover the other nodes.");
  }
}

function* certificates({ certificates: { list }, readMs, status }) {
  for (const { name, expiresMs } of list) {
    const leftMs = expiresMs - readMs;
    if (leftMs > 30 * dayMs) continue;
    const subject = `The TLS ${name === "ca" ? "CA " : ""}certificate of node ${status.node.number}`;
    yield warning("certificate", leftMs > 7 * dayMs ? "warning" : "critical",
      `${subject} ${leftMs > 0 ? `expires in ${format.duration(leftMs / 1000)}` : "has expired"}`,
      "Replace the file. The node reloads it without a restart.");
  }
}

function* settings({ reporting }) {
  for (const [text, some] of byText(reporting, node => node.statistics.warnings)) {
    yield warning("settings", "notice", `Check the settings ${on(some)}`, userText(text), ".");
  }
}
