// SPDX-License-Identifier: LGPL-2.1-or-later
// The card that shows a volume's quota limits.

import {h} from './dom.js';
import * as format from './format.js';
import {absent, badge, bar, card, table} from './widgets.js';

/** @param {QuotaLimit} limit @returns {[string, Tone]} */
function stateOf({used, soft, hard}) {
  if (used >= hard) {
    return ['full', 'critical'];
  }
  return used > soft ? ['above soft limit', 'warning'] : ['within limit', 'info'];
}

/** @param {QuotaLimit} limit */
function limitRow(limit) {
  const [state, tone] = stateOf(limit);
  const figures = limit.kind === 'bytes' ?
      `${format.bytes(limit.used)} of ${format.bytes(limit.hard)}` :
      `${format.count(limit.used)} of ${format.plural(limit.hard, 'object')}`;
  return [
    h('code', limit.path), badge(state, tone),
    h('div.space', bar(Math.min(limit.used / limit.hard, 1), 'Quota used', tone),
      h('span.muted', figures + (limit.provisional ? ', provisional' : '')))
  ];
}

/** @param {View} view @param {Volume} volume */
export function quotaCard({limits, hasFailed}, volume) {
  if (!volume.quota?.directories) {
    return null;
  }
  return card('Quota',
              table(['Directory', 'Status', 'Usage'], (limits ?? []).map(limitRow),
                    limits ? 'No brick reports a limited directory.' : absent({hasFailed})),
              h('span.muted', 'The 50 fullest; ',
                h('code', `gluster volume quota ${volume.name} list`), ' lists all'));
}
