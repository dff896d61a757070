// Secondary indexes, and how far this node has built them.

import { byId, html, render } from "./dom.js";
import * as format from "./format.js";
import { table } from "./keys.js";
import { badge, bar, clipped } from "./widgets.js";

export function showIndexes({ indexes = [] }) {
  byId("indexes-card").hidden = indexes.length === 0;
  render(byId("indexes"), indexes.length > 0 && table("Indexes",
    ["Index", "On", "Prefixes", "Fields", "Built", "Queries", "Failed", "State"], indexes.map(row)));
}

function row(index) {
  const built = index.partitions === 0 ? 1 : index.partitions_indexed / index.partitions;
  return [
    clipped(index.name), index.on === "json" ? "JSON" : "Hashes",
    clipped(index.prefixes.map((prefix) => `${prefix}*`).join(" ")), format.count(index.fields.length),
    html("div", { class: "gauge" }, bar(built, "Built"), format.percent(built)),
    format.count(index.queries), format.count(index.queries_failed),
    built < 1 ? badge("notice", "Building") : badge("good", "Ready"),
  ];
}
