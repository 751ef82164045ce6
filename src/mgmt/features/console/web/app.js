// SPDX-License-Identifier: LGPL-2.1-or-later
// Routing, polling and input. Everything on the screen is drawn from `state`.

import * as api from './api.js';
import {POINTS} from './charts.js';
import {steadyTotals} from './client_totals.js';
import {element, h, update} from './dom.js';
import * as format from './format.js';
import {PAGES} from './pages.js';
import {noteTop} from './top_history.js';
import {badge, icon} from './widgets.js';

const POLL_MS = 3000;
const TOP_POLL_MS = 1000;
const THEMES = ['auto', 'light', 'dark'];
const PAGE_NAMES = /** @type {(keyof PAGES)[]} */ (Object.keys(PAGES));

const state = {
  page: PAGE_NAMES[0],
  /** @type {Route} */
  route: {page: '', volume: null, query: new URLSearchParams()},
  /** @type {Pool | null} */
  pool: null,
  /** @type {PoolEvent[]} */
  events: [],
  /**
   * What only the current page needs.
   * @type {Pick<View, 'charts' | 'options' | 'files' | 'limits' | 'jobs' | 'top'>}
   */
  details: {},
  /**
   * Why the details could not be had.
   * @type {string | null}
   */
  failure: null,
  /** The address of the current page. */
  hash: '#/',
  /** @type {number | null} */
  cursor: null,
  /** @type {'connected' | 'lost' | 'locked'} */
  connection: 'connected',
  updated: new Date(),
  /** Counts refreshes, so that a late reply for another page is dropped. */
  refreshes: 0,
  timer: 0,
};

// --- drawing

function sidebar() {
  const report = state.connection === 'locked' ? null : state.pool?.report;
  const theme = document.documentElement.dataset.theme;
  const links = PAGE_NAMES.map(name => {
    const current = name === state.page ? 'page' : null;
    return element('a', {href: '#/' + name, 'aria-current': current}, icon(name),
                   format.capitalized(name));
  });
  return [
    h('div.brand', element('img', {src: 'logo.svg', alt: ''}), h('b', 'Mortar')),
    element('nav', {'aria-label': 'Pages'}, links),
    h('div.sidebar-foot',
      h('div.pool-status',
        !!report &&
            [
              badge(state.connection === 'lost' ? 'unknown' : report.status),
              h('p.muted', `From ${report.server} at ${format.clock(state.updated)}`),
            ]),
      element('button', {'data-action': 'theme'}, icon('theme'), h('span', `Theme: ${theme}`))),
  ];
}

function tokenForm() {
  return element(
      'form.card.login', {'data-key': 'login'}, h('h1', 'Sign in'),
      h('p.muted', 'Run ', h('code', 'gluster console status'),
        ' on the server, and paste its link or the token.'),
      h('label', 'Token',
        element('input', {name: 'token', type: 'password', autocomplete: 'off', required: ''})),
      api.hasStoredToken() &&
          element('p.toned.critical', {role: 'alert'}, icon('critical'),
                  'That token is not valid.'),
      h('button.primary', 'Sign in'));
}

function content() {
  const {pool, route, events, cursor} = state;
  if (state.connection === 'locked') {
    return tokenForm();
  }
  const isLost = state.connection === 'lost';
  const hasFailed = state.failure !== null;
  const age = pool ? `This is the state at ${format.clock(state.updated)}. ` : '';
  return [
    isLost &&
        element('div.banner.critical', {'data-key': 'lost', role: 'alert'}, icon('critical'),
                h('div', h('h2', 'glusterd is not responding'), h('p', age + 'Trying again.'))),
    !isLost && state.failure !== null &&
        element('div.banner.warning', {'data-key': 'failure', role: 'alert'}, icon('warning'),
                h('div', h('h2', 'Part of this page could not be loaded'),
                  h('p', `${state.failure}. Trying again.`))),
    pool &&
        element(isLost ? 'div.page.stale' : 'div.page',
                {'data-key': `${route.page}/${route.volume}`},
                PAGES[state.page]({...pool, ...state.details, route, events, cursor, hasFailed})),
  ];
}

function draw() {
  const status = state.connection === 'connected' ? state.pool?.report.status : null;
  const name = state.route.volume ?? format.capitalized(state.page);
  document.title =
      [name, status && format.capitalized(status), 'Mortar'].filter(Boolean).join(' · ');
  update('header', sidebar());
  update('main', content());
  update('announcer', status ? `Pool status: ${status}` : null);
}

// --- polling

/** @param {Pool} pool @returns {Promise<typeof state.details>} */
async function detailsFor(pool) {
  const {volume: name, query} = state.route;
  const volume = pool.report.volumes.find(one => one.name === name);
  if (state.page === 'top') {
    const only = query.get('volume') || null;
    return {top: noteTop(await api.get('top', {volume: only}), only)};
  }
  const hasCharts = volume || state.page === 'overview';
  const [charts, info, heal, quota, jobs] = await Promise.all([
    hasCharts ? api.get('charts', {volume: name, range: query.get('range')}) : undefined,
    volume && api.get('volume', {volume: name}),
    volume?.heal?.pending ? api.get('files', {volume: name}) : undefined,
    volume?.quota?.directories ? api.get('quota', {volume: name}) : undefined,
    state.page === 'jobs' ? api.get('jobs') : undefined,
  ]);
  return {charts, options: info?.options, files: heal?.files, limits: quota?.limits, jobs};
}

/** @param {Pool} pool @returns {Promise<Pick<typeof state, 'details' | 'failure'>>} */
async function detailsOrFailure(pool) {
  try {
    return {details: await detailsFor(pool), failure: null};
  } catch (error) {
    if (error instanceof api.NeedsToken) {
      throw error;
    }
    const reason = error instanceof api.Refused ? error.message.trim() : 'glusterd did not reply';
    return {details: {}, failure: 'The request failed: ' + reason};
  }
}

async function refresh() {
  const number = ++state.refreshes;
  clearTimeout(state.timer);
  try {
    /** @type {Pool} */
    const pool = await api.get('pool');
    steadyTotals(pool.report);
    const events =
        pool.lastEvent === state.pool?.lastEvent ? state.events : await api.get('events');
    Object.assign(state, {pool, events, connection: 'connected', updated: new Date()});
    draw();
    const outcome = await detailsOrFailure(pool);
    if (number === state.refreshes) {
      Object.assign(state, outcome);
    }
  } catch (error) {
    state.connection = error instanceof api.NeedsToken ? 'locked' : 'lost';
  }
  if (number === state.refreshes && state.connection !== 'locked' && !document.hidden) {
    state.timer = setTimeout(refresh, state.page === 'top' ? TOP_POLL_MS : POLL_MS);
  }
  draw();
}

/** Addresses are "#/PAGE[/VOLUME][?QUERY]", or "#token=TOKEN" from `gluster console status`. */
function navigate() {
  if (location.hash.startsWith('#token=')) {
    api.setToken(location.hash.slice('#token='.length));
    history.replaceState(null, '', state.hash);
  }
  state.hash = location.hash || '#/';
  const [path, query] = location.hash.split('?');
  const [, name, volumeName] = path.split('/');
  const page = PAGE_NAMES.find(one => one === name) ?? PAGE_NAMES[0];
  const volume = page === 'volumes' && volumeName || null;  // volume names need no escapes
  if (state.route.page && (page !== state.page || volume !== state.route.volume)) {
    Object.assign(state, {details: {}, cursor: null});
    scrollTo(0, 0);
    document.getElementById('main')?.focus({preventScroll: true});
  }
  const route = {page, volume, query: new URLSearchParams(query)};
  if (['range', 'volume'].some(key => route.query.get(key) !== state.route.query.get(key))) {
    state.details = {...state.details, charts: undefined, top: undefined};
  }
  Object.assign(state, {page, route, failure: null});
  draw();
  refresh();
}

// --- input

/** @param {Event} event @param {string} selector */
function targetOf(event, selector) {
  return event.target instanceof Element ? event.target.closest(selector) : null;
}

/** @param {number | null} index */
function moveCursor(index) {
  const cursor = index === null ? null : Math.max(0, Math.min(POINTS - 1, Math.round(index)));
  if (cursor !== state.cursor) {
    state.cursor = cursor;
    draw();
  }
}

/** @param {PointerEvent} event */
function onPointer(event) {
  const box = targetOf(event, '.plot')?.getBoundingClientRect();
  moveCursor(box ? (event.clientX - box.left) / box.width * (POINTS - 1) : null);
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const at = state.cursor ?? POINTS - 1;
  /** @type {Record<string, number | null>} */
  const moves = {ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: POINTS - 1, Escape: null};
  if (targetOf(event, '.plot') && event.key in moves) {
    event.preventDefault();
    moveCursor(moves[event.key]);
  }
}

/** @param {string | null} theme */
function setTheme(theme) {
  document.documentElement.dataset.theme = THEMES.find(one => one === theme) ?? THEMES[0];
}

/** @param {MouseEvent} event */
async function onClick(event) {
  const action = targetOf(event, '[data-action]')?.getAttribute('data-action');
  const copier = targetOf(event, '[data-copy]');
  if (action === 'skip') {
    document.getElementById('main')?.focus();
  } else if (action === 'theme') {
    const next =
        THEMES[(THEMES.indexOf(document.documentElement.dataset.theme ?? '') + 1) % THEMES.length];
    localStorage.setItem('theme', next);
    setTheme(next);
    draw();
  } else if (copier) {
    await navigator.clipboard.writeText(copier.getAttribute('data-copy') ?? '');
    copier.replaceChildren(icon('good'));  // until the next refresh
  }
}

/** @param {SubmitEvent} event */
function onSubmit(event) {
  event.preventDefault();
  api.setToken(String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get('token')));
  refresh();
}

addEventListener('hashchange', navigate);
addEventListener('pointermove', onPointer);
addEventListener('pointerdown', onPointer);
addEventListener('focusout', () => queueMicrotask(() => moveCursor(null)));
addEventListener('keydown', onKey);
addEventListener('click', onClick);
addEventListener('submit', onSubmit);
document.addEventListener('visibilitychange', () => document.hidden || refresh());
setTheme(localStorage.getItem('theme'));
navigate();
