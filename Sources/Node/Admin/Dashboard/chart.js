// A time series chart in SVG. Its caption and legend show the latest values, or those at the
// cursor, which follows the pointer and the arrow keys.

import { html, render, svg } from "./dom.js";
import * as format from "./format.js";
import { figure, swatch } from "./widgets.js";

const height = 132;
const margin = { top: 8, right: 2, bottom: 20, left: 46 };

export class Chart {
  #element;
  #data;
  #cursorMs;

  constructor(element) {
    this.#element = element;
    new ResizeObserver(() => requestAnimationFrame(() => this.#draw())).observe(element);
    element.addEventListener("pointermove", event => this.#point(event));
    element.addEventListener("keydown", event => this.#step(event));
    for (const name of ["pointerleave", "focusout"]) {
      element.addEventListener(name, () => this.#moveCursor(undefined));
    }
  }

  /**
   * `data` has `title`, `fromMs`, `toMs`, `points` (see `History`), `isStacked`, `formatValue`,
   * `formatAxis`, `emptyText`, `series` (`{ label, colour, value(traffic) }`), and
   * `caption(traffic)`, which returns the main value and its unit.
   */
  show(data) {
    this.#data = data;
    this.#draw();
  }

  get #plotWidth() {
    return this.#element.clientWidth - margin.left - margin.right;
  }

  #point(event) {
    const x = event.clientX - this.#element.getBoundingClientRect().left - margin.left;
    const { fromMs, toMs } = this.#data;
    this.#moveCursor(x < 0 ? undefined : fromMs + (toMs - fromMs) * x / this.#plotWidth);
  }

  #step(event) {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!direction) return;
    event.preventDefault();
    const { points } = this.#data;
    const index = points.indexOf(this.#cursorPoint() ?? points.at(-1));
    this.#moveCursor(points[Math.max(0, index + direction)]?.ms);
  }

  #moveCursor(ms) {
    this.#cursorMs = ms;
    this.#draw();
  }

  #cursorPoint() {
    if (this.#cursorMs === undefined) return undefined;
    const distance = point => Math.abs(point.ms - this.#cursorMs);
    return [...this.#data.points].sort((a, b) => distance(a) - distance(b))[0];
  }

  #draw() {
    if (!this.#data || this.#plotWidth <= 0) return;
    const { title, points, series, caption, formatValue, toMs } = this.#data;
    const cursor = this.#cursorPoint();
    const shown = cursor ?? points.findLast(point => point.ms === toMs);
    const [value, unit] = shown ? caption(shown.traffic) : [format.none, ""];
    render(this.#element,
      html("figcaption", {},
        html("h3", {}, title, cursor && ` at ${format.clock(cursor.ms)}`), figure(value, unit)),
      this.#plot(cursor, `${title}: ${value} ${unit}. The arrow keys show earlier values.`),
      html("div", { class: "legend" }, series.map(each =>
        html("span", {}, swatch(each.colour), each.label, ": ",
          html("strong", {}, formatValue(shown && each.value(shown.traffic)))))));
  }

  #plot(cursor, label) {
    const { points, series, isStacked, fromMs, toMs, formatAxis, emptyText } = this.#data;
    const width = this.#element.clientWidth;
    const [right, bottom] = [width - margin.right, height - margin.bottom];
    const layers = stack(series, points, isStacked);
    const highest = Math.max(0, ...layers.map(layer => Math.max(0, ...layer.map(p => p.top ?? 0))));
    const axisMax = roundUp(highest);
    const x = ms => (margin.left + this.#plotWidth * (ms - fromMs) / (toMs - fromMs)).toFixed(1);
    const y = value => (bottom - (bottom - margin.top) * value / axisMax).toFixed(1);
    const path = (run, edge) => run.map(point => `${x(point.ms)} ${y(point[edge])}`).join("L");
    const ticks = [0, 0.5, 1];
    return svg("svg", { width, height, role: "img", tabindex: 0, "aria-label": label },
      ticks.map(tick => [
        svg("path", { class: "grid", d: `M${margin.left} ${y(tick * axisMax)}H${right}` }),
        svg("text", { x: margin.left - 6, y: y(tick * axisMax), dy: 4, "text-anchor": "end" },
          (highest > 0 || tick === 0) && formatAxis(tick * axisMax)),
      ]),
      ticks.map((tick, index) => {
        const ms = fromMs + tick * (toMs - fromMs);
        const anchor = ["start", "middle", "end"][index];
        return svg("text", { x: x(ms), y: height - 4, "text-anchor": anchor }, format.clock(ms));
      }),
      layers.map((layer, index) => svg("g", { class: series[index].colour }, runs(layer).map(run => [
        isStacked && svg("path",
          { class: "area", d: `M${path(run, "top")}L${path([...run].reverse(), "base")}Z` }),
        svg("path", { class: "line", d: `M${path(run, "top")}h0` }),
      ]))).reverse(),
      highest === 0 && svg("text", { x: (margin.left + right) / 2, y: 40, "text-anchor": "middle" },
        points.length > 0 ? emptyText : "Waiting for data"),
      cursor && svg("path", { class: "cursor", d: `M${x(cursor.ms)} ${margin.top}V${bottom}` }));
  }
}

/** For each series its points, with `base` and `top`. `top` is undefined where it has no value. */
function stack(series, points, isStacked) {
  const bases = points.map(() => 0);
  return series.map(({ value }) => points.map(({ ms, followsGap, traffic }, index) => {
    const own = value(traffic);
    const base = bases[index];
    if (isStacked) bases[index] += own ?? 0;
    return { ms, followsGap, base, top: own === undefined ? undefined : base + own };
  }));
}

/** Splits a series where data is missing, and where it stays zero and would hide other lines. */
function runs(layer) {
  const isZero = point => point?.top === undefined || point.top === point.base;
  const result = [[]];
  layer.forEach((point, index) => {
    const isDrawn = point.top !== undefined
      && ![layer[index - 1], point, layer[index + 1]].every(isZero);
    if (point.followsGap || !isDrawn) result.push([]);
    if (isDrawn) result.at(-1).push(point);
  });
  return result.filter(run => run.length > 0);
}

/** The next round number whose half is round too. */
function roundUp(value) {
  if (value <= 1) return 1;
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 2, 3, 4, 6, 8, 10].find(factor => power * factor >= value);
}
