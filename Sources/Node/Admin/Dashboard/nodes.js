// The table of nodes.

import { diskUsage } from "./cluster.js";
import { byId, html, render } from "./dom.js";
import * as format from "./format.js";
import { badge, bar, clipped, detail, swatch } from "./widgets.js";

const columns = [
  { title: "Zone", cell: place },
  { title: "Partitions", cell: partitions, class: "number" },
  { title: "Requests", cell: requests, class: "number" },
  { title: "Data", cell: data, class: "number" },
  { title: "Disk", cell: disk },
  { title: "Build", cell: build },
];

export function showNodes(cluster, history) {
  const heading = (title, style) => html("th", { scope: "col", class: style }, title);
  render(byId("nodes"), html("table", {},
    html("thead", {}, html("tr", {},
      heading("Node"), heading("State"), columns.map(column => heading(column.title, column.class)))),
    html("tbody", {}, cluster.nodes.map(node =>
      html("tr", { "data-node": node.number, class: !node.statistics && "outdated" },
        html("th", { scope: "row" }, name(node)),
        html("td", {}, badge(node.state.level, node.state.label), detail(age(node, cluster))),
        columns.map(column =>
          html("td", { class: column.class, "data-label": column.title }, column.cell(node, history))))))));
}

function name(node) {
  const roles = [node.self && "this node", node.isLeader && "leader"].filter(Boolean);
  return [
    swatch(node.colour), html("strong", {}, `Node ${node.number}`), " ",
    html("span", { class: "detail" }, roles.join(", ")), detail(clipped(node.client_address)),
  ];
}

function age(node, cluster) {
  if (node.statistics) return `up ${format.duration(node.statistics.uptime_ms / 1000)}`;
  if (!node.lastKnown) return "no statistics";
  return `seen ${format.duration((cluster.readMs - node.lastKnownMs) / 1000)} ago`;
}

function place({ region, zone, witness, weight }) {
  return [clipped(region === "default" ? zone : `${region}/${zone}`), detail(witness ? "witness" : `weight ${weight}`)];
}

function partitions(node) {
  const target = node.vnodes_wanted === node.vnodes ? "" : ` → ${format.count(node.vnodes_wanted)}`;
  const logs = node.statistics?.logs;
  return [
    format.count(node.vnodes) + target, detail(`first in ${format.count(node.first_places)}`),
    logs ? detail(`leads ${format.plural(logs.led, "log")}, lag ${format.count(logs.lag)}`) : "",
  ];
}

function requests({ number, statistics }, history) {
  if (!statistics) return format.none;
  const rate = history.latest(number)?.requests.get(number);
  return [
    rate === undefined ? format.none : `${format.rate(rate)}/s`,
    detail(format.plural(statistics.clients, "client")),
  ];
}

function data({ lastKnown }) {
  if (!lastKnown) return format.none;
  return [format.bytes(lastKnown.disk.data_bytes), detail(`≈ ${format.short(lastKnown.keys)} keys`)];
}

function disk({ number, lastKnown, diskLevel }) {
  if (!lastKnown) return format.none;
  const usage = diskUsage(lastKnown.disk);
  const free = `${format.bytes(lastKnown.disk.free_bytes)} free`;
  if (usage === undefined) return free;
  return [
    html("div", { class: "gauge" },
      bar(usage, `Used disk space of node ${number}`, diskLevel), format.percent(usage)),
    detail(free),
  ];
}

function build(node) {
  if (!node.build) return format.none;
  return [clipped(node.build.version), detail(clipped(node.build.commit ?? ""))];
}
