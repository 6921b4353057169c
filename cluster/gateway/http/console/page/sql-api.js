// Requests to the SQL routes, which docs/sql/http.md describes.
import {ApiError, linesOf, request, send, watch} from './api.js';

/**
 * @typedef {Record<string, string>} Properties
 * @typedef {Record<string, any>} Entity the result of a statement that is not a query
 * @typedef {{from: number, text: string, query: boolean, destructive: boolean, secret: boolean}} Statement
 * @typedef {{from: number, message: string}} Mark an error, at an index of the text
 * @typedef {{event?: string, key?: string, data?: string}} QueryEvent
 */

/** @param {string} name */
export const quoted = name => `"${name.replaceAll('"', '""')}"`;

/** @type {(sql: string, properties?: Properties) => Promise<Entity>} */
export const execute = async (sql, properties) => (await send('POST', '/ksql', {sql, properties}))[0];

/**
 * Keeps the result of a statement fresh.
 * @type {(sql: string, signal: AbortSignal, everyMs?: number) => import('./api.js').Watched<Entity>}
 */
export const watchStatement = (sql, signal, everyMs) => watch(() => execute(sql), signal, everyMs);

/**
 * The node counts bytes of UTF-8, and a string counts units of UTF-16. The result converts ascending offsets to indexes.
 * @param {string} text
 */
function indexer(text) {
  const bytes = new TextEncoder().encode(text), decoder = new TextDecoder('utf-8', {ignoreBOM: true});
  let last = 0, index = 0;
  return (/** @type {number} */ offset) => {
    index += decoder.decode(bytes.subarray(last, offset)).length;
    last = offset;
    return index;
  };
}

/**
 * @param {string} text as it was sent
 * @param {number} base where it begins in the editor
 * @param {{offset: number, message: string}[]} positions
 * @returns {Mark[]}
 */
export const marksOf = (text, base, positions) => positions.map(p => ({from: base + indexer(text)(p.offset), message: p.message}));

/**
 * Has the node split a script, so that quotes and comments mean here what they mean there.
 * @param {string} sql
 * @param {number} base where it begins in the editor
 * @param {string} dialect
 * @returns {Promise<{statements: Statement[], marks: Mark[]}>}
 */
export async function parse(sql, base, dialect) {
  const parsed = await send('POST', 'sql/parse', {sql, dialect}), indexOf = indexer(sql);
  const statements = parsed.statements.map((/** @type {{start: number, end: number}} */ s) => {
    const from = indexOf(s.start);
    return {...s, from: base + from, text: sql.slice(from, indexOf(s.end))};
  });
  return {statements, marks: marksOf(sql, base, parsed.errors)};
}

/**
 * Yields the events of a query. It throws unless the node says that the query has ended.
 * @param {string} sql
 * @param {Properties} properties
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<QueryEvent>}
 */
export async function* queryEvents(sql, properties, signal) {
  const body = JSON.stringify({sql, properties}), headers = {'Accept': 'text/event-stream', 'Content-Type': 'application/json'};
  /** @type {Record<string, string>} */
  let fields = {};
  for await (const line of linesOf(await request('/query?keys&warnings', {method: 'POST', body, headers, signal}))) {
    const colon = line.indexOf(':');
    if (colon > 0) fields[line.slice(0, colon)] = line.slice(colon + 2);
    if (line || !fields.data) continue;
    if (fields.event === 'error') throw new ApiError(500, JSON.parse(fields.data));
    yield fields;
    if (fields.event === 'end') return;
    fields = {};
  }
  throw new Error('the connection closed before the query ended');
}
