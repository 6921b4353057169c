// The first records that a connector would move, after its transforms.
import {path, request} from './api.js';
import {h} from './dom.js';
import {cut} from './format.js';
import {elementsOf, membersOf} from './json-text.js';
import {badge, card, empty, scrolling} from './parts.js';
import {visible} from './payload.js';

/** @typedef {{topic: string, key: string, value: string, headers?: string, dropped?: boolean, error?: string}} Previewed */

/**
 * Keys, values and headers stay JSON text, which keeps their numbers exact.
 * @param {import('./connector-draft.js').Draft} draft
 * @param {AbortSignal} signal
 * @returns {Promise<Previewed[]>}
 */
export async function requestPreview(draft, signal) {
  const body = JSON.stringify(draft.config);
  const response = await request(path`/connector-plugins/${draft.plugin}/preview?records=10`, {method: 'POST', body, signal});
  return elementsOf(membersOf((await response.text()).trim()).records).map(text => {
    const {key, value, headers} = membersOf(text);
    return {...JSON.parse(text), key, value, headers};
  });
}

/** @param {string} text */
const code = text => h('code', visible(cut(text, 2000)));

/** @param {Previewed} r */
const rowView = r => h('tr', h('td', r.topic), h('td.wrap', code(r.key)),
  h('td.wrap', code(r.value), r.headers && h('div.faint', code(r.headers))),
  h('td.wrap', r.error ? [badge('failed'), h('div.error', r.error)] : badge(r.dropped ? 'dropped' : 'passed')));

/** @type {(records: Previewed[], stale: boolean) => unknown} */
export const previewCard = (records, stale) => h('div.preview', {tabindex: -1},
  card('Preview', stale ? badge('the settings have changed since', 'warn') : h('span.faint', 'Nothing was written or committed'),
    !records.length ? empty('There was no record to read.') : scrolling('Previewed records', h('table',
      h('thead', h('tr', ['Topic', 'Key', 'Value', 'Outcome'].map(title => h('th', {scope: 'col'}, title)))),
      h('tbody', records.map(rowView))))));
