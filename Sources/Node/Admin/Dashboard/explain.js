// The form that explains a key: where it is stored and what each replica has.

import { get } from "./api.js";
import { byId, html, render } from "./dom.js";
import * as format from "./format.js";
import { badge, callout, clipped, code, detail, pairs, userText } from "./widgets.js";

/** `onPartition` is called with the key's partition, or with undefined after an error. */
export function startExplain(onPartition) {
  let lastRequest = 0;
  byId("explain-form").addEventListener("submit", async event => {
    event.preventDefault();
    const request = ++lastRequest;
    let report, content;
    try {
      const key = encodeKey(byId("key").value, byId("key-is-hex").checked);
      render(byId("explanation"), detail("Asking the replicas…"));
      report = await get(`v1/explain?key=${key}`);
      content = explanation(report);
    } catch (error) {
      content = callout("warning", "The key cannot be explained", format.sentence(error.message));
    }
    if (request !== lastRequest) return;
    render(byId("explanation"), content);
    onPartition(report?.partition);
  });
}

/** The key's bytes, percent-encoded. */
function encodeKey(text, isHex) {
  if (!isHex) return encodeURIComponent(text.toWellFormed());
  const digits = text.replace(/\s/g, "");
  if (!/^([0-9a-f]{2})*$/i.test(digits)) {
    throw new Error("a hexadecimal key needs two of the digits 0-9 and a-f for each byte");
  }
  return digits.replace(/../g, "%$&");
}

function explanation(report) {
  const quorums = Object.entries(report.quorums).map(([name, value]) => `${name} ${value}`);
  const isPrintable = !/[\p{C}\ufffd]/u.test(report.key);
  const titles = ["Replica", "Zone", "Copy", "Size", "Written", "Expires", "Causal context"];
  return [
    html("div", { class: "card-head" },
      html("code", { class: "key" }, userText(report.key)), verdict(report),
      html("span", { class: "quiet" }, `at ${format.clock(Date.now())}`),
      !isPrintable && html("span", { class: "quiet" }, "hexadecimal ", code(report.key_hex))),
    pairs(
      ["Slot", report.slot], ["Partition", report.partition],
      ["Keyspace", report.keyspace === null ? "none" : userText(report.keyspace)],
      ["Quorums", quorums.join(", ")], ["Mode", report.mode],
      report.scope && ["Scope", report.scope + (report.w_each ? ", w EACH" : "")],
      ...report.log ? [["Log leader", logLeader(report.log)]] : [],
      ["Fallback nodes", report.fallbacks.slice(0, 8).join(", ") || "none"]),
    html("div", { class: "scroller", tabindex: 0, role: "group", "aria-label": "Replicas of the key" },
      html("table", {},
        html("thead", {}, html("tr", {}, titles.map(title => html("th", { scope: "col" }, title)))),
        html("tbody", {}, report.replicas.map(replicaRow), report.hints.map(hintRow)))),
  ];
}

function logLeader({ leader, preferred_leader, lag }) {
  if (leader === null) return preferred_leader === null ? "none" : `node ${preferred_leader} (preferred)`;
  return `node ${leader}` + (lag === null ? "" : `, lag ${format.count(lag)}`);
}

function verdict({ replicas, agree }) {
  if (replicas.some(replica => replica.state === "unknown")) {
    return badge("warning", "Not all replicas responded");
  }
  if (!agree) return badge("warning", "Replicas differ");
  return replicas[0].state === "none" ? badge("notice", "No such key") : badge("good", "Replicas agree");
}

function copyOf({ state, error, tombstone, type, siblings }) {
  if (state === "unknown") return ["unknown", detail(error)];
  if (state === "none") return "none";
  if (tombstone) return "tombstone";
  return (type ?? "value") + (siblings > 1 ? `, ${siblings} siblings` : "");
}

const row = (name, zone, copy) => html("tr", {},
  html("th", { scope: "row" }, name),
  html("td", {}, zone),
  html("td", {}, copyOf(copy)),
  html("td", {}, copy.tombstone ? format.none : format.bytes(copy.value_bytes)),
  // A hybrid timestamp starts with its milliseconds.
  html("td", { title: copy.timestamp }, format.dateTime(Number.parseInt(copy.timestamp))),
  html("td", {}, format.dateTime(copy.expires_at_ms)),
  html("td", { class: "wrap" }, copy.context ? code(copy.context) : format.none));

const replicaRow = replica => row(
  [html("strong", {}, `Node ${replica.number}`), detail(clipped(replica.client_address))],
  clipped(replica.region === "default" ? replica.zone : `${replica.region}/${replica.zone}`), replica);

const hintRow = hint => row(
  [html("strong", {}, `Hint on node ${hint.holder}`), detail(`for node ${hint.target}`)],
  format.none, hint);
