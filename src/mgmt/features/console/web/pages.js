// SPDX-License-Identifier: LGPL-2.1-or-later
// The pages: each turns a View into elements.

import {brickMap, bricksOf, brickSpace, brickState, redundancyText} from './bricks.js';
import {
  clientTable,
  eventList,
  findingsCard,
  progressCard,
  volumeBadge,
  volumeTable
} from './cards.js';
import {chartsCard} from './charts.js';
import {disksCard} from './disks.js';
import {element, h} from './dom.js';
import * as format from './format.js';
import {jobsPage} from './jobs.js';
import {quotaCard} from './quota.js';
import {topPage} from './top.js';
import {
  absent,
  badge,
  card,
  heading,
  icon,
  link,
  spaceTone,
  switcher,
  table,
  tile,
  toneOf,
  volumeLink
} from './widgets.js';

const RECENT_EVENTS = 6;

/** @param {(number | null | undefined)[]} values */
function sum(values) {
  return values.map(value => value ?? 0).reduce((a, b) => a + b, 0);
}

/** @param {string} label @param {{state: string}[]} things @param {string} detail */
function upTile(label, things, detail) {
  const up = things.filter(thing => thing.state === 'up').length;
  const figure = h(up < things.length ? 'span.toned.warning' : 'span', String(up));
  const slow = things.filter(thing => thing.state === 'slow').length;
  const rest = ` of ${things.length} up` + (slow ? `, ${slow} slow` : '');
  return tile(label, [figure, h('small', rest)], detail);
}

/** @param {Volume[]} volumes */
function spaceTile(volumes) {
  const used = sum(volumes.map(volume => volume.used));
  const size = sum(volumes.map(volume => volume.size));
  if (size === 0) {
    return tile('Space', format.UNKNOWN, 'No volume reports its size');
  }
  const figure = `${Math.round(100 * used / size)}%`;
  const unknown = volumes.filter(volume => volume.size === null).length;
  const tone = spaceTone(used / size);
  return tile('Space',
              [h(tone === 'info' ? 'span' : 'span.toned.' + tone, figure), h('small', ' used')],
              `${format.bytes(used)} of ${format.bytes(size)}` +
                  (unknown ? `, without ${format.plural(unknown, 'volume')}` : ''));
}

/** @param {PoolEvent[]} events */
function recentEventsCard(events) {
  return card('Recent events', eventList(events.slice(-RECENT_EVENTS)),
              link('#/events', 'All events'));
}

/** @param {HealthReport} report */
function statusBanner(report) {
  const problems = report.findings.filter(finding => finding.severity !== 'notice').length;
  const found = format.plural(problems, 'problem needs', 'problems need') + ' attention.';
  /** @type {Record<string, string>} */
  const texts = {
    healthy: 'Every server and brick is working.',
    degraded: 'Data is available. ' + found,
    critical: 'Data is unavailable or at risk. ' + found,
    unknown: 'Part of the pool could not be examined.',
  };
  const tone = toneOf(report.status);
  const title = report.status === 'unknown' ? 'The state of the pool is unknown' :
                                              `The pool is ${report.status}`;
  return h(
      'div.banner.' + tone, icon(tone),
      h('div', h('h1', title), h('p', [texts[report.status], ...report.incomplete].join(' '))));
}

/** @param {HealthReport} report */
function keysBadge({keys}) {
  if (keys === 'permissive') {
    return badge('keys are not enforced', 'warning');
  }
  return keys === 'enforced' ? badge('keys are enforced', 'good') : badge('no keys are needed');
}

/** @param {HealthReport} report */
function addressesCard({addresses}) {
  if (!addresses) {
    return null;
  }
  const rows = addresses.map(
      ({address, state, server}) => [h('code', address), badge(state), server ?? 'No server']);
  return card('Floating addresses', table(['Address', 'Status', 'Held by'], rows, ''));
}

/** @param {View} view */
function overview(view) {
  const {report} = view;
  const started = report.volumes.filter(volume => volume.state === 'started');
  const clients = sum(started.map(volume => volume.clients.length));
  const pending = sum(started.map(volume => volume.heal?.pending));
  return [
    statusBanner(report),
    h('div.pair', findingsCard(report.findings), progressCard(started, false)),
    h('div.tiles', upTile('Servers', report.servers, report.quorum ? 'Quorum is met' : 'No quorum'),
      upTile('Bricks', started.flatMap(bricksOf),
             pending ? format.plural(pending, 'entry', 'entries') + ' to heal' : 'Nothing to heal'),
      tile('Volumes', [String(started.length), h('small', ` of ${report.volumes.length} started`)],
           format.plural(clients, 'client') + ' connected'),
      spaceTile(started)),
    card('Volumes', volumeTable(report.volumes), keysBadge(report)),
    disksCard(report),
    chartsCard(view),
    recentEventsCard(view.events),
  ];
}

/** @param {Server} server */
function serverFacts(server) {
  const offset = server['clock-offset-ms'];
  const stopped = server.daemons.filter(daemon => !daemon.online).length;
  return [
    server.local && 'Serves this console',
    server.version && `Mortar ${server.version}` + (server.commit ? ` (${server.commit})` : ''),
    !server.local && offset !== null && `Clock offset ${format.count(offset)} ms`,
    server.daemons.length > 0 &&
        `${server.daemons.length - stopped} of ${
            format.plural(server.daemons.length, 'daemon')} running`,
  ].filter(Boolean)
      .join(' · ');
}

/** @param {Server} server @param {Volume[]} volumes */
function serverCard(server, volumes) {
  const rows = volumes.flatMap(volume => bricksOf(volume)
                                             .filter(brick => brick.server === server.name)
                                             .map(brick => [h('code', brick.path),
                                                            volumeLink(volume.name),
                                                            badge(brickState(brick)),
                                                            brickSpace(brick),

                                                            format.count(brick.pending),
  ]));
  return element('section.card.server', {'data-key': server.name, 'aria-label': server.name},
                 h('div.card-head', h('div.row', h('h2.name', server.name), badge(server.state)),
                   h('span.muted', serverFacts(server))),
                 table(['Brick', 'Volume', 'Status', 'Space', '#To heal'], rows,
                       'This server has no bricks.'));
}

/** @param {View} view */
function servers({report}) {
  return [
    heading('Servers',
            `${format.plural(report.servers.length, 'server')}, as ${report.server} sees them`),
    findingsCard(report.findings.filter(finding => finding.volume === null)),
    addressesCard(report),
    [...report.servers]
        .sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}))
        .map(server => serverCard(server, report.volumes)),
  ];
}

/** @param {HealFile} file */
function fileRow(file) {
  const copied =
      file.size ? `${format.bytes(file.done ?? 0)} of ${format.bytes(file.size)} copied` : '';
  return [
    h('code', file.path), badge(file.state ?? 'pending'),
    format.capitalized(file.reason ?? copied) || format.UNKNOWN
  ];
}

/** @param {View} view @param {Volume} volume */
function filesCard({files, hasFailed}, volume) {
  if (!volume.heal?.pending) {
    return null;
  }
  const sorted = [...files ?? []].sort((a, b) => a.path.localeCompare(b.path));
  const emptyText = files ? 'No file is being copied now.' : absent({hasFailed});
  return card('Files to heal', table(['File', 'Status', 'Detail'], sorted.map(fileRow), emptyText),
              h('span.muted', 'At most 50; ', h('code', `gluster volume heal ${volume.name} info`),
                ' lists all'));
}

/** @param {Volume} volume */
function healNote({type, heal}) {
  if (type === 'disperse') {
    return 'Rebuilt from the other fragments';
  }
  return heal ? `${format.count(heal['split-brain'] ?? 0)} in split-brain` :
                'The volume has no replicas';
}

/** @param {View} view @param {Volume} volume */
function volumePage(view, volume) {
  const isStarted = volume.state === 'started';
  const hosts = bricksOf(volume).map(brick => brick.server);
  const findings = view.report.findings.filter(finding => finding.volume === null ?
                                                   hosts.includes(finding.subject) :
                                                   finding.volume === volume.name);
  const options = view.options?.map(([key, value]) => [h('code', key), h('code', value)]);
  return [
    heading(volume.name, [link('#/volumes', 'Volumes'), ' / ', volume.layout], volumeBadge(volume)),
    isStarted &&
        element('div.tiles', {'data-key': 'tiles'},
                upTile('Bricks', bricksOf(volume), redundancyText(volume.redundancy)),
                tile('To heal', format.count(volume.heal?.pending ?? null), healNote(volume)),
                tile('Clients', format.count(volume.clients.length), 'Mounts and programs'),
                spaceTile([volume])),
    h('div.pair', findingsCard(findings), progressCard([volume], true)),
    card('Bricks', brickMap(volume)),
    isStarted && chartsCard(view),
    filesCard(view, volume),
    quotaCard(view, volume),
    snapshotsCard(volume),
    bitrotCard(volume),
    geoReplicationCard(volume),
    recoveryPointsCard(volume),
    isStarted && card('Clients', clientTable([volume])),
    card('Options',
         table(['Option', 'Value'], options ?? [],
               options ? 'All have their defaults.' : absent(view))),
    recentEventsCard(view.events.filter(event => event.volume === volume.name ||
                                            event.affects?.includes(volume.name))),
  ];
}

/** @param {Volume} volume */
function bitrotCard({bitrot}) {
  if (!bitrot) {
    return null;
  }
  const date = bitrot['scrubbed-at'] === null ? null : new Date(1000 * bitrot['scrubbed-at']);
  const ended = date ? `${format.day(date)}, ${format.clock(date)}` : 'Never';
  const row = [
    bitrot.scrubbing ? `${ended}; one is running` : ended, format.count(bitrot.damaged),
    format.count(bitrot.repaired)
  ];
  return card('Bitrot', table(['Last scrub', 'Damaged files', 'Repaired blocks'], [row], ''));
}

/** @param {Volume} volume */
function recoveryPointsCard({'recovery-points': points}) {
  if (!points) {
    return null;
  }
  const rows = points.map(({secondary, age, interval}) => {
    const newest = age === null ? 'None yet' : `${format.duration(age)} ago`;
    return [secondary ? h('code', secondary) : 'This site', newest, format.duration(interval)];
  });
  return card('Recovery points', table(['Kept at', 'Newest', 'Interval'], rows, ''));
}

/** @param {Volume} volume */
function geoReplicationCard({'geo-replication': sessions}) {
  if (!sessions) {
    return null;
  }
  const rows = sessions.map(({secondary, state, 'synced-at': syncedAt, failures}) => {
    const date = syncedAt === null ? null : new Date(1000 * syncedAt);
    const synced = date ? `${format.day(date)}, ${format.clock(date)}` : 'Unknown';
    return [h('code', secondary), state, synced, format.count(failures)];
  });
  return card('Geo-replication', table(['Secondary', 'State', 'Synced', 'Failures'], rows, ''));
}

/** @param {Volume} volume */
function snapshotsCard({snapshots}) {
  if (!snapshots?.count) {
    return null;
  }
  const rows = snapshots.recent.map(({name, time, active}) => {
    const date = new Date(1000 * time);
    return [h('code', name), `${format.day(date)}, ${format.clock(date)}`, active ? 'Yes' : 'No'];
  });
  return card('Snapshots', table(['Snapshot', 'Taken', 'Activated'], rows, ''),
              h('span.muted', `The latest of ${snapshots.count}; the limit is ${snapshots.limit}`));
}

/** @param {View} view */
function volumes(view) {
  const {report, route} = view;
  if (route.volume === null) {
    return [
      heading('Volumes', format.plural(report.volumes.length, 'volume')),
      h('div.card', volumeTable(report.volumes))
    ];
  }
  const volume = report.volumes.find(one => one.name === route.volume);
  return volume ?
      volumePage(view, volume) :
      heading('No such volume', ['The pool has no volume named ', h('code', route.volume), '.']);
}

/** @param {View} view */
function clients({report}) {
  return [
    heading('Clients', 'Mounts and programs that are connected to bricks', keysBadge(report)),
    h('div.card', clientTable(report.volumes))
  ];
}

/** @param {View} view */
function events({events: all, report, route}) {
  const filter = route.query.get('show');
  const shown =
      all.filter(event => filter === 'problems' ? event.type !== 'change' :
                                                  filter !== 'changes' || event.type === 'change');
  return [
    heading('Events',
            [
              `The latest that ${report.server} has recorded; `, h('code', 'gluster events'),
              ' goes further back'
            ]),
    card('History', eventList(shown),
         switcher(route, 'show', {all: 'All', problems: 'Problems', changes: 'Changes'})),
  ];
}

/** In the order of the navigation. */
export const PAGES = {
  overview,
  servers,
  volumes,
  clients,
  top: topPage,
  jobs: jobsPage,
  events
};
