// The records of a topic: the newest, a search that is kept in the URL, a live tail; and writing one.
import {ApiError, path, send} from './api.js';
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {many, moment, pairs} from './format.js';
import {address, loading, button, card, changed, check, field, form, input, problem, select, submit} from './parts.js';
import {formats, preview, payloadOf, whole} from './payload.js';
import {downloadRecords} from './record-download.js';
import {idOf, maxKept, Search} from './record-search.js';
import {params, setParams} from './url.js';

/** @import {Watched} from './api.js' */
/** @import {Request, TopicRecord} from './record-search.js' */

const maxFetched = 2000; // to find the newest among those of many partitions

const starts = [['newest', 'Newest'], ['earliest', 'Oldest'], ['offset', 'Offset'], ['time', 'Time']];

/**
 * @param {string} topic
 * @param {() => unknown} [written]
 */
export function writeRecord(topic, written) {
  ask({
    title: `Write to ${topic}`, action: 'Write',
    body: [
      h('div.row', field('Key', input('key', {placeholder: 'none'})),
        field('Partition', input('partition', {type: 'number', min: 0, placeholder: 'by its key'}))),
      field('Value', h('textarea', {name: 'value', rows: 5, spellcheck: 'false', autofocus: true})),
      field('Headers, one a line', h('textarea', {name: 'headers', rows: 2, placeholder: 'name=value', spellcheck: 'false'})),
      check('No value: a tombstone for the key', {name: 'tombstone'}), check('Follow it through the applications', {name: 'follow'}),
    ],
    async run(v) {
      const record = {
        key: v.key || null, value: v.tombstone ? null : v.value, partition: v.partition ? +v.partition : undefined,
        headers: pairs(v.headers).map(([key, value]) => ({key, value})),
      };
      if (v.follow) await send('POST', path`topics/${topic}/trace`);
      const {records: [at]} = await send('POST', path`topics/${topic}/records`, record, 'application/x-ndjson');
      if (v.follow) location.hash = address('topic', topic, 'follow', at.partition, at.offset);
      else written?.();
    },
  });
}

/**
 * @param {string} topic
 * @param {TopicRecord} r
 * @param {string} format
 * @param {Set<string>} opened
 */
function recordRow(topic, r, format, opened) {
  const ontoggle = (/** @type {{target: HTMLDetailsElement}} */ event) => {
    opened[event.target.open ? 'add' : 'delete'](idOf(r));
    redraw();
  };
  return h('details.record', {key: idOf(r), ontoggle},
    h('summary', h('span.place', `${r.partition} · ${r.offset}`), h('span.time', moment(r.timestamp_ms)),
      h('code.key', preview(payloadOf(r, 'key'), format)), h('code.value', preview(payloadOf(r, 'value'), format))),
    opened.has(idOf(r)) && h('div.opened',
      whole('Key', payloadOf(r, 'key'), format), whole('Value', payloadOf(r, 'value'), format),
      r.headers.length > 0 && h('div.payload', h('h3', 'Headers'),
        h('pre', {tabindex: 0}, r.headers.map(one => [preview({text: one.key}), ': ', preview({...one, text: one.value}), '\n']))),
      h('a.button', {href: address('topic', topic, 'follow', r.partition, r.offset)}, 'Follow this record')));
}

/**
 * Returns the request for the search in the URL.
 * @param {number} partitions of the topic
 * @returns {Request}
 */
function requestInURL(partitions) {
  const {from, tail, partition, key, contains, filter} = Object.fromEntries(params());
  const conditions = {partition, key, contains, filter};
  const last = (/** @type {number} */ n) => `-${Math.max(1, Math.min(n, Math.floor(maxFetched / (partition ? 1 : partitions))))}`;
  if (tail) return {...conditions, from: last(10), follow: true};
  if (from || key || contains || filter) return {...conditions, from: from || 'earliest', limit: maxKept};
  return {...conditions, from: last(maxKept)};
}

/**
 * Returns the fields of the form for the start of a request.
 * @param {Request} request
 * @returns {{start: string, offset?: string, time?: string}}
 */
function startOf({from, limit}) {
  if (!limit) return {start: 'newest'};
  if (/^-?\d+$/.test(from)) return {start: 'offset', offset: from};
  const at = new Date(from);
  if (Number.isNaN(at.getTime())) return {start: 'earliest'};
  return {start: 'time', time: new Date(at.getTime() - at.getTimezoneOffset() * 60000).toISOString().slice(0, 19)};
}

/**
 * @param {Request} first fills the fields
 * @param {() => void} begin starts the search that is in the URL
 * @returns {(search: Search, partitions: number) => unknown}
 */
function searchForm(first, begin) {
  const fields = startOf(first);
  /** @type {(values: Record<string, any>, from: string | null, tail: boolean) => void} */
  const run = ({partition, key, contains, filter}, from, tail) => {
    setParams({from, tail, partition, key, contains, filter}, {push: true});
    begin();
  };
  /** @type {(values: Record<string, string>, inputs: HTMLFormElement) => void} */
  const find = (values, inputs) => {
    // A search scans forward through the whole topic.
    if (fields.start === 'newest' && (values.key || values.contains || values.filter)) fields.start = inputs.start.value = 'earliest';
    const from = fields.start === 'time' ? new Date(values.time).toISOString() : values.offset ?? fields.start;
    run(values, from === 'newest' ? null : from, false);
  };
  const tail = button('Live tail', ({target}) => run(Object.fromEntries(new FormData(target.form ?? undefined)), null, true));
  return (search, partitions) => form('controls', find,
    field('Start at', select('start', starts, {value: fields.start, onchange: changed(start => fields.start = start)})),
    fields.start === 'offset' && field('Offset', input('offset', {type: 'number', min: 0, required: true, value: fields.offset})),
    fields.start === 'time' &&
      field('Time', input('time', {type: 'datetime-local', step: 1, required: true, value: fields.time}), {class: 'wide'}),
    field('Partition', input('partition', {type: 'number', min: 0, max: partitions - 1, placeholder: 'all', value: first.partition})),
    field('Key', input('key', {value: first.key})), field('Contains', input('contains', {value: first.contains})),
    field('Filter', input('filter', {placeholder: 'value.amount > 100', value: first.filter}), {class: 'wide'}),
    h('div.actions', submit('Search'), search.running && search.request.follow ? button('Stop the tail', () => search.stop()) : tail));
}

/**
 * @param {Search} search
 * @param {...unknown} actions
 */
function progressOf(search, ...actions) {
  const {request, running, progress, error} = search;
  return [
    (error instanceof ApiError || !request.follow) && problem(error),
    h('div.progress',
      h('span.summary', {role: !running && 'status', class: running && request.follow && 'tailing'}, search.status()),
      running && !request.follow && [
        h('progress', {max: progress?.total || 1, value: progress?.read, 'aria-label': 'Read so far'}),
        button('Stop', () => search.stop(), {class: 'small'}),
      ],
      actions),
    progress?.failed ? h('p.progress', `The filter failed for ${many(progress.failed, 'record')}: ${progress.failure}`) : null,
  ];
}

/**
 * @param {AbortSignal} signal
 * @param {string} topic
 * @param {Watched} described
 */
export function recordsView(signal, topic, described) {
  /** @type {Set<string>} */
  const opened = new Set();
  /** @type {Search | null} */
  let current = null;
  let format = 'auto';
  const partitions = () => described.data?.partitions.length ?? 1;
  const begin = (request = requestInURL(partitions())) => {
    current?.stop();
    opened.clear();
    current = new Search(signal, topic, request);
    return current;
  };
  const controls = searchForm(requestInURL(partitions()), begin);
  const view = () => {
    if (!described.data) return card('Records', null, problem(described.error) ?? loading());
    const search = current ?? begin(), shown = search.records(), next = search.next();
    return card('Records', field('Show as', select('format', formats, {onchange: changed(v => format = v)}), {class: 'inline'}),
      controls(search, partitions()),
      progressOf(search, next && button('Read more', () => begin({...search.request, from: next}), {class: 'small'}),
        shown.length > 0 && button('Download', () => downloadRecords(topic, requestInURL(partitions()), shown), {class: 'small'})),
      shown.length > 0 && h('div.records',
        h('div.record.head', {'aria-hidden': 'true'}, ['Partition · offset', 'Time', 'Key', 'Value'].map(title => h('span', title))),
        shown.map(record => recordRow(topic, record, format, opened))));
  };
  view.refresh = () => current && !current.request.follow && !current.request.limit && begin();
  return view;
}
