// Numbers, durations and lists as text. An unknown value is shown as a dash.

export const none = "–";

const known = format => value => (Number.isFinite(value) ? format(value) : none);
const threeDigits = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const tenths = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const conjunction = new Intl.ListFormat("en-GB");

export const count = known(value => whole.format(value));
export const short = known(value => compact.format(value));
export const rate = known(value => (value < 10 ? tenths : whole).format(value));
export const percent = known(fraction => `${whole.format(100 * fraction)}%`);
export const clock = ms => new Date(ms).toLocaleTimeString("en-GB");
export const dateTime = known(ms =>
  new Date(ms).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "long" }));

export const bytes = known(value => {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const unit = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, value)) / 10));
  return `${rate(value / 1024 ** unit)} ${units[unit]}`;
});

export const latency = known(us => {
  if (us === 0) return "0";
  if (us < 1e3) return `${threeDigits.format(us)} µs`;
  return us < 1e6 ? `${threeDigits.format(us / 1e3)} ms` : `${threeDigits.format(us / 1e6)} s`;
});

/** The two largest units: "3 h 12 min". */
export const duration = known(seconds => {
  const units = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]];
  const first = units.findIndex(([size]) => seconds >= size);
  if (first < 0) return "0 s";
  const [size, name] = units[first];
  const [restSize, restName] = units[first + 1] ?? [];
  const rest = Math.floor((seconds % size) / restSize);
  return `${Math.floor(seconds / size)} ${name}` + (rest ? ` ${rest} ${restName}` : "");
});

export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
export const capitalised = text => text.charAt(0).toUpperCase() + text.slice(1);
export const sentence = text => capitalised(text) + (text.endsWith(".") ? "" : ".");

/** "node 3", "nodes 3 and 4", or the first few of many. */
export function nodeList(numbers) {
  const shownMax = 6;
  const sorted = [...new Set(numbers)].sort((a, b) => a - b).map(String);
  const names = sorted.slice(0, shownMax);
  if (sorted.length > shownMax) names.push(`${sorted.length - shownMax} more`);
  return `${sorted.length === 1 ? "node" : "nodes"} ${conjunction.format(names)}`;
}

/** The start of a sentence: "Node 3 is" or "Nodes 3 and 4 are". */
export const nodesAre = numbers =>
  `${capitalised(nodeList(numbers))} ${new Set(numbers).size === 1 ? "is" : "are"}`;
