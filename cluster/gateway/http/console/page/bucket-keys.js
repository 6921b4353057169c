// The keys of a key-value bucket, and one key with its history.
import {path, query, request, send, watch} from './api.js';
import {timeOf} from './details.js';
import {ask, confirmAction} from './dialog.js';
import {h} from './dom.js';
import {bytes} from './format.js';
import {Listing, plainTable} from './listing.js';
import {address, badge, button, card, empty, field, heading, input, loaded} from './parts.js';
import {payloadOf, preview, whole} from './payload.js';
import {textOrPattern} from './stream-parts.js';

/** @import {Watched} from './api.js' */
/** @import {Field} from './listing.js' */
/** @import {Page} from './pages.js' */
/** @import {Message} from './stream-messages.js' */
/** @typedef {{key: string, revision: number, timestamp_ms: number, deleted: boolean, bytes: number, preview: string | null}} Revision */

/**
 * With a revision, a change fails if somebody else has changed the key since.
 * @type {(bucket: string, key: string, revision?: number) => string}
 */
const entryRoute = (bucket, key, revision) => path`buckets/kv/${bucket}/entry` + query({key, revision});

/** @param {Revision} r */
function valueOf(r) {
  if (r.deleted) return badge('deleted');
  if (r.preview === null) return h('span.null', 'binary');
  return h('code', preview({text: r.preview}), r.bytes > new Blob([r.preview]).size && '…');
}

/** @type {Field<Revision>[]} */
const valueFields = [
  ['Value', valueOf, 'wrap'], ['Size', r => bytes(r.bytes), 'number minor'], ['Changed', r => timeOf(r.timestamp_ms), 'number minor'],
];

const valueField = (value = '') => field('Value', h('textarea', {name: 'value', rows: 8, spellcheck: 'false'}, value));

/** @type {(bucket: string, refresh: () => unknown) => void} */
const createKey = (bucket, refresh) => ask({
  title: 'New key', action: 'Create', body: [field('Key', input('key', {required: true})), valueField()],
  run: ({key, value}) => request(entryRoute(bucket, key.trim(), 0), {method: 'PUT', body: value}).then(refresh),
});

/** @type {Page} */
export function keysView(signal, bucket) {
  /** @type {Listing<Revision>} */
  const list = new Listing(signal, {
    title: 'Keys', route: path`buckets/kv/${bucket}/keys`, find: 'Find text, or a.*.>', key: r => r.key, filter: textOrPattern,
    none: 'The bucket is empty.', everyMs: 5000,
    fields: [
      ['Key', r => h('a.name', {href: address('buckets', bucket, 'kv') + query({key: r.key})}, r.key)], ...valueFields,
      ['Revision', r => r.revision, 'number minor'],
    ],
  });
  return () => list.view(button('New key', () => createKey(bucket, list.refresh), {class: 'primary'}));
}

/** @type {(route: string, m: Message, refresh: () => unknown) => void} */
function editValue(route, m, refresh) {
  const editable = m.value_encoding === 'text' && !m.value?.includes('\r'); // a text area changes line ends
  ask({
    title: 'Set value', action: 'Save',
    body: editable ? valueField(m.value ?? '') : [h('p', 'The value is not plain text. What you enter replaces it.'), valueField()],
    run: ({value}) => request(route, {method: 'PUT', body: value}).then(refresh),
  });
}

/** @type {Page} */
export function keyPage(signal, bucket, key) {
  /** @type {Watched<{message: Message, history: Revision[]}>} */
  const known = watch(entryRoute(bucket, key), signal, 5000);
  /** @type {(subject: string) => Field<Revision>} */
  const revisionField = pattern => ['Revision', r =>
    h('a.name', {href: address('streams', `KV_${bucket}`, 'messages') + query({pattern, from: r.revision})}, r.revision)];
  return () => {
    const newest = known.data?.message, deleted = known.data?.history.at(-1)?.deleted, route = entryRoute(bucket, key, newest?.sequence);
    const remove = () => confirmAction('Delete key', `Clients no longer find ${key}.`, () => send('DELETE', route).then(known.refresh));
    return [
      heading(key, {within: [bucket, address('buckets', bucket, 'kv')], actions: newest && [
        button('Set value', () => editValue(route, newest, known.refresh)), !deleted && button('Delete key', remove, {class: 'danger'}),
      ]}),
      loaded(known, ({message, history}) => [
        card(`Revision ${message.sequence}`, null,
          deleted ? empty('The key is deleted.') : h('div.padded', whole('Value', payloadOf(message, 'value')))),
        card('History', null,
          plainTable('History', [revisionField(message.subject), ...valueFields], history.toReversed(), r => r.revision)),
      ]),
    ];
  };
}
