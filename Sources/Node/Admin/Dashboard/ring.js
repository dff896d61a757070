// The ring: one sector per partition, clockwise from the top. The outer band has the colour of
// the partition's first replica, and the bands inside it those of its other replicas.
//
// Neighbouring partitions have different owners, so a ring in slot order is a fine stripe pattern.
// Grouped by owner, it shows each node's share and which nodes hold the other replicas.

import { byId, html, render, svg } from "./dom.js";
import * as format from "./format.js";
import { detail, swatch } from "./widgets.js";

const slotCount = 16384;
const radius = { view: 150, marks: 142, outer: 137, first: 107, inner: 76 };
const legendNodesMax = 12;
const labelTurnsMin = 0.04;

export class Ring {
  #cluster;
  /** See `layOut`. Kept, since a large ring takes a while to trace. */
  #layout;
  #hoveredPartition;
  #keyPartition;
  #highlightedNode;

  constructor() {
    byId("order").addEventListener("change", () => {
      this.#layout = layOut(this.#cluster.ring.table);
      this.#draw();
    });
    byId("ring").addEventListener("pointermove", event => this.#hover(this.#partitionAt(event)));
    byId("ring").addEventListener("pointerleave", () => this.#hover(undefined));
    for (const element of [byId("nodes"), byId("ring-legend")]) {
      element.addEventListener("pointerover", ({ target }) =>
        this.#highlight(target.closest("[data-node]")?.dataset.node));
      element.addEventListener("pointerleave", () => this.#highlight(undefined));
    }
  }

  show(cluster) {
    if (cluster.ring !== this.#cluster?.ring) this.#layout = layOut(cluster.ring.table);
    if (cluster.ring.partitions !== this.#cluster?.ring.partitions) {
      this.#hoveredPartition = this.#keyPartition = undefined;
    }
    this.#cluster = cluster;
    this.#draw();
  }

  /** Outlines the partition of the key that was explained. */
  markKey(partition) {
    this.#keyPartition = partition;
    this.#draw();
  }

  #hover(partition) {
    if (partition === this.#hoveredPartition) return;
    this.#hoveredPartition = partition;
    this.#draw();
  }

  #highlight(node) {
    this.#highlightedNode = node && Number(node);
    this.#draw();
  }

  #partitionAt({ clientX, clientY }) {
    const box = byId("ring").getBoundingClientRect();
    const [x, y] = [clientX - box.left - box.width / 2, clientY - box.top - box.height / 2];
    const distance = Math.hypot(x, y) * 2 * radius.view / box.width;
    if (distance < radius.inner || distance > radius.view) return undefined;
    const turns = (Math.atan2(x, -y) / (2 * Math.PI) + 1) % 1;
    return this.#layout.partitions[Math.floor(turns * this.#cluster.ring.partitions)];
  }

  #draw() {
    const { ring, nodes, transfers } = this.#cluster;
    const { places, paths, labels } = this.#layout;
    const outline = (partition, inner, outer) => sector(
      places[partition] / ring.partitions, (places[partition] + 1) / ring.partitions, inner, outer);
    const selected = this.#hoveredPartition ?? this.#keyPartition;
    const colourOf = node => (node.state.isAbsent ? "down" : node.colour);
    const isDimmed = node => this.#highlightedNode && this.#highlightedNode !== node.number;
    const owners = nodes.map(node => `node ${node.number} is first in ${node.first_places}`);
    render(byId("ring"),
      svg("svg",
        {
          viewBox: [-1, -1, 2, 2].map(factor => factor * radius.view).join(" "), role: "img",
          "aria-label": `Ring of ${ring.partitions} partitions: ${owners.join(", ")}`,
        },
        svg("pattern",
          { id: "hatching", width: 4, height: 4, patternUnits: "userSpaceOnUse", patternTransform: "rotate(45)" },
          svg("path", { class: "hatch", d: "M0 0v4" })),
        nodes.map(node => svg("path", {
          class: `arcs ${colourOf(node)} ${isDimmed(node) ? "dimmed" : ""}`,
          "data-node": node.number, d: paths.get(node.number) ?? "",
        })),
        svg("path", {
          class: "moving",
          d: transfers.under_way.filter(({ partition }) => partition < ring.partitions)
            .map(({ partition }) => outline(partition, radius.marks, radius.view - 4)).join(""),
        }),
        selected < ring.partitions && svg("path",
          { class: "selected", d: outline(selected, radius.inner - 2, radius.outer + 2) }),
        labels.map(({ node, turns }) => {
          const [x, y] = point(turns, (radius.first + radius.outer) / 2);
          return [svg("circle", { cx: x, cy: y, r: 10 }), svg("text", { x, y, dy: 4 }, node)];
        })),
      html("div", { class: "ring-centre" }, this.#centre()));
    const listed = nodes.length > legendNodesMax ? nodes.filter(node => node.state.isAbsent) : nodes;
    render(byId("ring-legend"),
      listed.map(node =>
        html("span", { "data-node": node.number }, swatch(colourOf(node)), `Node ${node.number}`)),
      transfers.under_way.length > 0 && html("span", {}, swatch("colour-mark"), "Moving"),
      this.#keyPartition !== undefined && html("span", {}, `Key in partition ${this.#keyPartition}`));
  }

  #centre() {
    const { ring, transfers } = this.#cluster;
    const partition = this.#hoveredPartition;
    if (partition === undefined) {
      return [html("div", { class: "value" }, format.count(ring.partitions)), detail("partitions")];
    }
    const slots = slotCount / ring.partitions;
    const move = transfers.under_way.find(each => each.partition === partition);
    return [
      html("strong", {}, `Partition ${partition}`),
      detail(`slots ${partition * slots}–${(partition + 1) * slots - 1}`),
      detail(`held by ${ring.table[partition].join(", ")}`),
      move && detail(move.to === null ? `leaving node ${move.from}` : `moving to node ${move.to}`),
    ];
  }
}

/**
 * Arranges the ring as the menu says: `partitions` in the order drawn, their `places` in it, each
 * node's SVG path in `paths`, and `labels` for the sectors of the outer band that have room for one.
 */
function layOut(table) {
  const partitions = [...table.keys()];
  if (byId("order").value === "owner") partitions.sort((a, b) => compareRows(table[a], table[b]));
  const layout = { partitions, places: [], paths: new Map(), labels: [] };
  partitions.forEach((partition, place) => { layout.places[partition] = place; });
  const bands = table.reduce((most, row) => Math.max(most, row.length), 0);
  const width = (radius.first - radius.inner) / Math.max(1, bands - 1);
  for (let band = 0; band < bands; band += 1) {
    const inner = radius.first - band * width;
    const outer = band === 0 ? radius.outer : inner + 0.8 * width;
    for (const { node, from, to } of runs(partitions.map(partition => table[partition][band]))) {
      layout.paths.set(node, (layout.paths.get(node) ?? "") + sector(from, to, inner, outer));
      if (band === 0 && to - from >= labelTurnsMin) layout.labels.push({ node, turns: (from + to) / 2 });
    }
  }
  return layout;
}

function compareRows(a, b) {
  const index = a.findIndex((node, place) => node !== b[place]);
  return index < 0 ? 0 : a[index] - b[index];
}

/** Joins equal neighbours. `from` and `to` are in turns. */
function* runs(nodes) {
  for (let start = 0, end = 1; start < nodes.length; start = end, end += 1) {
    while (end < nodes.length && nodes[end] === nodes[start]) end += 1;
    yield { node: nodes[start], from: start / nodes.length, to: end / nodes.length };
  }
}

function point(turns, distance) {
  const angle = 2 * Math.PI * turns;
  return [distance * Math.sin(angle), -distance * Math.cos(angle)].map(value => value.toFixed(2));
}

/** Each edge is two arcs, since one cannot be a full circle. */
function sector(from, to, inner, outer) {
  const edge = (start, end, r, sweep) => point(start, r)
    + [(start + end) / 2, end].map(turns => `A${r} ${r} 0 0 ${sweep} ${point(turns, r)}`).join("");
  return `M${edge(from, to, outer, 1)}L${edge(to, from, inner, 0)}Z`;
}
