// SPDX-License-Identifier: LGPL-2.1-or-later
// What the page Top remembers, so that it holds still: earlier reports, the order of its rows, and
// their colours. Bricks count only while somebody watches, so this begins when the page is opened.

import {POINTS} from './charts.js';
import * as format from './format.js';

export const STEP_S = 2;
const AVERAGED_STEPS = 5;
/** A row passes the one above it only with so many times its figure. */
const LEAD = 1.25;
const COLOURS = 6;
/** @type {TopFigure[]} */
const FIGURES = ['load', 'operations', 'read', 'written', 'waiting'];

/**
 * For each choice of a volume, its reports by the number of their step since 1970.
 * @type {Map<string | null, Map<number, Top>>}
 */
const pasts = new Map();
/** The rows' names as they were last shown, and for which choices. */
let ranking = {choices: '', names: /** @type {string[]} */ ([])};
/**
 * Numbers by name, the least recently plotted first.
 * @type {Map<string, number>}
 */
const colours = new Map();

/**
 * Shows control characters, and those that hide or reorder text.
 * @param {string | null} text
 */
export function visible(text) {
  return (text ?? format.UNKNOWN)
      .replace(/[\p{Cc}\p{Cf}]/gu, one => `\\u{${one.codePointAt(0)?.toString(16)}}`);
}

/** @param {TopParty} party */
export function partyName({user, client, process, pid}) {
  const what = pid === null ? process : `(pid ${process})`;
  return visible([[user, client].filter(Boolean).join('@'), what].filter(Boolean).join(' '));
}

/**
 * What a row stands for, the same in each report.
 * @param {TopRow} row
 * @param {TopList} list
 */
export function rowName(row, list) {
  const place = `${row.volume}:${visible(row.directory)}`;
  return {
    processes: partyName(row) + (row.pid === null && row.job === null ? ' ' + place : ''),
    clients: visible(row.client),
    users: visible(row.user ?? row.job),
    directories: place,
  }[list];
}

/** @param {string | null} volume @returns {Map<number, Top>} */
export function pastOf(volume) {
  return pasts.get(volume) ?? new Map();
}

/** @param {Top} top @param {string | null} volume */
export function noteTop(top, volume) {
  const step = Math.floor(Date.now() / 1000 / STEP_S);
  for (const past of pasts.values()) {
    [...past.keys()]
        .filter(old => old <= step - POINTS || old > step)
        .forEach(old => past.delete(old));
  }
  pasts.set(volume, pastOf(volume).set(step, top));
  return top;
}

/**
 * The rows of the last seconds, each with its mean figures.
 * @param {string | null} volume
 * @param {TopList} list
 */
export function averaged(volume, list) {
  const past = pastOf(volume);
  const last = Math.max(...past.keys());
  const reports = [...past].filter(([step]) => step > last - AVERAGED_STEPS).map(([, top]) => top);
  /** @type {Map<string, TopRow>} */
  const rows = new Map();
  for (const row of reports.flatMap(top => top[list])) {
    const name = rowName(row, list);
    const mean = {...row};
    for (const figure of FIGURES) {
      mean[figure] = (rows.get(name)?.[figure] ?? 0) + row[figure] / reports.length;
    }
    rows.set(name, mean);
  }
  const load = reports.reduce((sum, top) => sum + top.total.load, 0) / reports.length;
  return {rows: [...rows.values()], load};
}

/**
 * Self-heal looks for work all the time, and so do the console's own questions to it.
 * @param {TopRow} row
 */
export function isSearchingHeal(row) {
  return row.job === 'self-heal' && row.read + row.written === 0;
}

/**
 * Sorts the rows, but keeps their last order where the figures are close.
 * @param {TopRow[]} rows
 * @param {TopList} list
 * @param {TopFigure} figure
 */
export function ranked(rows, list, figure) {
  const choices = `${list} ${figure}`;
  const places =
      new Map(choices === ranking.choices ? ranking.names.map((name, i) => [name, i]) : []);
  /** @param {TopRow} row */
  const place = row => places.get(rowName(row, list)) ?? places.size;
  /** @param {TopRow} row */
  const tier = row => row.remainder ? 2 : +isSearchingHeal(row);
  /** @type {TopRow[]} */
  const sorted = [];
  for (const row of [...rows].sort((a, b) => place(a) - place(b) || b[figure] - a[figure])) {
    const passed =
        sorted.findIndex(above => tier(row) === tier(above) ? row[figure] > LEAD * above[figure] :
                                                              tier(row) < tier(above));
    sorted.splice(passed < 0 ? sorted.length : passed, 0, row);
  }
  ranking = {choices, names: sorted.map(row => rowName(row, list))};
  return sorted;
}

/**
 * A name keeps its colour until all colours have been needed for others.
 * @param {string} name
 */
export function colourOf(name) {
  let number = colours.get(name) ?? colours.size + 1;
  if (number > COLOURS) {
    const [[oldest, free]] = colours;
    colours.delete(oldest);
    number = free;
  }
  colours.delete(name);
  colours.set(name, number);
  return 'series' + number;
}
