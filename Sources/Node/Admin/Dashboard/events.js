// What has happened recently, the newest first.

import { byId, render } from "./dom.js";
import * as format from "./format.js";
import { table } from "./keys.js";
import { userText } from "./widgets.js";

const shownMax = 12;

export function showEvents({ events }) {
  byId("events-card").hidden = events.length === 0;
  render(byId("events"), events.length > 0 && table("Recent events", ["Event", "Time"],
    events.slice(-shownMax).reverse().map(({ message, at_ms: ms }) =>
      [userText(format.capitalised(message)), format.dateTime(ms)])));
}
