// Hints, repair age, tombstones and backups, over all nodes that report.

import { hasProblem, largest, sum } from "./cluster.js";
import { byId, html, render } from "./dom.js";
import * as format from "./format.js";
import { detail, figure, pairs } from "./widgets.js";

export function showMaintenance({ reporting, status }) {
  const tone = kind => (hasProblem(status, kind) ? "warning" : undefined);
  const parts = name => reporting.map(node => ({ number: node.number, ...node.statistics[name] }));
  render(byId("maintenance"),
    hints(parts("hints")), repair(parts("repair"), tone("repair")),
    tombstones(parts("tombstones"), tone("tombstones")), backups(parts("backups"), tone("backup")));
}

function backups(parts, tone) {
  const ages = parts.map(part => part.age_seconds).filter(Number.isFinite);
  const period = Math.max(0, ...parts.map(part => part.period_seconds ?? 0));
  return html("div", { id: "backups" },
    html("h3", {}, "Last backup"),
    ages.length > 0
      ? figure(format.duration(Math.min(...ages)), "ago", tone)
      : figure(format.none, "none yet", tone),
    detail("Age of the newest complete backup."),
    pairs(
      ["Scheduled every", period > 0 ? format.duration(period) : format.none],
      ["Failed", format.count(sum(parts, part => part.failures ?? 0))]));
}

function hints(parts) {
  const records = sum(parts, part => part.records);
  const targets = parts.flatMap(part => part.targets);
  return html("div", { id: "hints" },
    html("h3", {}, "Hints"),
    figure(format.count(records), "pending", records > 0 ? "warning" : undefined),
    detail("Writes kept for a replica that missed them."),
    pairs(
      ["For", targets.length > 0 ? format.nodeList(targets) : format.none],
      ["Size", format.bytes(sum(parts, part => part.bytes))],
      ["Oldest", format.duration(largest(parts, part => part.oldest_seconds)?.oldest_seconds)]));
}

function repair(parts, tone) {
  const oldest = largest(parts, part => part.age_seconds);
  return html("div", { id: "repair" },
    html("h3", {}, "Repair age"),
    oldest
      ? figure(format.duration(oldest.age_seconds), `on node ${oldest.number}`, tone)
      : figure(format.none, "no replicas to compare"),
    detail("Longest time since two replicas were found equal."),
    pairs(
      ["Compared every", format.duration((oldest ?? parts[0])?.period_seconds)],
      ["Keys repaired", format.count(sum(parts, part => part.keys_repaired))]));
}

function tombstones(parts, tone) {
  const count = sum(parts, part => part.count);
  const blockers = parts.flatMap(part => part.waits_for);
  const oldest = largest(parts, part => part.age_seconds);
  return html("div", { id: "tombstones" },
    html("h3", {}, "Tombstones"),
    figure(format.count(count), "on all replicas", tone),
    detail("Deleted and expired keys that are not purged yet."),
    pairs(
      ["Oldest", count > 0 ? format.duration(oldest.age_seconds) : format.none],
      ["Purged", format.count(sum(parts, part => part.purged))],
      blockers.length > 0 && ["Waiting for", format.nodeList(blockers)]));
}
