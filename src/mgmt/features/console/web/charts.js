// SPDX-License-Identifier: LGPL-2.1-or-later
// Line charts in SVG. The legend shows the values at the cursor, or else the latest.

import {element, h} from './dom.js';
import * as format from './format.js';
import {absent, switcher} from './widgets.js';

export const POINTS = 120;
const HEIGHT = 100;

/**
 * @typedef {object} ChartKind
 * @property {string} title
 * @property {Record<string, string>} lines Labels by the name of the series.
 * @property {Record<string, string>} [colours] Classes by the name of the series.
 * @property {(value: number) => string} show
 * @property {number} least The smallest top of the scale.
 * @property {number} base Of the units: 1000 or 1024.
 */

/** @type {ChartKind[]} */
const KINDS = [
  {
    title: 'Throughput',
    lines: {read: 'Read', written: 'Write'},
    show: format.byteRate,
    least: 1024,
    base: 1024,
  },
  {
    title: 'Latency',
    lines: {readLatency: 'Read', writeLatency: 'Write', otherLatency: 'Other'},
    show: format.latency,
    least: 1e-4,
    base: 1000,
  },
  {
    title: 'Operations',
    lines: {reads: 'Read', writes: 'Write', others: 'Other'},
    show: format.rate,
    least: 10,
    base: 1000,
  },
  {
    title: 'Capacity',
    lines: {used: 'Used', size: 'Size'},
    show: format.bytes,
    least: 1024,
    base: 1024
  },
];

/**
 * A round number that is at least the value.
 * @param {number} value
 * @param {number} base
 */
function scaleTop(value, base) {
  const unit = base ** Math.floor(Math.log(value) / Math.log(base));
  const decade = unit * 10 ** Math.floor(Math.log10(value / unit));
  const top = decade * ([1, 2, 3, 4, 6, 8].find(step => step * decade >= value) ?? 10);
  return top / unit >= 1000 ? unit * base : top;
}

/**
 * The runs of known values, as points of a path. A gap is not bridged.
 * @param {(number | null)[]} values
 * @param {number} top
 */
function runsOf(values, top) {
  /** @type {[number, string][][]} */
  const runs = [[]];
  values.forEach((value, x) => {
    if (value === null) {
      runs.push([]);
    } else {
      runs[runs.length - 1].push([x, (HEIGHT - value / top * HEIGHT).toFixed(1)]);
    }
  });
  return runs.filter(run => run.length > 0);
}

/** @param {(number | null)[]} values @param {number} top @param {string} name */
function line(values, top, name) {
  const runs = runsOf(values, top);
  const area = runs.map(run => `M${run[0][0]},${HEIGHT}L${run.join(' ')}V${HEIGHT}z`);
  const stroke = runs.map(run => `M${run[0]}L${run.join(' ')}`);
  return [
    element('path.area.' + name, {d: area.join('')}),
    element('path.line.' + name, {d: stroke.join('')}),
  ];
}

/** @param {Charts} charts @param {number} index */
function timeAt(charts, index) {
  return format.clock(new Date((charts.end - (POINTS - 1 - index) * charts.step) * 1000));
}

/** @param {ChartKind} kind @param {Charts} charts @param {number | null} cursor */
export function chart(kind, charts, cursor) {
  const names = Object.keys(kind.lines);
  const index = cursor ?? POINTS - 1;
  const peak = Math.max(kind.least, ...names.flatMap(name => charts.series[name].map(Number)));
  const top = scaleTop(peak, kind.base);
  const colours = names.map((name, i) => kind.colours?.[name] ??
                                (name === 'size' ? 'limit' : `series${i + 1}`));
  const shown = names.map(name => {
    const value = charts.series[name][index];
    return value === null ? format.UNKNOWN : kind.show(value);
  });
  const legend =
      names.map((name, i) => h('li.' + colours[i], kind.lines[name], ': ', h('b', shown[i])));
  const spoken = names.map((name, i) => `${kind.lines[name]} ${shown[i]}`).join(', ');
  const drawing = element(
      'svg', {viewBox: `0 0 ${POINTS - 1} ${HEIGHT}`, preserveAspectRatio: 'none'},
      element('path.grid',
              {d: `M0,0H${POINTS - 1}M0,${HEIGHT / 2}H${POINTS - 1}M0,${HEIGHT}H${POINTS - 1}`}),
      names.map((name, i) => line(charts.series[name], top, colours[i])),
      cursor !== null && element('path.cursor', {d: `M${cursor},0V${HEIGHT}`}));
  const plot = {
    tabindex: 0,
    role: 'slider',
    'aria-label': kind.title,
    'aria-valuemax': POINTS - 1,
    'aria-valuenow': index,
    'aria-valuetext': `${timeAt(charts, index)}: ${spoken}`,
  };
  const ticks = [0, POINTS / 2, POINTS - 1].map(at => h('span', timeAt(charts, at).slice(0, 5)));
  return h(
      'div.chart',
      h('div.row', h('h3', kind.title), cursor !== null && h('span.muted', timeAt(charts, cursor))),
      h('ul.legend', legend),
      h('div.frame',
        h('div.scale', h('span', kind.show(top)), h('span', kind.show(top / 2)), h('span', '0')),
        element('div.plot', plot, drawing), h('div.times', ticks)));
}

/** @param {View} view */
export function chartsCard({charts, cursor, route, hasFailed}) {
  const ranges = switcher(route, 'range', {'10m': '10 min', '1h': '1 hour', '24h': '24 hours'});
  return element(
      'section.card', {'data-key': 'charts', 'aria-label': 'Performance'},
      h('div.card-head',
        h('div.row', h('h2', 'Performance'), h('span.muted', 'measured at the bricks')), ranges),
      h('div.charts',
        KINDS.map(kind => charts ?
                      chart(kind, charts, cursor) :
                      h('div.chart', h('h3', kind.title), h('p.muted', absent({hasFailed}))))));
}
