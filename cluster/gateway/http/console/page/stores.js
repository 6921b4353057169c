// The state stores of an application, and queries of their rows.
import {get, path, query} from './api.js';
import {h, redraw} from './dom.js';
import {many, moment, span} from './format.js';
import {loading, button, card, changed, empty, field, form, input, link, problem, select, submit, table} from './parts.js';
import {preview} from './payload.js';

/** @import {AppTab, Store} from './app-types.js' */
/** @import {Column} from './parts.js' */

/**
 * @typedef {{key: string, value: string, window_start_ms?: number, window_end_ms?: number}} Row
 * @typedef {{store: string, asked: Record<string, string | undefined>, data?: {rows: Row[], cursor?: string}, error?: unknown}} Result
 */

const rowsAtOnce = 50;
/** @type {[string, string][]} */
const ways = [['all', 'All rows'], ['key', 'One key'], ['prefix', 'Keys with a prefix'], ['range', 'A range of keys']];

/** @type {Column<Store>[]} */
const storeColumns = [
  ['Store', 'name'], ['Kind', s => `${s.kind}${s.window_ms ? `, ${span(s.window_ms)}` : ''}${s.in_memory ? ', in memory' : ''}`],
  ['Key', 'key_format', null, 'minor'], ['Value', 'value_format', null, 'minor'],
  ['Changelog', 'changelog', s => s.changelog ? link('topic', s.changelog) : '–', 'minor'],
];

/** @param {string} text */
const cell = text => h('code', {title: text}, preview({text}));

/** @type {Column<Row & {line: number}>[]} */
const windowColumns = [
  ['Key', 'key', row => cell(row.key), 'wrap'],
  ['Window', 'window_start_ms', row => `${moment(row.window_start_ms)} – ${moment(row.window_end_ms)}`, 'wrap'],
  ['Value', 'value', row => cell(row.value), 'wrap'],
];
const rowColumns = windowColumns.filter(([title]) => title !== 'Window');

/** @type {AppTab} */
export function storesView(signal, name, app) {
  let way = 'all';
  /** @type {Result | null} */
  let result = null;
  const stores = table('State stores', s => s.name, storeColumns, 'This application keeps no state.');
  const [rows, windows] = [rowColumns, windowColumns].map(columns => table('Rows', row => row.line, columns, 'No such row.'));
  /** @type {(store: string, asked: Result['asked']) => Promise<void>} */
  const run = async (store, asked) => {
    /** @type {Result} */
    const mine = {store, asked};
    result = mine;
    redraw();
    try {
      mine.data = await get(path`apps/${name}/stores/${store}/rows` + query({...asked, limit: rowsAtOnce}), signal);
    } catch (e) {
      mine.error = e;
    }
    redraw();
  };
  /** @param {Result} shown */
  const found = ({store, asked, data, error}) => !data ? problem(error) ?? loading() : [
    (data.rows[0]?.window_start_ms == null ? rows : windows)(data.rows.map((row, line) => ({...row, line}))),
    h('footer', h('span', {role: 'status'}, `${many(data.rows.length, 'row')}${data.cursor ? ', and there may be more' : ''}`),
      Boolean(data.cursor) && button('Next rows', () => run(store, {...asked, cursor: data.cursor}))),
  ];
  return () => !app.data ? !app.error && loading() : [
    card('State stores', null,
      app.data.job?.instances === 0 ? empty('The stores of a job are shown while an instance runs.') : stores(app.data.stores)),
    app.data.stores.length > 0 && card('Query', null,
      form('controls', ({store, key, prefix, from, to}) => run(store, {key, prefix, from, to}),
        field('Store', select('store', app.data.stores.map(s => s.name)), {class: 'wide'}),
        field('Rows', select('way', ways, {onchange: changed(v => way = v)}), {class: 'wide'}),
        way === 'key' && field('Key', input('key', {required: true}), {class: 'wide'}),
        way === 'prefix' && field('Prefix', input('prefix', {required: true}), {class: 'wide'}),
        way === 'range' && [field('From', input('from')), field('To', input('to'))],
        h('div.actions', submit('Query'))),
      result && found(result)),
  ];
}
