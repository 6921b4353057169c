// The dialogs that create and change a queue.
import {path, send} from './api.js';
import {caution} from './details.js';
import {ask, confirm} from './dialog.js';
import {h} from './dom.js';
import {live} from './live.js';
import {address, button, field, input, link, select} from './parts.js';
import {resetOffsets} from './reset.js';

/**
 * @typedef {{filters: string[], ack_wait_ms: number, backoff_ms: number[], max_deliveries: number, dead_letter_topic: string,
 *   max_in_flight: number}} Settings
 * @typedef {{topic: string, name: string, state: string, backlog: number, delayed: number, in_flight: number, redelivered: number,
 *   given_up: number, waiting_workers: number, dropped: number, removed: number, hold: string, error?: string, paused_until_ms: number,
 *   ack_policy: string, settings: Settings, partitions: object[], records: object[]}} Queue
 */

const minuteMs = 60000;
const pauses = [[0, 'Until it is resumed'], [5 * minuteMs, '5 minutes'], [60 * minuteMs, '1 hour'], [24 * 60 * minuteMs, '1 day']];

/** @param {Queue} q */
const routeOf = q => path`queues/${q.topic}/${q.name}`;

/** @param {Settings} [s] */
const settingsFields = s => [
  h('div.row',
    field('Ack wait, in seconds', input('wait', {
      type: 'number', min: 0, step: 'any', placeholder: 30, value: s && s.ack_wait_ms / 1000, readonly: Boolean(s?.backoff_ms.length),
    })),
    field('In flight per partition', input('inFlight', {type: 'number', min: -1, placeholder: 1000, value: s?.max_in_flight}))),
  h('div.row',
    field('Delivery limit', input('deliveries', {type: 'number', min: 1, placeholder: 'none', value: s?.max_deliveries || null})),
    field('Dead-letter topic', input('dead', {placeholder: 'none', value: s?.dead_letter_topic}))),
];

/** @param {Record<string, string>} v */
const enteredSettings = v => ({
  ack_wait_ms: Math.round(1000 * Number(v.wait)), max_in_flight: Number(v.inFlight), max_deliveries: Number(v.deliveries),
  dead_letter_topic: v.dead.trim(),
});

export const createQueue = () => ask({
  title: 'New queue', action: 'Create',
  body: [
    h('div.row', field('Name', input('name', {required: true})), field('Topic', input('topic', {required: true}))),
    h('div.row', field('Start with', select('start', [['earliest', 'All records'], ['latest', 'New records']])),
      field('Key patterns', input('filters', {placeholder: 'all; or eu.> us.*'}))),
    settingsFields(),
  ],
  async run(v) {
    const name = v.name.trim(), topic = v.topic.trim(), filters = v.filters.split(' ').filter(Boolean);
    await send('POST', 'queues', {name, topic, start: v.start, settings: {...enteredSettings(v), filters}});
    location.hash = address('queues', name, topic);
  },
});

/** @typedef {(q: Queue, refresh: () => unknown) => unknown} Action */

/** @type {Action} */
const edit = (q, refresh) => ask({
  title: 'Edit settings', action: 'Save',
  body: [
    live.state?.groups[q.name]?.kind === 'share' && caution('Prefer the settings of the share group ', link('group', q.name),
      '. A change here makes it an ordinary queue, which delivers only committed records and honours delay and TTL headers.'),
    settingsFields(q.settings),
  ],
  run: values => send('PATCH', routeOf(q), {settings: enteredSettings(values)}).then(refresh),
});

/** @type {Action} */
const pause = (q, refresh) => ask({
  title: 'Pause the queue', action: 'Pause',
  body: [h('p', 'Workers get no more records, and can still acknowledge those that they have.'), field('Duration', select('ms', pauses))],
  run: ({ms}) => send('POST', `${routeOf(q)}/pause`, {for_ms: Number(ms)}).then(refresh),
});

/** @type {Action} */
const resume = (q, refresh) => ask({
  title: 'Resume the queue', action: 'Resume', body: h('p', 'Workers get records again.'),
  run: () => send('POST', `${routeOf(q)}/resume`).then(refresh),
});

/** @type {Action} */
const reset = (q, refresh) => resetOffsets(`${routeOf(q)}/reset`, {
  refresh, note: 'All records from there on are delivered anew, also those in flight or acknowledged. Earlier ones count as done.',
});

/** @param {Queue} q */
const remove = q => confirm('Delete queue', q.name, 'The queue forgets which records are done, and its workers get errors.', async () => {
  await send('DELETE', routeOf(q));
  location.hash = '#/queues';
});

/** @type {Action} */
export const queueActions = (q, refresh) => [
  q.paused_until_ms > 0 ? button('Resume', () => resume(q, refresh)) : button('Pause', () => pause(q, refresh)),
  button('Reset offsets', () => reset(q, refresh)), button('Edit settings', () => edit(q, refresh)),
  button('Delete', () => remove(q), {class: 'danger'}),
];
