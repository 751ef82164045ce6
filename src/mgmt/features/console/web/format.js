// SPDX-License-Identifier: LGPL-2.1-or-later
// Numbers and times for people. A value that is not known is shown as a dash.

export const UNKNOWN = '–';

/**
 * Three significant digits at most.
 * @param {number} value
 */
function rounded(value) {
  return String(Number(value.toFixed(value < 10 ? 2 : value < 100 ? 1 : 0)));
}

/** @param {number | null} value */
export function bytes(value) {
  if (value === null) {
    return UNKNOWN;
  }
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1);
  return `${rounded(value / 1024 ** power)}\u00a0${units[power]}`;
}

/** @param {number} value */
export function byteRate(value) {
  return bytes(value) + '/s';
}

/** @param {number} value */
export function rate(value) {
  return (value < 1000 ? rounded(value) : rounded(value / 1000) + 'k') + '/s';
}

/** @param {number} seconds */
export function latency(seconds) {
  if (seconds >= 1) {
    return rounded(seconds) + '\u00a0s';
  }
  return seconds >= 1e-3 ? rounded(seconds * 1e3) + '\u00a0ms' :
                           rounded(seconds * 1e6) + '\u00a0µs';
}

/** @param {number | null} value */
export function count(value) {
  return value === null ? UNKNOWN : value.toLocaleString('en');
}

/** @param {number} value @param {string} one @param {string} many */
export function plural(value, one, many = one + 's') {
  return `${count(value)} ${value === 1 ? one : many}`;
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 90) {
    return Number(seconds.toFixed(seconds < 10 ? 1 : 0)) + '\u00a0s';
  }
  return seconds < 5400 ? Math.round(seconds / 60) + '\u00a0min' :
                          Math.round(seconds / 3600) + '\u00a0h';
}

/** @param {Date} date */
export function clock(date) {
  return date.toLocaleTimeString('en-GB');
}

/** @param {Date} date */
export function day(date) {
  return date.toLocaleDateString('en-GB', {day: 'numeric', month: 'short'});
}

/** @param {string} text */
export function capitalized(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
