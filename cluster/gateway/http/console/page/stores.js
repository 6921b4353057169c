// The state stores of an application, and queries of their rows.
import {get, path, query} from './api.js';
import {h, redraw} from './dom.js';
import {many, moment, span} from './format.js';
import {loading, button, card, changed, field, form, input, link, problem, select, submit, table} from './parts.js';
import {preview} from './payload.js';

const rowsAtOnce = 50;
const ways = [['all', 'All rows'], ['key', 'One key'], ['prefix', 'Keys with a prefix'], ['range', 'A range of keys']];

export function storesView(signal, name, app) {
  let way = 'all', result = null;
  const stores = table('State stores', s => s.name, [
    ['Store', 'name'], ['Kind', s => `${s.kind}${s.window_ms ? `, ${span(s.window_ms)}` : ''}${s.in_memory ? ', in memory' : ''}`],
    ['Key', 'key_format', null, 'minor'], ['Value', 'value_format', null, 'minor'],
    ['Changelog', 'changelog', s => s.changelog ? link('topic', s.changelog) : '–', 'minor'],
  ], 'This application keeps no state.');
  const text = part => row => h('code', {title: row[part]}, preview({text: row[part]}));
  const [key, value] = [['Key', 'key', text('key'), 'wrap'], ['Value', 'value', text('value'), 'wrap']];
  const window = ['Window', 'window_start_ms', row => `${moment(row.window_start_ms)} – ${moment(row.window_end_ms)}`, 'wrap'];
  const [rows, windows] = [[key, value], [key, window, value]].map(columns => table('Rows', row => row.line, columns, 'No such row.'));
  const run = async (store, asked) => {
    const mine = result = {store, asked};
    redraw();
    try {
      mine.data = await get(path`apps/${name}/stores/${store}/rows` + query({...asked, limit: rowsAtOnce}), signal);
    } catch (e) {
      mine.error = e;
    }
    redraw();
  };
  const found = ({store, asked, data, error}) => !data ? problem(error) ?? loading() : [
    (data.rows[0]?.window_start_ms == null ? rows : windows)(data.rows.map((row, line) => ({...row, line}))),
    h('footer', h('span', {role: 'status'}, `${many(data.rows.length, 'row')}${data.cursor ? ', and there may be more' : ''}`),
      Boolean(data.cursor) && button('Next rows', () => run(store, {...asked, cursor: data.cursor}))),
  ];
  return () => !app.data ? !app.error && loading() : [
    card('State stores', null, stores(app.data.stores)),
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
