// Reads the node's routes and combines them into the one model that all sections draw.

import { get } from "./api.js";

const coloursCount = 10;
/** A reachable node's statistics are used this long, so that one late response hides nothing. */
const statisticsAgeMsMax = 10_000;

export const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);

/** The item with the largest value; undefined if no item has one. */
export const largest = (items, value) =>
  items.filter(item => value(item) !== null).sort((a, b) => value(b) - value(a))[0];

/** `previous` is the last model, if any. What changes rarely is taken from it. */
export async function readCluster(previous) {
  const paths = previous?.paths ?? (await get("v1")).paths;
  const [status, statistics, transfers, upgrade] = await Promise.all([
    get("v1/status"), get("v1/statistics"), get("v1/transfers"),
    paths.includes("/v1/upgrade") ? get("v1/upgrade") : null,
  ]);
  const earlier = previous?.status.cluster.id === status.cluster.id ? previous : undefined;
  const ring = earlier?.ring.epoch === status.cluster.epoch ? earlier.ring : await get("v1/ring");
  const readMs = Date.now();
  const colours = assignColours(status.members);
  const nodes = status.members.map(member => {
    const find = list => list?.find(each => each.number === member.number);
    const received = find(statistics.nodes)?.statistics;
    const lastKnown = received ?? find(earlier?.nodes)?.lastKnown ?? null;
    const lastKnownMs = received ? readMs : find(earlier?.nodes)?.lastKnownMs;
    const isCurrent = received || (member.reachable && readMs - lastKnownMs < statisticsAgeMsMax);
    const current = isCurrent ? lastKnown : null;
    const announced = find(upgrade?.members);
    const build = current ?? (announced?.version ? announced : lastKnown);
    return {
      ...member, statistics: current, lastKnown, lastKnownMs,
      build: build && { version: build.version, commit: build.commit },
      colour: colours.get(member.number),
      isLeader: member.number === status.consensus.leader,
      state: stateOf(member, current),
      diskLevel: hasProblem(status, "disk", member.number) ? "critical"
        : hasProblem(status, "disk_filling", member.number) ? "warning" : undefined,
    };
  });
  return {
    paths, readMs, status, transfers, upgrade, ring, nodes,
    reporting: nodes.filter(node => node.statistics),
  };
}

/** A node keeps the colour of its number, unless an older member has that colour already. */
function assignColours(members) {
  const taken = new Set();
  return new Map(members.map(({ number }) => {
    if (taken.size === coloursCount) taken.clear();
    let index = (number - 1) % coloursCount;
    while (taken.has(index)) index = (index + 1) % coloursCount;
    taken.add(index);
    return [number, `colour-${index}`];
  }));
}

export const states = {
  lost: { label: "Lost", level: "warning", isAbsent: true },
  down: { label: "Down", level: "critical", isAbsent: true },
  unreachable: { label: "Unreachable", level: "critical", isAbsent: true },
  suspect: { label: "Suspect", level: "warning" },
  notReady: { label: "Not ready", level: "critical" },
  leaving: { label: "Leaving", level: "notice", isUp: true },
  joining: { label: "Joining", level: "notice", isUp: true },
  up: { label: "Up", level: "good", isUp: true },
};

function stateOf(member, statistics) {
  if (member.liveness === "lost") return states.lost;
  if (member.liveness === "dead") return states.down;
  if (!member.reachable) return states.unreachable;
  if (member.liveness === "suspect") return states.suspect;
  if (statistics?.unreadiness) return states.notReady;
  if (member.leaving) return states.leaving;
  return member.joining ? states.joining : states.up;
}

/** The used part of a disk, from 0 to 1; undefined if its size is unknown. */
export const diskUsage = disk => (disk.size_bytes ? 1 - disk.free_bytes / disk.size_bytes : undefined);

/** Whether the cluster has a problem of this kind; with `node`, one that concerns that member. */
export const hasProblem = ({ problems }, kind, node) =>
  problems.some(each => each.kind === kind && (node === undefined || each.nodes.includes(node)));
