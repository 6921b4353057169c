// A connector's dead letters, newest first, with their reasons and whether they were sent again.
import {objects, path, query, watch} from './api.js';
import {askToResend, outcomeView} from './connector-resend.js';
import {h, redraw} from './dom.js';
import {count, moment} from './format.js';
import {badge, button, card, changed, empty, field, link, loaded, problem, select} from './parts.js';
import {payloadOf, preview, whole} from './payload.js';

/** @import {Watched} from './api.js' */
/** @import {Resend, Resent} from './connector-resend.js' */
/** @typedef {{partition: number, start: number, end: number, attempted: number[][], sent: number[][]}} Partition */
/** @typedef {{from: number, until: number, data: any[] | null, error: unknown, opened: Set<number>}} LetterPage */

const pageSize = 25;

/** @type {(record: any, name: string) => string | undefined} */
const headerOf = (record, name) => record.headers.find((/** @type {{key: string}} */ one) => one.key === `__connect.errors.${name}`)?.value;

/** @type {(ranges: number[][], offset: number) => boolean} */
const includes = (ranges, offset) => ranges.some(([from, to]) => from <= offset && offset < to);

const stages = new Map(Object.entries({
  TASK_POLL: 'reading', TRANSFORMATION: 'a transform', KEY_CONVERTER: 'the key converter', VALUE_CONVERTER: 'the value converter',
  KAFKA_PRODUCE: 'writing to the topic', TASK_PUT: 'the external system',
}));

/** @type {(topic: string, p: Partition, until: number, signal: AbortSignal) => LetterPage} */
function readPage(topic, {partition, start}, until, signal) {
  const from = Math.max(start, until - pageSize);
  /** @type {LetterPage} */
  const page = {from, until, data: null, error: null, opened: new Set()};
  (async () => {
    const records = [], address = path`topics/${topic}/records` + query({partition, from, until, decode: true});
    for await (const record of objects(address, signal)) records.unshift(record);
    page.data = records;
  })().catch(error => page.error = error).then(redraw);
  return page;
}

/** @param {any} record */
function originOf(record) {
  const [topic, partition, offset, stage = ''] = ['topic', 'partition', 'offset', 'stage'].map(name => headerOf(record, name));
  const place = offset ? `from ${topic}, partition ${partition}, offset ${offset}` : `for ${topic}`;
  return `${moment(record.timestamp_ms)} · ${place} · failed in ${stages.get(stage) ?? stage}`;
}

/** @type {(record: any, p: Partition, opened: Set<number>, resend: (request: Resend) => unknown) => unknown} */
function letterView(record, p, opened, resend) {
  const {offset} = record, repeat = includes(p.attempted, offset), key = payloadOf(record, 'key'), value = payloadOf(record, 'value');
  const ontoggle = () => {
    opened.add(offset);
    redraw();
  };
  const action = repeat ? 'Send once more' : 'Send again';
  return h('li', {key: offset},
    h('div.actions', h('strong', `Offset ${count(offset)}`),
      includes(p.sent, offset) ? badge('sent again', 'good') : repeat && badge('possibly sent', 'warn'), h('span.faint', originOf(record)),
      button(action, () => resend({partition: p.partition, offsets: [offset], repeat}),
        {'class': 'small', 'aria-label': `${action}: offset ${offset}`})),
    h('p.error', headerOf(record, 'exception.message')),
    h('details', {ontoggle}, h('summary', h('code', record.key != null && [preview(key), h('span.faint', ' → ')], preview(value))),
      opened.has(offset) && [whole('Key', key), whole('Value', value)]));
}

/**
 * @param {AbortSignal} signal
 * @param {string} name
 * @param {Watched} status
 * @returns {import('./dom.js').View}
 */
export function deadLettersView(signal, name, status) {
  /** @type {Watched<{topic: string, partitions: Partition[]}>} */
  const summary = watch(path`/connectors/${name}/dead-letters`, signal);
  /** @type {{partition?: number, page?: LetterPage, outcome?: Resent, error?: unknown}} */
  let state = {};
  /** @param {Resend} request */
  const resend = request => {
    state.outcome = state.error = undefined;
    askToResend(status.data, request, signal, outcome => {
      state.outcome = outcome;
      return summary.refresh();
    }).catch(error => state.error = error).then(redraw);
  };
  /** @type {(topic: string, p: Partition) => unknown} */
  function listView(topic, p) {
    const page = state.page ??= readPage(topic, p, p.end, signal);
    /** @type {(label: string, possible: boolean, until: number) => unknown} */
    const turn = (label, possible, until) => button(label, () => {
      if (possible) state.page = readPage(topic, p, until, signal);
      redraw();
    }, {'aria-disabled': String(!possible)});
    return [
      page.until < p.end && h('p.resent', `${count(p.end - page.until)} newer `, turn('Show the newest', true, p.end)),
      loaded(page, records => {
        const own = records.filter(r => headerOf(r, 'connector.name') === name);
        if (!own.length) return empty('These offsets have no dead letter of this connector.');
        return h('ol.dead-letters', own.map(r => letterView(r, p, page.opened, resend)));
      }),
      h('footer', h('p', `Offsets ${count(page.from)}–${count(page.until - 1)} of `, link('topic', topic)), h('div.actions',
        turn('Newer', page.until < p.end, Math.min(page.until + pageSize, p.end)), turn('Older', page.from > p.start, page.from))),
    ];
  }
  return () => loaded(summary, ({topic, partitions}) => {
    const filled = partitions.filter(p => p.end > p.start), p = filled.find(one => one.partition === state.partition) ?? filled[0];
    if (state.partition !== p?.partition) state = {partition: p?.partition};
    if (!p) return card('Dead letters', null, empty('No dead letters. Records that fail would go to ', h('code', topic), '.'));
    const choice = select('partition', filled.map(one => one.partition),
      {value: p.partition, onchange: changed(v => state = {partition: +v})});
    return card('Dead letters',
      h('div.actions', partitions.length > 1 && field('Partition', choice, {class: 'inline'}),
        button(partitions.length > 1 ? 'Send all unsent of this partition' : 'Send all unsent', () => resend({partition: p.partition}))),
      problem(state.error), state.outcome && outcomeView(state.outcome), listView(topic, p));
  });
}
