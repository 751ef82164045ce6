// SPDX-License-Identifier: LGPL-2.1-or-later
// The page of background jobs.

import {h} from './dom.js';
import * as format from './format.js';
import {absent, badge, bar, card, empty, heading, table, volumeLink} from './widgets.js';

/** @param {Job} job */
function progress({kind, percent, unit, done, pending}) {
  if (percent !== null) {
    return [`${percent}%`, bar(percent / 100, `Progress of ${kind}`)];
  }
  if (pending !== null) {
    return `${unit} left: ${format.count(pending)}`;
  }
  return done === null ? format.UNKNOWN : `${unit} done: ${format.count(done)}`;
}

/** @param {Job} job */
function jobRow(job) {
  const left = job['seconds-left'];
  return [
    job.kind, job.volume ? volumeLink(job.volume) : '', job.server ?? '',
    job.subject ? h('code', job.subject) : '',
    job.state === 'waiting' ? badge(job.state, 'warning') : badge(job.state), progress(job),
    left === null ? format.UNKNOWN : format.duration(left), job['waits-for'] ?? ''
  ];
}

/** @param {View} view */
export function jobsPage({jobs, hasFailed}) {
  const columns =
      ['Job', 'Volume', 'Server', 'Subject', 'Status', 'Progress', 'Time left', 'Waits for'];
  return [
    heading('Jobs', ['What the pool does in the background.', ...jobs?.incomplete ?? []].join(' ')),
    card('All jobs',
         jobs ? table(columns, jobs.jobs.map(jobRow), 'No jobs.') : empty(absent({hasFailed}))),
  ];
}
