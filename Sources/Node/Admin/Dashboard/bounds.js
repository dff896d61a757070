// The usage of keyspaces and databases that have a size bound.

import { byId, html, render } from "./dom.js";
import * as format from "./format.js";
import { table } from "./keys.js";
import { badge, bar, clipped } from "./widgets.js";

export function showBounds({ bounds }) {
  byId("bounds-card").hidden = bounds.length === 0;
  render(byId("bounds"), bounds.length > 0 && table("Size bounds",
    ["Keys", "Size", "Bound", "Used", "Policy", "Evictions", "State"], bounds.map(row)));
}

function row(bound) {
  const used = bound.size / bound.size_max;
  return [
    bound.prefix === null ? `Database ${bound.database}` : clipped(bound.prefix),
    format.bytes(bound.size), format.bytes(bound.size_max),
    html("div", { class: "gauge" }, bar(used, "Used", bound.full ? "critical" : undefined), format.percent(used)),
    bound.evict === "lru" ? "LRU" : "Quota", format.count(bound.evictions),
    bound.full ? badge("critical", "Full") : bound.complete ? badge("good", "OK") : badge("notice", "Counting"),
  ];
}
