// SPDX-License-Identifier: LGPL-2.1-or-later
// The card that shows the pool's disks and its running plans.

import {h} from './dom.js';
import * as format from './format.js';
import {badge, card, space, table} from './widgets.js';

/** @param {string} name @param {number} bytes */
function part(name, bytes) {
  return bytes > 0 ? [`${name} ${format.bytes(bytes)}`] : [];
}

/** @param {DiskSpace} account */
function accountText({volumes, former, other}) {
  const parts = [];
  for (const {volume, files, snapshots, trash} of volumes) {
    parts.push(part(volume, files), part(`${volume} snapshots`, snapshots));
    parts.push(part(`${volume} trash`, trash));
  }
  return [...parts, part('former bricks', former), part('other', other)].flat().join(' · ');
}

/** @param {PoolDisk} disk */
function diskRow(disk) {
  const isLost = disk.state === 'missing' || disk.state === 'failed';
  return [
    h('code', disk.name), isLost ? badge(disk.state, 'critical') : badge(disk.state),
    disk.zone ?? '', disk.class ?? '', String(disk.bricks), space(disk.used, disk.size),
    disk.space ? accountText(disk.space) : ''
  ];
}

/** @param {ManagedVolume} managed */
function planText({volume, plan, percent}) {
  return `Plan of ${volume}: ${plan}` + (percent === null ? '' : `, ${percent}%`);
}

/** @param {HealthReport} report */
export function disksCard({placement}) {
  if (!placement) {
    return null;
  }
  const columns = ['Disk', 'Status', 'Zone', 'Class', '#Bricks', 'Space', 'Used by'];
  const plans = placement.managed.filter(managed => managed.plan).map(planText);
  return card('Disks', table(columns, placement.disks.map(diskRow), 'The pool has no disks.'),
              h('span.muted', plans.join(' · ')));
}
