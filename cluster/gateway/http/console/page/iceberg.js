// The Iceberg tables of the built-in catalog: how fresh and large they are, and how to read them.
import {path, query, watch} from './api.js';
import {ago, caution, errorLine, properties} from './details.js';
import {h} from './dom.js';
import {bytes, count} from './format.js';
import {address, card, heading, link, links, loaded, metrics, number, table} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Page} from './pages.js' */
/**
 * @typedef {{namespace: string, name: string, topics: string[], mode: string, rows: number, data_files: number, delete_files: number,
 *   bytes: number, last_commit_ms: number, newest_record_ms: number, location: string, problem?: string}} Table
 * @typedef {{name: string, type: string, required: boolean, key: boolean}} Column
 * @typedef {Table & {columns: Column[], partitioning: string[], readers: {name: string, lines: string}[]}} Description
 */

const describeEveryMs = 10000; // each description costs a request to the object store

/** @param {Table} t */
const filesOf = t => t.data_files + t.delete_files;

/** @type {Page} */
export function tablesPage(signal) {
  /** @type {Watched<{tables: Table[]}>} */
  const known = watch('iceberg/tables', signal);
  const list = table('Iceberg tables', (/** @type {Table} */ t) => `${t.namespace}/${t.name}`, [
    ['Table', t => `${t.namespace}.${t.name}`,
      t => [h('a.name', {href: address('iceberg', t.namespace, t.name)}, `${t.namespace}.${t.name}`), errorLine(t.problem)], 'wrap'],
    ['Mode', 'mode', null, 'minor'], number('Rows', 'rows'), ['Files', filesOf, t => count(filesOf(t)), 'number minor'],
    number('Size', 'bytes', bytes), number('Last commit', 'last_commit_ms', ago), number('Newest record', 'newest_record_ms', ago, true),
  ], 'No tables to show. A connector of the class iceberg-sink writes topics and views as tables.');
  return () => [heading('Iceberg tables'), loaded(known, all => card('Built-in catalog', null, list(all.tables)))];
}

/** @type {Page} */
export function tablePage(signal, namespace, name = '') {
  const base = location.origin + location.pathname.replace(/[^/]*$/, ''); // a proxy may put the listener below a path
  /** @type {Watched<Description>} */
  const known = watch(path`iceberg/tables/${namespace}/${name}` + query({base}), signal, describeEveryMs);
  const columns = table('Columns', (/** @type {Column} */ c) => c.name, [
    ['Column', 'name', null, 'wrap'], ['Type', 'type', c => h('code', c.type), 'wrap'],
    ['Nullable', c => c.required ? 'no' : 'yes', null, 'minor'], ['Key', c => c.key ? 'yes' : 'no', null, 'minor'],
  ]);
  return () => [
    heading(`${namespace}.${name}`, {within: ['Iceberg tables', '#/iceberg']}),
    loaded(known, t => [
      t.problem && caution(t.problem),
      metrics(['Last commit', ago(t.last_commit_ms)], ['Newest record', ago(t.newest_record_ms)], ['Rows', count(t.rows)],
        ['Files', count(filesOf(t))], ['Size', bytes(t.bytes)]),
      card('Details', null, properties(
        ['Connector', link('connectors', t.namespace)], ['Topics', links('topic', t.topics)], ['Mode', t.mode || '–'],
        ['Partitioning', t.partitioning.join(', ') || '–'], ['Delete files', count(t.delete_files)], ['Location', h('code', t.location)])),
      t.columns.length > 0 && card('Columns', null, columns(t.columns)),
      t.readers.map(r => card(`Read it in ${r.name}`, null, h('pre.source', {tabindex: 0, role: 'group', 'aria-label': r.name}, r.lines))),
    ]),
  ];
}
