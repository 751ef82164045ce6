// SPDX-License-Identifier: LGPL-2.1-or-later
// A client's totals are sums over its connections to bricks. They drop when a brick cannot be
// asked, and a new connection counts from zero. So the console adds up their rises instead.

/** @typedef {{bricks: number, read: number, written: number}} Counts */

/** @type {Map<string, {reported: Counts, shown: Counts}>} */
let known = new Map();

/**
 * Replaces the clients' totals. What a client does while its number of bricks changes is missed.
 * @param {HealthReport} report
 */
export function steadyTotals(report) {
  const before = known;
  known = new Map();
  for (const volume of report.volumes) {
    for (const client of volume.clients) {
      let key = `${volume.name} ${client.address} ${client.pid}`;
      while (known.has(key)) {  // one program may open a volume several times
        key += '+';
      }
      const old = before.get(key);
      const reported = {...client};
      for (const name of /** @type {const} */ (['read', 'written'])) {
        if (old) {
          const rise =
              client.bricks === old.reported.bricks ? reported[name] - old.reported[name] : 0;
          client[name] = Math.max(old.shown[name] + Math.max(rise, 0), reported[name]);
        }
      }
      known.set(key, {reported, shown: client});
    }
  }
}
