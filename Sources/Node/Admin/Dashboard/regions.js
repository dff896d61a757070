// Each region's replication lag, backlog and traffic, as the members elsewhere measure them.

import { hasProblem } from "./cluster.js";
import { byId, render } from "./dom.js";
import * as format from "./format.js";
import { table } from "./keys.js";
import { badge, clipped } from "./widgets.js";

const states = {
  serving: ["good", "Serving"], joining: ["notice", "Joining"], leaving: ["notice", "Leaving"],
  witness: ["good", "Witness"], not_added: ["notice", "Not added"],
};

export function showRegions(status) {
  const report = status.regions;
  byId("regions-card").hidden = !report;
  if (!report) return;
  const change = report.scope_change ? `; a scope change is in progress (${report.scope_change})` : "";
  const areSeveral = report.regions.filter(storesData).length > 1;
  render(byId("regions-scope"), areSeveral && `The default scope is ${report.default_scope}${change}`);
  render(byId("regions"), table("Regions",
    ["Region", "Reachable", "Lag", "Backlog", "Traffic in", "Traffic out", "State"],
    report.regions.map(region => row(region, status))));
}

const storesData = region => region.state !== "witness" && region.state !== "not_added";

function row(region, status) {
  const isLagging = region.members.some(node => hasProblem(status, "region_lag", node));
  const isKnown = storesData(region) && region.lag_seconds !== null;
  return [
    clipped(region.name), `${region.reachable} of ${region.members.length}`,
    isKnown ? lag(region.lag_seconds) : format.none,
    isKnown ? `${format.plural(region.backlog_records, "write")}, ${format.bytes(region.backlog_bytes)}` : format.none,
    rate(region.sent_bytes_per_second), rate(region.received_bytes_per_second),
    region.reachable === 0 ? badge("critical", "Unreachable")
      : isLagging ? badge("warning", "Lagging") : badge(...states[region.state]),
  ];
}

const lag = seconds => (seconds < 10 ? `${seconds.toFixed(2)} s` : format.duration(seconds));
const rate = bytes => (bytes === null ? format.none : `${format.bytes(bytes)}/s`);
