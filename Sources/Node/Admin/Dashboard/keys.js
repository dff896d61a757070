// Space by prefix, which a job measures on request, and the hot keys.

import { get, post } from "./api.js";
import { byId, html, render } from "./dom.js";
import * as format from "./format.js";
import { bar, callout, clipped, detail } from "./widgets.js";

const pollMs = 250;
const groupsShownMax = 50;

export function startUsage() {
  const form = byId("usage-form");
  form.addEventListener("submit", async event => {
    event.preventDefault();
    const button = form.querySelector("button");
    button.disabled = true;
    try {
      render(byId("usage"), usage(await measure(byId("prefix").value)));
    } catch (error) {
      render(byId("usage"), callout("warning", "Space usage cannot be measured", format.sentence(error.message)));
    }
    button.disabled = false;
  });
}

async function measure(prefix) {
  const { id } = await post("v1/jobs", {
    kind: "aggregate", db: "all", match: prefix.replace(/[*?[\]\\]/g, "\\$&") + "*",
    group: ":", depth: prefix.split(":").length,
  });
  for (;;) {
    const job = await get(`v1/jobs?id=${encodeURIComponent(id)}`);
    if (job.error) throw new Error(job.error);
    if (job.result) return job.result;
    render(byId("usage"),
      bar(job.ranges_done / job.ranges, "Progress", undefined, "progressbar"),
      detail(`${format.plural(job.keys, "key")} so far`));
    await new Promise(resolve => setTimeout(resolve, pollMs));
  }
}

export const table = (label, titles, rows) =>
  html("div", { class: "scroller", tabindex: 0, role: "group", "aria-label": label },
    html("table", {},
      html("thead", {}, html("tr", {}, titles.map(title => html("th", { scope: "col" }, title)))),
      html("tbody", {}, rows.map(([name, ...cells]) => html("tr", {},
        html("th", { scope: "row" }, name), cells.map(cell => html("td", {}, cell)))))));

function usage({ keys, bytes, groups }) {
  const total = `${format.plural(keys, "key")}, ${format.bytes(bytes)} before replication and compression`;
  const hidden = groups.length - groupsShownMax;
  return [
    detail(total + (hidden > 0 ? `; ${format.count(hidden)} smaller prefixes are not shown` : "")),
    groups.length > 0 && table("Space by prefix", ["Prefix", "Keys", "Size", "Share"],
      groups.slice(0, groupsShownMax).map(group => [
        group.prefix ? clipped(group.prefix) : "no prefix", format.count(group.keys), format.bytes(group.bytes),
        html("div", { class: "gauge" }, bar(group.bytes / bytes, "Share"), format.percent(group.bytes / bytes)),
      ])),
  ];
}

/** Users who may not list keys, and clusters below feature level 3, get the reason instead. */
async function showHotKeys() {
  let report;
  try {
    report = await get("v1/hot-keys?count=10");
  } catch (error) {
    render(byId("hot-keys"), detail(format.sentence(error.message)));
    return error.status !== 401 && error.status !== 403;
  }
  const list = (title, entries) => html("div", {}, html("h3", {}, title), entries.length === 0
    ? detail("None.")
    : table(title, ["Key", "Database", "Rate"],
      entries.map(entry => [clipped(entry.key), String(entry.db), `${format.rate(entry.per_second)}/s`])));
  render(byId("hot-keys"), list("Most read", report.reads), list("Most written", report.writes),
    report.answered < report.members && detail(`Only ${report.answered} of ${report.members} nodes answered.`));
  return true;
}

/** Stops if the user has no permission. */
export async function followHotKeys() {
  if (document.hidden || await showHotKeys()) setTimeout(followHotKeys, 5000);
}
