// SPDX-License-Identifier: LGPL-2.1-or-later
// The page of who keeps the bricks busy. Bricks count only while somebody watches, so the plots are
// kept here, and begin when the page is opened.

import {chart, POINTS} from './charts.js';
import {element, h} from './dom.js';
import * as format from './format.js';
import {card, empty, heading, table, volumeLink} from './widgets.js';

const STEP_S = 2;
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
 * Reports by the number of their step since 1970.
 * @type {Map<number, Top>}
 */
const past = new Map();
/** @type {string | null} */
let pastVolume = null;

/** @param {Top} top @param {string | null} volume */
export function noteTop(top, volume) {
  const step = Math.floor(Date.now() / 1000 / STEP_S);
  if (volume !== pastVolume) {
    past.clear();
    pastVolume = volume;
  }
  [...past.keys()]
      .filter(old => old <= step - POINTS || old > step)
      .forEach(old => past.delete(old));
  past.set(step, top);
  return top;
}

/**
 * Shows control characters, and those that hide or reorder text.
 * @param {string | null} text
 */
function visible(text) {
  return (text ?? format.UNKNOWN)
      .replace(/[\p{Cc}\p{Cf}]/gu, one => `\\u{${one.codePointAt(0)?.toString(16)}}`);
}

/** @param {TopParty} party */
function partyName({user, client, process}) {
  return visible([[user, client].filter(Boolean).join('@'), process].filter(Boolean).join(' '));
}

/**
 * What a row stands for, the same in each report.
 * @param {TopRow} row
 * @param {TopList} list
 */
function rowName(row, list) {
  const place = `${row.volume}:${visible(row.directory)}`;
  return {
    processes: partyName(row) + (row.pid === null ? ' ' + place : ''),
    clients: visible(row.client),
    users: visible(row.user ?? row.job),
    directories: place,
  }[list];
}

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

/** @param {TopRow[]} leaders @param {TopList} list @param {number | null} cursor */
function plots(leaders, list, cursor) {
  const last = Math.max(0, ...past.keys());
  const names = leaders.map(row => rowName(row, list));
  const lines = Object.fromEntries([...names.map((name, i) => [`row${i}`, name]), ['size', 'All']]);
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
  return h('div.charts',
           chart({title: 'Operations', lines, show: format.rate, least: 10, base: 1000},
                 charts(one => one.operations), cursor),
           chart({title: 'Throughput', lines, show: format.byteRate, least: 1024, base: 1024},
                 charts(one => one.read + one.written), cursor));
}

/** @param {TopRow} row @param {TopFigures} total */
function loadRow(row, total) {
  return [
    `${Math.round(100 * row.load / (total.load || 1))}%`, format.rate(row.operations),
    format.byteRate(row.read), format.byteRate(row.written),
    `${format.count(row.waiting)}\u00a0ms/s`, visible(row.client), visible(row.user),
    visible(row.process), row.volume ? volumeLink(row.volume) : format.UNKNOWN,
    h('code', visible(row.directory))
  ];
}

/** @param {TopLock} lock */
function lockRow({seconds, waiter, holder, volume, path, internal}) {
  return [
    format.duration(seconds), waiter ? partyName(waiter) : format.UNKNOWN,
    holder ? partyName(holder) : format.UNKNOWN, volumeLink(volume),
    [h('code', visible(path)), internal && ' (internal)']
  ];
}

/** @param {View} view */
export function topPage({top, route, report, cursor}) {
  const title = heading('Top', ['Who keeps the bricks busy.', ...top?.incomplete ?? []].join(' '));
  const list = choiceOf(LISTS, route.query.get('by'));
  const figure = choiceOf(FIGURES, route.query.get('sort'));
  const started = report.volumes.filter(volume => volume.state === 'started');
  const volumes = Object.fromEntries([['', 'All'], ...started.map(({name}) => [name, name])]);
  const choosers =
      h('div.choosers', chooser(route, 'by', LISTS, list), chooser(route, 'sort', FIGURES, figure),
        chooser(route, 'volume', volumes, route.query.get('volume') ?? ''));
  if (!top) {
    return [title, choosers, card('Load', empty('Measuring…'))];
  }
  const rows = [...top[list]].sort((a, b) => +a.remainder - +b.remainder || b[figure] - a[figure]);
  const columns = [
    ...Object.values(FIGURES).map(name => '#' + name), 'Client', 'User', 'Process', 'Volume',
    'Directory'
  ];
  return [
    title,
    choosers,
    card('The last minutes', plots(rows.slice(0, PLOTTED), list, cursor),
         h('span.muted', 'while this page is open')),
    top.locks.length > 0 &&
        card('Waiting for locks',
             table(['#Waited', 'Waiter', 'Holder', 'Volume', 'File'], top.locks.map(lockRow), '')),
    card('Load', table(columns, rows.map(row => loadRow(row, top.total)), 'No requests.')),
  ];
}
