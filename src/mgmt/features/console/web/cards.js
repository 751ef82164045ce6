// SPDX-License-Identifier: LGPL-2.1-or-later
// The cards that appear both for the pool and for one volume.

import {bricksOf, miniMap, redundancyText} from './bricks.js';
import {element, h} from './dom.js';
import * as format from './format.js';
import {badge, bar, card, empty, icon, space, table, toneOf, volumeLink} from './widgets.js';

/** @param {Volume} volume */
export function volumeBadge(volume) {
  return badge(volume.state === 'started' ? volume.status : volume.state);
}

/** @param {Volume[]} volumes */
export function volumeTable(volumes) {
  const rows = volumes.map(volume => [volumeLink(volume.name),
                                      volumeBadge(volume),
                                      volume.layout,
                                      miniMap(volume),
                                      redundancyText(volume.redundancy),
                                      space(volume.used, volume.size),
                                      format.count(volume.clients.length),
  ]);
  return table(['Volume', 'Status', 'Layout', 'Bricks', 'Redundancy', 'Space', '#Clients'], rows,
               'There are no volumes yet. Create one with gluster volume create.');
}

/** @param {string} command @param {string | null} server */
function commandBox(command, server) {
  return h(
      'div.command', h('span.muted', server ? `Run on ${server}` : 'Run'), h('code', command),
      element('button', {'data-copy': command, 'aria-label': 'Copy the command'}, icon('copy')));
}

/** @param {Finding} finding */
function findingItem(finding) {
  const tone = toneOf(finding.severity);
  const fix = finding.fix !== null && commandBox(finding.fix, finding['fix-on']);
  const last = finding['last-resort'];
  const lastResort = !!last &&
      h('div.last-resort', h('p.toned.critical', last.warning), commandBox(last.command, null));
  return h('li',
           element('span.toned.' + tone, {role: 'img', 'aria-label': finding.severity}, icon(tone)),
           h('div', h('p.text', finding.text), fix, finding.advice && h('p.advice', finding.advice),
             lastResort),
           h('code.tag', finding.code));
}

/** @param {Finding[]} findings */
export function findingsCard(findings) {
  const title =
      findings.every(finding => finding.severity === 'notice') ? 'Notices' : 'Needs attention';
  return findings.length > 0 && card(title, h('ul.list', findings.map(findingItem)));
}

/**
 * The longest backlog seen of each volume's current heal.
 * @type {Map<string, number>}
 */
const healPeaks = new Map();

/** @param {number | null} seconds */
function timeLeft(seconds) {
  return seconds === null ? [] : [`about ${format.duration(seconds)} left`];
}

/** @param {Child} title @param {Child} status @param {Child} meter @param {string[]} facts */
function progressItem(title, status, meter, facts) {
  return h('li.progress', h('div.row.spread', h('p.text', title), status), meter,
           h('p.muted', facts.join(' · ')));
}

/** @param {Volume} volume */
function healItem(volume) {
  const pending = volume.heal?.pending ?? 0;
  const peak = pending && Math.max(pending, healPeaks.get(volume.name) ?? 0);
  healPeaks.set(volume.name, peak);
  if (!volume.heal || pending === 0) {
    return null;
  }
  const split = volume.heal['split-brain'];
  const isWaiting = bricksOf(volume).some(brick => brick.state !== 'up');
  const isRunning = !isWaiting && (pending < peak || volume.heal['seconds-left'] !== null);
  return progressItem(
      ['Heal of ', volumeLink(volume.name)], badge(isRunning ? 'running' : 'waiting'),
      isRunning && bar(1 - pending / peak, 'Healed since this page was opened'), [
        format.plural(pending, 'entry', 'entries') + ' to heal',
        ...split ? [`${format.count(split)} in split-brain`] : [],
        ...isWaiting ? ['a brick is not up'] : timeLeft(volume.heal['seconds-left']),
      ]);
}

/** @param {Volume} volume @param {Task} task */
function taskItem(volume, task) {
  const name = [format.capitalized(task.kind), ' of ', volumeLink(volume.name)];
  if (task.state === 'running' && bricksOf(volume).some(brick => brick.state === 'unknown')) {
    return progressItem(name, badge('unknown'), null, ['One of its servers is unreachable']);
  }
  const percent = task.state === 'completed' ? 100 : task.percent ?? 0;
  return progressItem(name, badge(task.state), bar(percent / 100, 'Progress', toneOf(task.state)), [
    `${percent}%`,
    `${format.plural(task.files, 'file')} moved (${format.bytes(task.bytes)})`,
    ...task.failures ? [format.plural(task.failures, 'failure')] : [],
    ...task.state === 'running' ? timeLeft(task['seconds-left']) : [],
  ]);
}

/** @param {Volume[]} volumes @param {boolean} showsEnded */
export function progressCard(volumes, showsEnded) {
  const items = volumes.flatMap(volume => {
    const task = volume.rebalance;
    return [
      healItem(volume), task && (showsEnded || task.state === 'running') && taskItem(volume, task)
    ];
  });
  return items.some(Boolean) && card('Heal and rebalance', h('ul.list', items));
}

/** @type {Record<string, string>} */
const CLIENT_NAMES = {
  fuse: 'FUSE mount',
  gfapi: 'libgfapi',
  glusterfs: 'GlusterFS'
};

/** @param {Client} client */
function keyCell({name, member, keyless}) {
  return keyless ? badge('no key', 'warning') :
                   name ?? h('span.muted', member ? 'A server' : format.UNKNOWN);
}

/** @param {Volume[]} volumes */
export function clientTable(volumes) {
  const hasKeys = volumes.some(({clients}) => clients.some(one => one.key || one.keyless));
  const rows = volumes.flatMap(volume => volume.clients.map(client => {
    const total = bricksOf(volume).length;
    const reach = `${client.bricks} of ${total}`;
    return [
      client.address,
      ...hasKeys ? [keyCell(client)] : [],
      volumeLink(volume.name),
      CLIENT_NAMES[client.kind] ?? client.kind,
      CLIENT_NAMES[client.version ?? ''] ?? client.version ?? format.UNKNOWN,
      client.bricks < total ? badge(reach, 'warning') : reach,
      String(client.pid ?? format.UNKNOWN),
      format.bytes(client.read),
      format.bytes(client.written),
    ];
  }));
  return table(
      [
        'Address', ...hasKeys ? ['Key'] : [], 'Volume', 'Access', 'Version', 'Bricks', '#Process',
        '#Read', '#Written'
      ],
      rows, 'No client is connected.');
}

/** @param {PoolEvent} event @param {boolean} isOver Whether a later event clears it. */
function eventItem(event, isOver) {
  const isCleared = event.type === 'cleared';
  const tone = isCleared ? 'good' : event.severity === 'info' ? 'info' : toneOf(event.severity);
  const label = isCleared || isOver ? 'resolved' : event.severity;
  const date = new Date(event.time);
  return element(
      'li.event', {'data-key': event.id},
      element('span.toned.' + (label === 'info' || isOver ? 'neutral' : tone),
              {role: 'img', 'aria-label': label}, icon(tone)),
      element('time.muted', {datetime: event.time}, `${format.day(date)}, ${format.clock(date)}`),
      h(isOver ? 'p.muted' : 'p', event.text, isOver && [' ', badge('resolved', 'good')]),
      h('code.tag', event.code));
}

/** @param {PoolEvent[]} events Oldest first. */
export function eventList(events) {
  const cleared = new Set();
  const items = [...events].reverse().map(event => {
    const key = `${event.code} ${event.volume} ${event.subject}`;
    if (event.type === 'cleared') {
      cleared.add(key);
    }
    return eventItem(event, event.type === 'raised' && cleared.has(key));
  });
  return items.length ? h('ul.list', items) : empty('There are no such events.');
}
