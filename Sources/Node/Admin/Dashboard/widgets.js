// Small elements that several sections use. A level is "good", "notice", "warning" or "critical".

import { html, svg } from "./dom.js";

const circle = "M12 1a11 11 0 1 0 0 22a11 11 0 0 0 0-22z";
const icons = {
  good: ["OK", circle, "M7 12.5l3.5 3.5l6.5-7.5"],
  notice: ["Notice", circle, "M12 7v.1M12 11.5v6"],
  warning: ["Warning", "M10.3 2.5a2 2 0 0 1 3.4 0l9.5 17a2 2 0 0 1-1.7 3h-19a2 2 0 0 1-1.7-3z",
    "M12 8.5v5.5M12 18v.1"],
  critical: ["Critical", "M7.5 1h9l6.5 6.5v9l-6.5 6.5h-9l-6.5-6.5v-9z", "M12 6.5v7M12 17.5v.1"],
};

/** Each level has its own shape, so that colour is never the only difference. */
export function icon(level) {
  const [label, shape, sign] = icons[level];
  return svg("svg", { class: `icon ${level}`, viewBox: "0 0 24 24", role: "img", "aria-label": label },
    svg("path", { class: "shape", d: shape }), svg("path", { class: "sign", d: sign }));
}

export const callout = (level, title, ...text) =>
  html("div", { class: `alert ${level}` }, icon(level),
    html("div", {}, html("p", {}, html("strong", {}, title)), html("p", {}, text)));

export const badge = (level, text) => html("span", { class: `badge ${level}` }, text);
export const code = text => html("code", {}, text);
export const detail = (...text) => html("div", { class: "detail" }, text);
export const swatch = colour => html("span", { class: `swatch ${colour}` });

/** Text from users. It is isolated so that right-to-left marks cannot reorder its neighbours. */
export const userText = text => html("bdi", {}, text);

/** The same on one line, cut off if it is long. */
export const clipped = text => html("bdi", { class: "clip", title: text }, text);

export function bar(fraction, label, level, role = "meter") {
  const percent = Math.min(100, Math.max(0, 100 * fraction));
  return html("div",
    { class: `bar ${level ?? ""}`, role, "aria-label": label, "aria-valuenow": Math.floor(percent) },
    html("div", { style: `width: ${percent.toFixed(1)}%` }));
}

/** Labelled values from `[label, value]` entries; other entries are skipped. */
export const pairs = (...entries) =>
  html("dl", { class: "pairs" }, entries.filter(Array.isArray).map(([label, value]) =>
    html("div", {}, html("dt", {}, label), html("dd", {}, value))));

/** A large number with its unit. */
export const figure = (value, unit, level) =>
  html("p", { class: "value" }, html("span", { class: `toned ${level ?? ""}` }, value),
    " ", html("span", { class: "quiet" }, unit));
