// SPDX-License-Identifier: LGPL-2.1-or-later
// Maps of a volume's bricks.

import {element, h} from './dom.js';
import * as format from './format.js';
import {badge, icon, space, toneOf} from './widgets.js';

/** @param {Volume} volume */
export function bricksOf(volume) {
  return volume.sets.flatMap(set => set.bricks);
}

/** @param {Brick} brick */
export function brickState(brick) {
  if (brick.state === 'unknown') {
    return 'unreachable';
  }
  return brick.state === 'up' && brick.filled === false ? 'unfilled' : brick.state;
}

/** @param {Brick} brick */
export function brickSpace({size, free}) {
  return space(size === null || free === null ? null : size - free, size, 'Whole disk: ');
}

/** @param {number | null} redundancy */
export function redundancyText(redundancy) {
  if (redundancy === null) {
    return format.UNKNOWN;
  }
  if (redundancy < 0) {
    return 'Unavailable';
  }
  return redundancy === 0 ? 'No redundancy' : 'Tolerates ' + format.plural(redundancy, 'failure');
}

/**
 * One small square for each brick, grouped by set.
 * @param {Volume} volume
 */
export function miniMap(volume) {
  const bricks = bricksOf(volume);
  const label =
      `${bricks.filter(brick => brick.state === 'up').length} of ${bricks.length} bricks up`;
  /** @param {Brick} brick */
  const square = brick =>
      element('i.' + toneOf(brickState(brick)), {title: `${brick.name}: ${brickState(brick)}`});
  return element('div.minimap', {role: 'img', 'aria-label': label},
                 volume.sets.map(set => h('span', set.bricks.map(square))));
}

/** @param {Brick} brick */
function brickTile(brick) {
  const state = brickState(brick);
  const quarantined = brick.quarantine?.entries ?? 0;
  const notes = [
    brick.role === 'arbiter' && 'Arbiter',
    !!brick.pending && format.plural(brick.pending, 'entry', 'entries') + ' to heal',
    quarantined > 0 && `${format.count(quarantined)} in quarantine`,
  ].filter(Boolean);
  return h('li.brick.' + toneOf(state),
           h('div.row.spread', h('b.name', brick.server), badge(state)),
           h('code.muted', brick.path), brick.size !== null && brickSpace(brick),
           notes.length > 0 && h('span.note', notes.join(' · ')));
}

/** @param {BrickSet} set @param {number} index */
function setRow(set, index) {
  const isWhole = set.bricks.every(brick => brickState(brick) === 'up');
  const tone = set.redundancy === null ? 'neutral' :
      set.redundancy < 0               ? 'critical' :
      isWhole                          ? 'good' :
                                         'warning';
  return h('div.set',
           h('div.set-name', h('h3', `Set ${index + 1}`),
             set.redundancy !== null &&
                 h('span.toned.' + tone, icon(tone), redundancyText(set.redundancy))),
           h('ul.bricks', set.bricks.map(brickTile)));
}

/** @param {Volume} volume */
export function brickMap(volume) {
  if (volume.sets.every(set => set.bricks.length === 1)) {
    return h('div.set', h('ul.bricks', bricksOf(volume).map(brickTile)));
  }
  return volume.sets.map(setRow);
}
