// The key-value and object buckets of NATS clients.
import {path, query} from './api.js';
import {keyPage, keysView} from './bucket-keys.js';
import {ago, errorLine, timeOf} from './details.js';
import {h} from './dom.js';
import {bytes, count} from './format.js';
import {Listing} from './listing.js';
import {address, badge, heading, loaded, metrics} from './parts.js';
import {deleteButton, streamSettings, watchStream} from './stream-parts.js';
import {params} from './url.js';

/** @import {Child} from './dom.js' */
/** @import {Page} from './pages.js' */
/** @import {Stream} from './stream-parts.js' */
/**
 * @typedef {{name: string, description: string, bytes: number, timestamp_ms: number, deleted: boolean,
 *   link?: {bucket: string, name: string}, error?: string}} StoredObject
 */

/** @param {string} kind */
const kindName = kind => kind === 'kv' ? 'key-value' : 'objects';

/** @type {Page} */
export function bucketsPage(signal) {
  /** @type {Listing<Stream & {bucket: string}>} */
  const list = new Listing(signal, {
    title: 'All buckets', route: 'buckets', find: 'Find a bucket', key: b => b.name,
    none: ['No buckets to show. NATS clients create them, for example with ', h('code', 'nats kv add'), '.'],
    fields: [
      ['Bucket', b => [h('a.name', {href: address('buckets', b.bucket, b.kind)}, b.bucket), errorLine(b.error)]],
      ['Kind', b => kindName(b.kind)], ['Size', b => bytes(b.bytes), 'number'], ['Last change', b => ago(b.last_ms), 'number minor'],
    ],
  });
  return () => [heading('Buckets'), list.view()];
}

/** @type {(bucket: string, o: StoredObject) => Child} */
function contentLink(bucket, {name, deleted, error, link}) {
  if (deleted || error) return deleted && badge('deleted');
  if (link) return h('a', {href: address('buckets', link.bucket, 'object') + query({find: link.name})}, 'Follow link');
  const href = path`api/v1/buckets/object/${bucket}/content` + query({name});
  return h('a', {href, download: '', 'aria-label': `Download ${name}`}, 'Download');
}

/** @type {Page} */
function objectsView(signal, bucket) {
  /** @type {Listing<StoredObject>} */
  const list = new Listing(signal, {
    title: 'Objects', route: path`buckets/object/${bucket}/objects`, find: 'Find an object', key: o => o.name, everyMs: 5000,
    none: 'The bucket is empty.',
    fields: [
      ['Object', o => [o.name, errorLine(o.error)], 'wrap'], ['Description', o => o.description, 'wrap minor'],
      ['Changed', o => timeOf(o.timestamp_ms), 'number minor'], ['Size', o => o.deleted || o.link ? '–' : bytes(o.bytes), 'number'],
      ['', o => contentLink(bucket, o), 'number'],
    ],
  });
  return () => list.view();
}

/** @type {Page} */
export function bucketPage(signal, bucket, kind = 'kv') {
  const key = params().get('key');
  if (key) return keyPage(signal, bucket, key);
  const known = watchStream(signal, (kind === 'kv' ? 'KV_' : 'OBJ_') + bucket);
  const view = (kind === 'kv' ? keysView : objectsView)(signal, bucket);
  return () => [
    heading(bucket, {within: ['Buckets', '#/buckets'], beside: badge(kindName(kind)), actions: known.data && deleteButton(known.data)}),
    loaded(known, s => [
      metrics(['Size', bytes(s.bytes)], [kind === 'kv' ? 'Stored revisions' : 'Stored messages', count(s.messages)],
        ['Watchers', count(s.consumers)], ['Last change', ago(s.last_ms)]),
      view(), streamSettings(s),
    ]),
  ];
}
