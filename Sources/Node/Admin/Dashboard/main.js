// Refreshes the page every two seconds, one round of requests at a time.

import { RequestError } from "./api.js";
import { showBounds } from "./bounds.js";
import { showIndexes } from "./indexes.js";
import { readCluster } from "./cluster.js";
import { byId } from "./dom.js";
import { showEvents } from "./events.js";
import { startExplain } from "./explain.js";
import { History } from "./history.js";
import { followHotKeys, startUsage } from "./keys.js";
import { showMaintenance } from "./maintenance.js";
import { showNodes } from "./nodes.js";
import { showPlan } from "./plan.js";
import { showRegions } from "./regions.js";
import { Ring } from "./ring.js";
import { showFreshness, showOutage, showSummary } from "./summary.js";
import { startTheme } from "./theme.js";
import { TrafficSection } from "./traffic.js";

const periodMs = 2000;
/** While a request hangs, the data counts as stale from this age on. */
const staleMs = 3 * periodMs;

const history = new History();
const traffic = new TrafficSection(history);
const ring = new Ring();
let cluster;
let hasFailed = false;

function show() {
  byId("content").hidden = false;
  showSummary(cluster);
  showPlan(cluster);
  ring.show(cluster);
  showNodes(cluster, history);
  showRegions(cluster.status);
  traffic.show(cluster);
  showMaintenance(cluster);
  showEvents(cluster.status);
  showBounds(cluster.status);
  showIndexes(cluster.status);
}

function updateFreshness() {
  if (cluster || hasFailed) showFreshness(cluster, hasFailed || Date.now() - cluster.readMs > staleMs);
}

async function refresh() {
  const startMs = performance.now();
  let willRetry = true;
  try {
    cluster = await readCluster(cluster);
    history.record(cluster);
    show();
    hasFailed = false;
  } catch (error) {
    if (!(error instanceof RequestError)) console.error(error);
    // Repeating a password that was changed would lock this address out of the admin port.
    willRetry = error.status !== 401;
    hasFailed = true;
    history.interrupt();
    showOutage(error, cluster, willRetry);
  }
  updateFreshness();
  const pauseMs = Math.max(periodMs / 4, startMs + periodMs - performance.now());
  if (willRetry) setTimeout(refresh, pauseMs);
}

startTheme();
startExplain(partition => ring.markKey(partition));
startUsage();
followHotKeys();
setInterval(updateFreshness, 1000);
refresh();
