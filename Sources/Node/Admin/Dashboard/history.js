// Turns the nodes' counters into rates, and keeps the last hour of them while the page is open.

const keptMs = 3_600_000;
/** Browsers run a hidden tab's timers once a minute. A longer pause is drawn as a gap. */
const pauseMsMax = 90_000;

/** Sums of requests, errors and latencies over some nodes and some time. */
class Traffic {
  /** Per second, by node number and by error code. */
  requests = new Map();
  errors = new Map();
  /** Requests per second by the upper bound of their latency bucket: `{ from, rate }`. */
  latency = new Map();

  add(other, weight = 1) {
    for (const name of ["requests", "errors"]) {
      for (const [key, rate] of other[name]) {
        this[name].set(key, (this[name].get(key) ?? 0) + weight * rate);
      }
    }
    for (const [to, { from, rate }] of other.latency) {
      this.latency.set(to, { from, rate: (this.latency.get(to)?.rate ?? 0) + weight * rate });
    }
    return this;
  }

  /** In µs, interpolated within its bucket; undefined without requests. */
  quantile(fraction) {
    const buckets = [...this.latency].sort(([a], [b]) => a - b);
    let rank = fraction * buckets.reduce((total, [, { rate }]) => total + rate, 0);
    for (const [to, { from, rate }] of buckets) {
      if (rank <= rate) return from + (to - from) * rank / rate;
      rank -= rate;
    }
    return buckets.at(-1)?.[0];
  }
}

/** One node's traffic between two readings of its statistics. */
function difference(number, before, after) {
  const seconds = (after.uptime_ms - before.uptime_ms) / 1000;
  const traffic = new Traffic();
  traffic.requests.set(number, (after.commands - before.commands) / seconds);
  for (const [code, count] of Object.entries(after.errors)) {
    const added = count - (before.errors[code] ?? 0);
    if (added > 0) traffic.errors.set(code, added / seconds);
  }
  const earlier = new Map(before.latency_us.map(([, to, count]) => [to, count]));
  for (const [from, to, count] of after.latency_us) {
    const added = count - (earlier.get(to) ?? 0);
    if (added > 0) traffic.latency.set(to, { from, rate: added / seconds });
  }
  return traffic;
}

export class History {
  /** Oldest first: `{ ms, durationMs, followsGap, byNode }`. */
  #samples = [];
  /** Each node's last statistics. */
  #readings = new Map();
  #lastMs;

  record({ readMs, reporting }) {
    if (readMs <= this.#lastMs || readMs - this.#lastMs > pauseMsMax) this.interrupt();
    const byNode = new Map();
    for (const { number, statistics } of reporting) {
      const before = this.#readings.get(number);
      // A restart resets the counters.
      if (before?.started_at_ms === statistics.started_at_ms
        && before.uptime_ms < statistics.uptime_ms) {
        byNode.set(number, difference(number, before, statistics));
      }
      this.#readings.set(number, statistics);
    }
    if (byNode.size > 0) {
      const followsGap = this.#samples.at(-1)?.ms !== this.#lastMs;
      this.#samples.push({ ms: readMs, durationMs: readMs - this.#lastMs, followsGap, byNode });
    }
    this.#samples = this.#samples.filter(({ ms }) => ms > readMs - keptMs && ms <= readMs);
    this.#lastMs = readMs;
  }

  /** Readings were missed: the charts show a gap instead of an average over it. */
  interrupt() {
    this.#readings.clear();
  }

  /**
   * `{ ms, followsGap, traffic }` from `fromMs` on, with the samples of each `stepMs` averaged.
   * The traffic is that of `node`, or of all nodes if `node` is undefined.
   */
  points(fromMs, stepMs, node) {
    const groups = [];
    let isBroken = true;
    for (const sample of this.#samples.filter(({ ms }) => ms >= fromMs)) {
      if (node !== undefined && !sample.byNode.has(node)) {
        isBroken = true;
        continue;
      }
      const step = Math.floor(sample.ms / stepMs);
      const followsGap = isBroken || sample.followsGap;
      if (followsGap || groups.at(-1).step !== step) groups.push({ step, followsGap, samples: [] });
      groups.at(-1).samples.push(sample);
      isBroken = false;
    }
    return groups.map(({ followsGap, samples }) =>
      ({ ms: samples.at(-1).ms, followsGap, traffic: average(samples, node) }));
  }

  /** How old the first sample is. */
  ageMs(nowMs) {
    return nowMs - (this.#samples[0]?.ms ?? nowMs);
  }

  /** A node's traffic in the latest sample; undefined if it has none. */
  latest(node) {
    return this.#samples.at(-1)?.byNode.get(node);
  }
}

function average(samples, node) {
  const totalMs = samples.reduce((total, sample) => total + sample.durationMs, 0);
  const result = new Traffic();
  for (const { byNode, durationMs } of samples) {
    for (const traffic of node === undefined ? byNode.values() : [byNode.get(node)]) {
      result.add(traffic, durationMs / totalMs);
    }
  }
  return result;
}
