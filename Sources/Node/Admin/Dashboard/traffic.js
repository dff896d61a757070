// The charts of requests, errors and latency, for the cluster or for one node.

import { Chart } from "./chart.js";
import { sum } from "./cluster.js";
import { byId, html, render } from "./dom.js";
import * as format from "./format.js";

const pointsMax = 180;
/** The time axis starts this short, and grows with the data up to the chosen range. */
const spanMsMin = 30_000;
/** With more nodes than this, requests are drawn as one total. */
const stackedNodesMax = 10;
const errorColours = ["colour-fault", "colour-2", "colour-3", "colour-7"];

const total = rates => sum([...rates.values()], rate => rate);

export class TrafficSection {
  #charts = ["requests", "errors", "latency"].map(id => new Chart(byId(id)));
  #history;
  #cluster;

  constructor(history) {
    this.#history = history;
    for (const id of ["scope", "range"]) {
      byId(id).addEventListener("change", () => this.show(this.#cluster));
    }
  }

  show(cluster) {
    this.#cluster = cluster;
    const node = this.#chosenNode();
    const rangeMs = 1000 * Number(byId("range").value);
    const spanMs = Math.min(rangeMs, Math.max(spanMsMin, this.#history.ageMs(cluster.readMs)));
    const fromMs = cluster.readMs - spanMs;
    const points = this.#history.points(fromMs, rangeMs / pointsMax, node);
    const common = {
      points, fromMs, toMs: cluster.readMs, formatValue: format.rate, formatAxis: format.short,
    };
    [requests(cluster, points), errors(points), latency()].forEach((data, index) =>
      this.#charts[index].show({ ...common, ...data }));
    render(byId("coverage"), coverage(cluster, node));
  }

  /** Updates the menu, and returns the chosen node's number; undefined for the whole cluster. */
  #chosenNode() {
    const menu = byId("scope");
    const { nodes } = this.#cluster;
    const chosen = nodes.find(({ number }) => String(number) === menu.value)?.number;
    render(menu, html("option", { value: "" }, "Whole cluster"),
      nodes.map(({ number }) => html("option", { value: number }, `Node ${number}`)));
    if (menu.value !== String(chosen ?? "")) menu.value = chosen ?? "";
    return chosen;
  }
}

function coverage({ nodes }, chosen) {
  const missing = nodes
    .filter(node => !node.statistics && (chosen === undefined || node.number === chosen));
  return missing.length === 0
    ? "Client commands, since this page was opened"
    : `No current data from ${format.nodeList(missing.map(node => node.number))}`;
}

function requests({ nodes }, points) {
  const numbers = [...new Set(points.flatMap(({ traffic }) => [...traffic.requests.keys()]))];
  const series = numbers.length > stackedNodesMax
    ? [{ label: "All nodes", colour: "colour-0", value: traffic => total(traffic.requests) }]
    : numbers.sort((a, b) => a - b).map(number => ({
      label: `Node ${number}`,
      colour: nodes.find(node => node.number === number)?.colour ?? "colour-other",
      value: traffic => traffic.requests.get(number),
    }));
  return {
    title: "Requests", emptyText: "No requests", isStacked: true, series,
    caption: traffic => [format.rate(total(traffic.requests)), "per second"],
  };
}

function errors(points) {
  const totals = new Map();
  for (const [code, rate] of points.flatMap(({ traffic }) => [...traffic.errors])) {
    totals.set(code, (totals.get(code) ?? 0) + rate);
  }
  const codes = [...totals.keys()].sort((a, b) => totals.get(b) - totals.get(a));
  const rare = codes.splice(errorColours.length);
  const rateOf = some => traffic => sum(some, code => traffic.errors.get(code) ?? 0);
  const series = codes.sort().map((code, index) =>
    ({ label: code, colour: errorColours[index], value: rateOf([code]) }));
  if (rare.length > 0) series.push({ label: "Other", colour: "colour-other", value: rateOf(rare) });
  return {
    title: "Errors", emptyText: "No errors", isStacked: true, series,
    caption: traffic => {
      const rate = total(traffic.errors);
      const percent = 100 * rate / Math.max(rate, total(traffic.requests));
      const share = percent < 0.1 ? "under 0.1" : format.rate(percent);
      return [format.rate(rate), rate > 0 ? `per second, ${share}% of requests` : "per second"];
    },
  };
}

function latency() {
  return {
    title: "Latency", emptyText: "No requests", isStacked: false,
    formatValue: format.latency, formatAxis: format.latency,
    series: [["Median", 0.5, "colour-other"], ["99th percentile", 0.99, "colour-mark"]].map(
      ([label, fraction, colour]) => ({ label, colour, value: traffic => traffic.quantile(fraction) })),
    caption: traffic => [format.latency(traffic.quantile(0.99)), "99th percentile"],
  };
}
