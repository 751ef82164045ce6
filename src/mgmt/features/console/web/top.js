// SPDX-License-Identifier: LGPL-2.1-or-later
// The page of who keeps the bricks busy.

import {chart, POINTS} from './charts.js';
import {element, h} from './dom.js';
import * as format from './format.js';
import {
  averaged,
  colourOf,
  isSearchingHeal,
  partyName,
  pastOf,
  ranked,
  rowName,
  STEP_S,
  visible
} from './top_history.js';
import {absent, card, empty, heading, table, volumeLink} from './widgets.js';

const PLOTTED = 3;
/** @type {Record<TopList, string>} */
const LISTS = {
  processes: 'Process',
  clients: 'Client',
  users: 'User',
  directories: 'Directory'
};
/** @type {Record<TopFigure, string>} */
const FIGURES = {
  load: 'Load',
  operations: 'Operations',
  read: 'Read',
  written: 'Written',
  waiting: 'Waiting'
};

/**
 * Links that change one value of the address's query.
 * @param {Route} route
 * @param {string} name
 * @param {Record<string, string>} choices Labels by value.
 * @param {string} chosen
 */
function chooser(route, name, choices, chosen) {
  const links = Object.entries(choices).map(([value, label]) => {
    const query = new URLSearchParams(route.query);
    query.set(name, value);
    const current = value === chosen ? 'true' : null;
    return element('a', {href: '#/top?' + query, 'aria-current': current}, label);
  });
  return h('div.row', h('span.muted', format.capitalized(name)),
           element('div.switcher', {role: 'group', 'aria-label': format.capitalized(name)}, links));
}

/**
 * @template {string} T
 * @param {Record<T, string>} choices
 * @param {string | null} wanted
 */
function choiceOf(choices, wanted) {
  const names = /** @type {T[]} */ (Object.keys(choices));
  return names.find(name => name === wanted) ?? names[0];
}

/**
 * @param {Map<number, Top>} past
 * @param {TopRow[]} leaders
 * @param {TopList} list
 * @param {number | null} cursor
 */
function plots(past, leaders, list, cursor) {
  const last = Math.max(0, ...past.keys());
  const names = leaders.map(row => rowName(row, list));
  const lines = Object.fromEntries([...names.map((name, i) => [`row${i}`, name]), ['size', 'All']]);
  const colours = Object.fromEntries(names.map((name, i) => [`row${i}`, colourOf(name)]));
  const points = Array.from({length: POINTS}, (_, i) => past.get(last - POINTS + 1 + i));
  const rows =
      names.map(name => points.map(top => top?.[list].find(row => rowName(row, list) === name)));
  /** @param {(figures: TopFigures) => number} value @returns {Charts} */
  const charts = value => ({
    step: STEP_S,
    end: last * STEP_S,
    series: Object.fromEntries([
      ...rows.map((one, i) => [`row${i}`,
                               one.map((row, x) => row ? value(row) :
                                           points[x]   ? 0 :
                                                         null)]),
      ['size', points.map(top => top ? value(top.total) : null)],
    ]),
  });
  return h(
      'div.charts',
      chart({title: 'Operations', lines, colours, show: format.rate, least: 10, base: 1000},
            charts(one => one.operations), cursor),
      chart({title: 'Throughput', lines, colours, show: format.byteRate, least: 1024, base: 1024},
            charts(one => one.read + one.written), cursor));
}

/**
 * The name comes first, and the other cells do not repeat it.
 * @param {TopRow} row
 * @param {TopList} list
 * @param {number} totalLoad
 */
function loadRow(row, list, totalLoad) {
  /** @param {TopList} own @param {string | null} text */
  const detail = (own, text) => list === 'processes' || list === own ? '' : visible(text);
  const name = list === 'processes' ? partyName(row) : rowName(row, list);
  return [
    list === 'directories' ? h('code', name) : name,
    `${Math.round(100 * row.load / (totalLoad || 1))}%`, format.rate(row.operations),
    format.byteRate(row.read), format.byteRate(row.written),
    `${format.count(Math.round(row.waiting))}\u00a0ms/s`, detail('clients', row.client),
    detail('users', row.user), detail('processes', row.process),
    row.volume ? volumeLink(row.volume) : format.UNKNOWN,
    list === 'directories' ? '' : h('code', visible(row.directory))
  ];
}

/** @param {TopLock} lock */
function lockRow({milliseconds, waiter, holder, volume, path, internal}) {
  return [
    waiter ? partyName(waiter) : format.UNKNOWN, format.duration(milliseconds / 1000),
    holder ? partyName(holder) : format.UNKNOWN, volumeLink(volume),
    [h('code', visible(path)), internal && ' (internal)']
  ];
}

/** @param {View} view */
export function topPage({top, route, report, cursor, hasFailed}) {
  const title = heading('Top', ['Who keeps the bricks busy.', ...top?.incomplete ?? []].join(' '));
  const list = choiceOf(LISTS, route.query.get('by'));
  const figure = choiceOf(FIGURES, route.query.get('sort'));
  const started = report.volumes.filter(volume => volume.state === 'started');
  const volumes = Object.fromEntries([['', 'All'], ...started.map(({name}) => [name, name])]);
  const choosers =
      h('div.choosers', chooser(route, 'by', LISTS, list), chooser(route, 'sort', FIGURES, figure),
        chooser(route, 'volume', volumes, route.query.get('volume') ?? ''));
  if (!top) {
    return [title, choosers, card('Load', empty(absent({hasFailed}, 'Measuring…')))];
  }
  const only = route.query.get('volume') || null;
  const mean = averaged(only, list);
  const hasHeal = started.some(volume => volume.heal?.pending);
  const rows = ranked(mean.rows.filter(row => hasHeal || !isSearchingHeal(row)), list, figure);
  const leaders = rows.filter(row => !isSearchingHeal(row)).slice(0, PLOTTED);
  const columns = [
    LISTS[list], ...Object.values(FIGURES).map(name => '#' + name), 'Client', 'User', 'Process',
    'Volume', 'Directory'
  ];
  return [
    title,
    choosers,
    card('The last minutes', plots(pastOf(only), leaders, list, cursor),
         h('span.muted', 'while this page is open')),
    h('div.top-tables',
      top.locks.length > 0 &&
          card(
              'Waiting for locks',
              table(['Waiter', '#Waited', 'Holder', 'Volume', 'File'], top.locks.map(lockRow), '')),
      card('Load', table(columns, rows.map(row => loadRow(row, list, mean.load)), 'No requests.'),
           h('span.muted', 'the mean of the last 10 s'))),
  ];
}
