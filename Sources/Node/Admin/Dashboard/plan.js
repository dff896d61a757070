// The rebalancing plan: what it is for, how far it is, and what it waits for.

import { states } from "./cluster.js";
import { byId, html, render } from "./dom.js";
import * as format from "./format.js";
import { badge, bar, callout, pairs, userText } from "./widgets.js";

const stageNames = {
  seeding: "being copied", announced: "catching up", filling: "catching up",
  serving: "switching owner", withdrawn: "being rolled back", dropping: "being cleaned up",
};

/** Unreachable nodes that a transfer or a decommission needs. */
function missingNodes({ transfers, nodes }) {
  const leavers = nodes.filter(node => node.leaving && node.state.isAbsent && node.state !== states.lost);
  return [...transfers.under_way.flatMap(move => move.waits_for), ...leavers.map(node => node.number)];
}

const describe = ({ message, remedy }) => [message, remedy].filter(Boolean).map(format.sentence).join(" ");

/** What keeps the plan from going on, as sentences; empty if nothing does. */
function obstacles(cluster) {
  const { waits, plan } = cluster.transfers;
  const blocking = (waits ?? []).filter(wait => wait.blocking);
  if (blocking.length > 0) return blocking.map(describe);
  const missing = missingNodes(cluster);
  return [
    plan?.obstacle && format.sentence(plan.obstacle),
    missing.length > 0 && `It waits for ${format.nodeList(missing)} to be reachable again.`,
  ].filter(Boolean);
}

export function showPlan(cluster) {
  const { plan, moving, under_way: moves } = cluster.transfers;
  const section = byId("plan");
  section.hidden = !plan && !moving;
  if (section.hidden) return render(section);

  const waits = obstacles(cluster);
  const limits = (cluster.transfers.waits ?? []).filter(wait => !wait.blocking).map(describe);
  const left = plan?.moves_left ?? cluster.transfers.left;
  const done = plan ? plan.moves - left : 0;
  const fraction = plan?.moves ? done / plan.moves : Number(left === 0);
  const [level, state] = stateOf(plan, waits);
  const isRunning = waits.length === 0;
  render(section,
    html("div", { class: "card-head" },
      html("h2", { id: "plan-title" }, plan ? `Plan ${plan.number}` : "Rebalancing"),
      badge(level, state),
      html("span", {}, (plan?.changes ?? []).map((change, index) =>
        [index > 0 && "; ", userText(index > 0 ? change : format.capitalised(change))])),
      html("strong", { class: "percent" }, format.percent(Math.floor(100 * fraction) / 100))),
    bar(fraction, "Progress of the plan", level, "progressbar"),
    pairs(
      ["Time left", isRunning ? estimate(plan, left) : format.none],
      ["Replicas moved", `${format.count(done)} of ${format.count(done + left)}`],
      ["Left to copy", format.bytes(plan?.bytes_left)],
      ["Rate", isRunning && plan?.bytes_per_second
        ? `${format.bytes(plan.bytes_per_second)}/s` : format.none],
      isRunning && ["Waiting for", activity(moves)]),
    !isRunning && callout(level, "What it waits for", lines(waits)),
    isRunning && limits.length > 0 && callout("notice", "What limits its speed", lines(limits)));
}

const lines = texts => texts.map((text, index) => [index > 0 && html("br", {}), userText(text)]);

function stateOf(plan, waits) {
  if (plan?.state === "staged") return ["notice", "Staged"];
  if (plan?.state === "paused") return ["warning", "Paused"];
  if (waits.length > 0) return ["warning", "Waiting"];
  return ["notice", plan?.aborted ? "Rolling back" : "Running"];
}

function estimate(plan, left) {
  if (left === 0) return "finishing";
  return plan?.seconds_left ? `about ${format.duration(plan.seconds_left)}` : "estimating…";
}

/** "3 partitions being copied, 1 catching up". */
function activity(moves) {
  const counts = new Map();
  for (const { stage } of moves) {
    const name = stageNames[stage] ?? stage;
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const parts = [...counts].sort().map(([name, count], index) =>
    `${index === 0 ? format.plural(count, "partition") : count} ${name}`);
  return parts.join(", ") || "the leader to start the next step";
}
