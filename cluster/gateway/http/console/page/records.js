// The records of a topic: the newest, a search that reports its progress, a live tail; and writing one.
import {ApiError, isPermanent, objects, path, persist, query, send} from './api.js';
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {count, many, moment, pairs} from './format.js';
import {address, loading, button, card, changed, check, field, form, input, problem, select, submit} from './parts.js';
import {formats, preview, payloadOf, whole} from './payload.js';

const maxKept = 100;
const maxFetched = 2000; // to find the newest among those of many partitions

const starts = [['newest', 'Newest'], ['earliest', 'Oldest'], ['offset', 'Offset'], ['time', 'Time']];
const idOf = r => `${r.partition}:${r.offset}`;
const older = (a, b) => a.rank - b.rank || a.partition - b.partition || a.offset - b.offset;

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

// A reading is one search or tail. asked has the parameters of the route.
function read(signal, topic, asked) {
  const stop = new AbortController(), both = AbortSignal.any([signal, stop.signal]), newestFirst = !asked.limit;
  const r = {asked, found: new Map(), seen: 0, progress: null, error: null, running: true, stop: () => (stop.abort(), r.running = false)};
  r.shown = () => {
    const sorted = [...r.found.values()].sort(older), kept = newestFirst ? sorted.slice(-maxKept).reverse() : sorted;
    r.found = new Map(kept.map(record => [idOf(record), record]));
    return kept;
  };
  // Producers set the timestamps. So a tail is ordered by arrival, and otherwise each partition keeps its own order.
  const latest = new Map();
  const rankOf = ({partition, timestamp_ms: ms}) =>
    asked.follow ? r.seen : latest.set(partition, Math.max(ms, latest.get(partition) ?? ms)).get(partition);
  const take = record => {
    r.found.set(idOf(record), {...record, rank: rankOf(record)});
    r.seen++;
  };
  const run = async until => {
    for await (const line of objects(path`topics/${topic}/records` + query({...asked, progress: true}), until)) {
      r.error = null;
      if (line.progress) r.progress = line.progress;
      else if (!r.found.has(idOf(line))) take(line);
      if (r.found.size > 2 * maxKept) r.shown();
      redraw();
    }
  };
  const failed = error => {
    r.error = both.aborted ? null : error;
    redraw();
    return !isPermanent(error);
  };
  (asked.follow ? persist(both, run, failed) : run(both).catch(failed)).then(() => {
    r.running = false;
    redraw();
  });
  return r;
}

function statusText(r, shown) {
  const p = r.progress, searching = r.asked.key || r.asked.contains || r.asked.filter;
  if (r.asked.follow) {
    const tally = `${many(r.seen, 'record')}${r.seen > shown ? `, the newest ${shown} are shown` : ''}`;
    return r.running ? `Live: ${tally}` : `Stopped after ${tally}`;
  }
  if (!p) return r.running ? 'Reading …' : 'Nothing was read.';
  const end = r.running ? 'still reading …' : p.done && shown < (r.asked.limit ?? Infinity) ? 'that is all' : 'there may be more';
  if (!r.asked.limit) {
    if (r.running || !p.done) return r.running ? 'Reading …' : 'The read did not finish.';
    if (!shown) return p.total ? `The last ${many(p.total, 'offset')} hold no committed record.` : 'There are no records yet.';
    return r.asked.from === `-${maxKept}` ? `The newest ${many(shown, 'record')}` : `${count(shown)} of the newest of each partition`;
  }
  return `Read ${count(p.read)} of ${count(p.total)}${searching ? `, ${count(shown)} found` : ''}; ${end}`;
}

function recordRow(topic, r, format, opened) {
  const ontoggle = event => {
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

export function recordsView(signal, topic, described) {
  const opened = new Set();
  let reading = null, format = 'auto', start = 'newest';
  const begin = asked => {
    reading?.stop();
    opened.clear();
    reading = read(signal, topic, asked);
    redraw();
  };
  const last = (n, partition) =>
    `-${Math.max(1, Math.min(n, Math.floor(maxFetched / (partition ? 1 : described.data.partitions.length))))}`;
  const conditions = ({partition, key, contains, filter}) => ({partition, key, contains, filter});
  const find = (v, inputs) => {
    // A search scans forward through the whole topic.
    if (start === 'newest' && (v.key || v.contains || v.filter)) start = inputs.elements.start.value = 'earliest';
    if (start === 'newest') return begin({...conditions(v), from: last(maxKept, v.partition)});
    begin({...conditions(v), limit: maxKept, from: start === 'time' ? new Date(v.time).toISOString() : v.offset ?? start});
  };
  const tail = ({target}) => {
    const v = Object.fromEntries(new FormData(target.form));
    begin({...conditions(v), from: last(10, v.partition), follow: true});
  };
  const controls = () => form('controls', find,
    field('Start at', select('start', starts, {onchange: changed(v => start = v)})),
    start === 'offset' && field('Offset', input('offset', {type: 'number', min: 0, required: true})),
    start === 'time' && field('Time', input('time', {type: 'datetime-local', step: 1, required: true}), {class: 'wide'}),
    field('Partition', input('partition', {type: 'number', min: 0, max: described.data.partitions.length - 1, placeholder: 'all'})),
    field('Key', input('key')), field('Contains', input('contains')),
    field('Filter', input('filter', {placeholder: 'value.amount > 100'}), {class: 'wide'}),
    h('div.actions', submit('Search'), reading.running && reading.asked.follow ? button('Stop the tail', () => (reading.stop(), redraw())) :
      button('Live tail', tail)));
  const view = () => {
    if (!described.data) return card('Records', null, problem(described.error) ?? loading());
    reading ??= read(signal, topic, {from: last(maxKept)});
    const r = reading, shown = r.shown(), p = r.progress;
    const more = !r.running && r.asked.limit && p && (!p.done || shown.length >= r.asked.limit);
    return card('Records', field('Show as', select('format', formats, {onchange: changed(v => format = v)}), {class: 'inline'}),
      controls(), (r.error instanceof ApiError || !r.asked.follow) && problem(r.error),
      h('div.progress',
        h('span.summary', {role: !r.running && 'status', class: r.running && r.asked.follow && 'tailing'}, statusText(r, shown.length)),
        r.running && !r.asked.follow && [h('progress', {max: p?.total || 1, value: p?.read, 'aria-label': 'Read so far'}),
          button('Stop', () => (r.stop(), redraw()), {class: 'small'})],
        more && button('Read more', () => begin({...r.asked, from: p.cursor}), {class: 'small'})),
      p?.failed > 0 && h('p.progress', `The filter failed for ${many(p.failed, 'record')}: ${p.failure}`),
      shown.length > 0 && h('div.records',
        h('div.record.head', {'aria-hidden': 'true'}, ['Partition · offset', 'Time', 'Key', 'Value'].map(title => h('span', title))),
        shown.map(record => recordRow(topic, record, format, opened))));
  };
  view.refresh = () => reading && !reading.asked.follow && !reading.asked.limit && begin(reading.asked);
  return view;
}
