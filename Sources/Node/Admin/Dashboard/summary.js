// The top of the page: the headline, the cluster's parameters, the problems, and whether the data
// is current.

import { hasProblem, states } from "./cluster.js";
import { byId, html, render } from "./dom.js";
import * as format from "./format.js";
import { callout, icon, pairs, userText } from "./widgets.js";

export function showSummary(cluster) {
  const { cluster: facts, node, problems } = cluster.status;
  const serious = problems.filter(({ severity }) => severity !== "notice");
  const level = serious[0]?.severity ?? (isRebalancing(cluster) ? "notice" : "good");
  showHeadline(level, headline(cluster), serious.length > 0 ? `(${serious.length}) ` : "");
  render(byId("viewpoint"), `Cluster ${facts.id.slice(0, 8)}, as seen from node ${node.number}`);
  render(byId("facts"), pairs(
    ["Replication factor", facts.n], ["Quorums", `r ${facts.r}, w ${facts.w_each ? "EACH" : facts.w}`],
    ["Keyspaces", facts.keyspaces], ["Topology epoch", facts.epoch],
    cluster.upgrade && ["Feature level", cluster.upgrade.level]));
  render(byId("outage"));
  byId("warnings").hidden = problems.length === 0;
  render(byId("warnings"), html("ul", { class: "alerts" }, problems.map(({ kind, severity, message, remedy }) =>
    html("li", { "data-kind": kind },
      callout(severity, userText(format.capitalised(message)), userText(format.sentence(remedy)))))));
}

const isRebalancing = ({ transfers }) => transfers.plan !== null || transfers.moving;

function headline(cluster) {
  const { nodes, status } = cluster;
  const inState = state => nodes.filter(node => node.state === state).map(node => node.number);
  const [joining, leaving] = [states.joining, states.leaving].map(inState);
  const expected = nodes.length - inState(states.lost).length;
  const up = nodes.filter(node => node.state.isUp).length;
  if (hasProblem(status, "unavailable")) return "Some keys lack a quorum";
  if (up < expected) return `${up} of ${format.plural(expected, "node")} ${up === 1 ? "is" : "are"} up`;
  if (hasProblem(status, "plan")) {
    return status.cluster.plan === "paused" ? "Rebalancing is paused" : "Rebalancing is waiting";
  }
  if (joining.length > 0) return `${format.nodesAre(joining)} joining`;
  if (leaving.length > 0) return `${format.nodesAre(leaving)} leaving`;
  if (cluster.transfers.plan?.state === "staged") return "A plan is staged";
  if (isRebalancing(cluster)) return "The cluster is rebalancing";
  return up === 1 ? "The node is up" : `All ${up} nodes are up`;
}

function showHeadline(level, text, titlePrefix) {
  render(byId("headline"), icon(level), text);
  document.title = `${titlePrefix}${text} · Martlet`;
}

/** Replaces the headline when a refresh has failed. `cluster` is the last model, if any. */
export function showOutage(error, cluster, willRetry) {
  const subject = cluster ? `Node ${cluster.status.node.number}` : "The node";
  const isSilent = error.status === undefined;
  showHeadline("critical",
    !willRetry ? "Sign in again" : `${subject} is not ${isSilent ? "responding" : "reporting"}`, "(!) ");
  const others = (cluster?.nodes ?? []).filter(node => !node.self && !node.state.isAbsent);
  render(byId("outage"), callout("critical",
    cluster ? `The data below is from ${format.clock(cluster.readMs)}` : "There is no data yet",
    format.sentence(error.message),
    willRetry ? " The page keeps trying." : " Reload the page to sign in.",
    isSilent && others.length > 0
      && [" Other nodes: ", others.slice(0, 5).map((node, index) => [index > 0 && ", ", link(node)]), "."]));
}

/** A link to another node's dashboard, or only its address if that is not a plain host and port. */
function link({ admin_address: address }) {
  if (!/^([\w.-]+|\[[\da-f:.]+\]):\d+$/i.test(address)) return address;
  return html("a", { href: `${location.protocol}//${address}/`, rel: "noreferrer" }, address);
}

export function showFreshness(cluster, isStale) {
  document.body.classList.toggle("stale", isStale);
  const element = byId("freshness");
  element.className = `freshness ${isStale ? "critical" : "good"}`;
  if (!cluster) return render(element, "No data");
  render(element,
    isStale ? `Stale for ${format.duration((Date.now() - cluster.readMs) / 1000)}` : "Live");
}
