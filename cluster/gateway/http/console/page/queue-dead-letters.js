// The newest dead letters of a queue, with their reasons.
import {ApiError, objects, path, query, send} from './api.js';
import {timeOf} from './details.js';
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {count} from './format.js';
import {rowButton} from './listing.js';
import {address, badge, button, card, loaded, table} from './parts.js';
import {payloadOf, preview, whole} from './payload.js';

/** @import {Child} from './dom.js' */
/** @import {Queue} from './queue-actions.js' */
/** @typedef {{headers: {key: string, value: string | null}[], partition: number, offset: number} & Record<string, any>} Letter */

const newestOffsets = 100; // of each partition
const maxLetters = 1000;
const reloadMs = 5000;
const queuePrefix = 'Millstream-Dead-';

/** The headers of a dead letter: as a queue writes them, and as a share group does (KIP-1191). */
const headerNames = {
  topic: [`${queuePrefix}Topic`, '__dlq.errors.topic'],
  partition: [`${queuePrefix}Partition`, '__dlq.errors.partition'],
  queue: [`${queuePrefix}Queue`, '__dlq.errors.group'],
  deliveries: [`${queuePrefix}Deliveries`, '__dlq.errors.delivery.count'],
  reason: [`${queuePrefix}Reason`, '__dlq.errors.message'],
};

/** @type {(letter: Letter, name: keyof typeof headerNames) => string} */
const header = (letter, name) => letter.headers.findLast(one => headerNames[name].includes(one.key))?.value ?? '';

/** @param {Letter} letter */
const idOf = letter => `${letter.partition}/${letter.offset}`;

/**
 * A share group's dead letter may lack key and value, and so does that of a corrupt or oversized record.
 * @param {Letter} letter
 */
const hasRecord = letter =>
  letter.headers.some(one => one.key.startsWith(queuePrefix)) && !header(letter, 'reason').includes('(the record is left out');

/** @type {(signal: AbortSignal, q: Queue) => Promise<Letter[]>} */
async function readLetters(signal, q) {
  const letters = [], search = query({from: -newestOffsets, contains: q.name, limit: maxLetters, decode: true});
  try {
    for await (const letter of objects(path`topics/${q.settings.dead_letter_topic}/records` + search, signal)) {
      if (header(letter, 'queue') === q.name && header(letter, 'topic') === q.topic) letters.push(letter);
    }
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 404) throw error; // the topic is created with the first dead letter
  }
  return letters.reverse().sort((a, b) => b.timestamp_ms - a.timestamp_ms);
}

/** @type {(letter: Letter, sent: () => unknown) => void} */
function sendAgain(letter, sent) {
  const topic = header(letter, 'topic'), {key, key_encoding, value, value_encoding} = letter;
  const headers = letter.headers.filter(one => !one.key.startsWith(queuePrefix)), partition = Number(header(letter, 'partition'));
  const record = {key, key_encoding, value, value_encoding, headers, partition};
  ask({
    title: 'Send a dead letter again', action: 'Send again',
    body: [
      h('p', `A copy is appended to ${topic}, where every queue and consumer gets it. The dead letter stays.`),
      whole('Key', payloadOf(letter, 'key')), whole('Value', payloadOf(letter, 'value')),
    ],
    run: () => send('POST', path`topics/${topic}/records`, record, 'application/x-ndjson').then(sent),
  });
}

/** @type {(signal: AbortSignal) => (q: Queue) => Child} */
export function deadLettersView(signal) {
  /** @type {{data: Letter[] | null, error: unknown}} */
  let known = {data: null, error: null};
  let loadedFor = '', loadedAt = -Infinity;
  const sent = new Set();
  /** @param {Letter} letter */
  const action = letter => sent.has(idOf(letter)) ? badge('sent again', 'good') :
    hasRecord(letter) && rowButton('Send again', idOf(letter), () => sendAgain(letter, () => sent.add(idOf(letter))));
  const list = table('Dead letters', idOf, [
    ['Time', 'timestamp_ms', l => timeOf(l.timestamp_ms), 'minor'], ['Reason', l => header(l, 'reason'), null, 'wrap'],
    ['Key', 'key', l => h('code', preview(payloadOf(l, 'key'))), 'wrap minor'],
    ['Value', 'value', l => h('code', preview(payloadOf(l, 'value'))), 'wrap'],
    ['Deliveries', l => Number(header(l, 'deliveries')), null, 'number minor'], ['Actions', null, action, 'number'],
  ], 'No recent dead letters.');
  /** @param {Queue} q */
  async function load(q) {
    loadedAt = Infinity;
    known = await readLetters(signal, q).then(data => ({data, error: null}), error => ({data: null, error}));
    loadedAt = performance.now();
    redraw();
  }
  return q => {
    const topic = q.settings.dead_letter_topic, version = `${topic} ${q.given_up}`;
    if (!topic) return null;
    if (version !== loadedFor && performance.now() > loadedAt + reloadMs) {
      loadedFor = version;
      load(q);
    }
    const all = h('a', {href: address('topic', topic, 'records')}, 'Search all');
    return card('Newest dead letters', h('div.actions', all, button('Reload', () => load(q))), loaded(known, list),
      h('footer', `At most ${count(maxLetters)}, from the last ${newestOffsets} records of each partition of ${topic}.`));
  };
}
