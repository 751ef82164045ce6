// SPDX-License-Identifier: LGPL-2.1-or-later
// Requests to glusterd. The token is kept for this browser tab only.

const TIMEOUT_MS = 10000;

export class NeedsToken extends Error {}
export class Refused extends Error {}

/** @param {string} text The token, or the whole link that has it. */
export function setToken(text) {
  sessionStorage.setItem('token', text.replace(/^.*#token=/, '').trim());
}

export function hasStoredToken() {
  return sessionStorage.getItem('token') !== null;
}

/**
 * @param {string} name
 * @param {Record<string, string | null>} parameters Those that are null are left out.
 * @returns {Promise<any>}
 */
export async function get(name, parameters = {}) {
  const url = new URL('api/' + name, document.baseURI);
  for (const [key, value] of Object.entries(parameters)) {
    if (value !== null) {
      url.searchParams.set(key, value);
    }
  }
  const token = sessionStorage.getItem('token');
  const controller = new AbortController();
  setTimeout(() => controller.abort(), TIMEOUT_MS);
  const response = await fetch(url, {
    headers: token ? {Authorization: 'Bearer ' + encodeURIComponent(token)} : {},
    signal: controller.signal,
  });
  if (!response.ok) {
    throw response.status === 403 ? new NeedsToken() : new Refused(await response.text());
  }
  return response.json();
}
