// SPDX-License-Identifier: LGPL-2.1-or-later
// The small parts that all pages share. A state always has an icon and a word besides its colour.

import {element, h} from './dom.js';
import * as format from './format.js';

const CIRCLE = 'M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18';
const ICONS = {
  good: CIRCLE + 'M8 12.5l2.8 2.8L16 9.5',
  info: CIRCLE + 'M12 11v5.5M12 7.8v.1',
  warning: 'M12 3.8L2.8 19.8h18.4zM12 10v4.2M12 17v.1',
  critical: 'M8.3 3h7.4L21 8.3v7.4L15.7 21H8.3L3 15.7V8.3zM9 9l6 6M15 9l-6 6',
  neutral: CIRCLE + 'M8.5 12h7',
  overview: 'M4 4h6.5v9H4zM13.5 4H20v5h-6.5zM13.5 12H20v8h-6.5zM4 16h6.5v4H4z',
  servers: 'M3.5 4.5h17v6h-17zM3.5 13.5h17v6h-17zM7 7.5h.1M7 16.5h.1',
  volumes: 'M4.5 6c0-4 15-4 15 0s-15 4-15 0v12c0 4 15 4 15 0V6M4.5 12c0 4 15 4 15 0',
  clients: 'M3.5 4.5h17v11.5h-17zM12 16v4M8 20h8',
  events: CIRCLE + 'M12 7v5l3.2 2',
  theme: CIRCLE + 'v18M12 8.5l4.5-4.2M12 14l7.5-7M12 19.5l8.8-8.2',
  jobs: 'M20 12a8 8 0 1 1-3-6.2M18 2v4.5h-4.5',
  top: 'M4 6h16M4 12h10M4 18h5',
  copy: 'M9 9h11v11H9zM15 5V4H4v11h1',
};

/** @type {Record<string, Tone>} */
const TONES = {
  healthy: 'good',
  up: 'good',
  completed: 'good',
  running: 'info',
  healing: 'info',
  notice: 'info',
  degraded: 'warning',
  warning: 'warning',
  slow: 'warning',
  unfilled: 'warning',
  critical: 'critical',
  down: 'critical',
  sidelined: 'warning',
  unresponsive: 'critical',
  unreachable: 'critical',
  rejected: 'critical',
  diverged: 'critical',
  failed: 'critical',
  'split-brain': 'critical',
};

/** @param {string} state */
export function toneOf(state) {
  return TONES[state] ?? 'neutral';
}

/** @param {keyof ICONS} name */
export function icon(name) {
  return element('svg.icon', {viewBox: '0 0 24 24', 'aria-hidden': 'true'},
                 element('path', {d: ICONS[name]}));
}

/** @param {string} state */
export function badge(state, tone = toneOf(state)) {
  return h('span.badge.' + tone, icon(tone), format.capitalized(state));
}

/** @param {string} href @param {Child} content */
export function link(href, content) {
  return element('a', {href}, content);
}

/** @param {string} name */
export function volumeLink(name) {
  return link('#/volumes/' + encodeURIComponent(name), name);
}

/**
 * What stands in for details that have not arrived.
 * @param {Pick<View, 'hasFailed'>} view
 */
export function absent({hasFailed}, text = 'Loading…') {
  return hasFailed ? 'Not available.' : text;
}

/** @param {string} title @param {Child} subtitle @param {Child} status */
export function heading(title, subtitle, status = null) {
  return h('div.heading', h('div.row', h('h1', title), status), h('p.muted', subtitle));
}

/** @param {string} title @param {Child} content @param {Child} aside */
export function card(title, content, aside = null) {
  return element('section.card', {'data-key': title, 'aria-label': title, tabindex: -1},
                 h('div.card-head', h('h2', title), aside), content);
}

/** @param {Child} text */
export function empty(text) {
  return h('p.empty', text);
}

/**
 * On a narrow screen each row becomes a block, labelled from the column names. A column whose cells
 * are all "" is left out.
 * @param {string[]} columns Those that begin with "#" hold numbers.
 * @param {Child[][]} rows
 * @param {string} emptyText
 */
export function table(columns, rows, emptyText) {
  if (rows.length === 0) {
    return empty(emptyText);
  }
  const names = columns.map(name => name.replace('#', ''));
  const classes = columns.map(name => name.startsWith('#') ? '.number' : '');
  const isUsed = columns.map((_, i) => rows.some(row => row[i] !== ''));
  const head = names.map((name, i) => isUsed[i] && h('th' + classes[i], name));
  /** @param {Child} cell @param {number} i */
  const cellOf = (cell, i) =>
      isUsed[i] && element('td' + classes[i], {'data-label': names[i]}, cell);
  const body = rows.map(row => h('tr', row.map(cellOf)));
  return h('table', h('thead', h('tr', head)), h('tbody', body));
}

/** @param {number} fraction @param {string} label @param {Tone} tone */
export function bar(fraction, label, tone = 'info') {
  return element('progress.' + tone, {value: fraction.toFixed(3), 'aria-label': label});
}

/** @param {number} fraction @returns {Tone} */
export function spaceTone(fraction) {
  return fraction >= 0.99 ? 'critical' : fraction > 0.9 ? 'warning' : 'info';
}

/** @param {number | null} used @param {number | null} size @param {string} prefix */
export function space(used, size, prefix = '') {
  if (used === null || !size) {
    return h('span.muted', format.UNKNOWN);
  }
  return h('div.space', bar(used / size, 'Space used', spaceTone(used / size)),
           h('span.muted', `${prefix}${format.bytes(used)} of ${format.bytes(size)}`));
}

/**
 * Links that choose a value of the address's query. The first choice is the default.
 * @param {Route} route
 * @param {string} name
 * @param {Record<string, string>} choices Labels by value.
 */
export function switcher(route, name, choices) {
  const chosen = route.query.get(name) ?? Object.keys(choices)[0];
  const path = '#/' + route.page + (route.volume ? '/' + encodeURIComponent(route.volume) : '');
  const links = Object.entries(choices).map(([value, label]) => {
    const current = value === chosen ? 'true' : null;
    return element('a', {href: `${path}?${name}=${value}`, 'aria-current': current}, label);
  });
  return element('div.switcher', {role: 'group', 'aria-label': format.capitalized(name)}, links);
}

/** @param {string} label @param {Child} value @param {Child} detail */
export function tile(label, value, detail) {
  return h('div.tile', h('h2', label), h('p.figure', value), h('div.muted', detail));
}
