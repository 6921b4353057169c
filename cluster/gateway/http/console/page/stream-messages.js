// The messages of a NATS stream, by subject and sequence.
import {path, query, watch} from './api.js';
import {h, redraw} from './dom.js';
import {count, moment} from './format.js';
import {button, card, empty, field, form, input, loaded, submit} from './parts.js';
import {payloadOf, preview, whole} from './payload.js';
import {params, setParams} from './url.js';

/** @import {Watched} from './api.js' */
/** @import {Child} from './dom.js' */
/** @import {Page} from './pages.js' */
/**
 * @typedef {{subject: string, sequence: number, timestamp_ms: number, value: string | null, value_encoding: string,
 *   headers: {key: string, value: string | null, encoding: string}[]}} Message
 */

/** @type {(m: Message, opened: Set<number>) => Child} */
function messageRow(m, opened) {
  /** @param {{target: HTMLDetailsElement}} event */
  function ontoggle(event) {
    opened[event.target.open ? 'add' : 'delete'](m.sequence);
    redraw();
  }
  return h('details.record', {key: m.sequence, ontoggle},
    h('summary', h('span.place', `#${m.sequence}`), h('span.time', moment(m.timestamp_ms)), h('code.key', m.subject),
      h('code', preview(payloadOf(m, 'value')))),
    opened.has(m.sequence) && h('div.opened', whole('Subject', {text: m.subject}), whole('Payload', payloadOf(m, 'value')),
      m.headers.map(header => whole(`Header ${header.key}`, {text: header.value, encoding: header.encoding}))));
}

/** @type {Page} */
export function messagesView(signal, stream) {
  const opened = new Set();
  let request = new AbortController();
  /** @returns {Watched<{messages: Message[], more: number}>} */
  function load() {
    request.abort();
    request = new AbortController();
    const search = query({pattern: params().get('pattern'), from: params().get('from'), limit: 50});
    return watch(path`streams/${stream}/messages` + search, AbortSignal.any([signal, request.signal]), 10000);
  }
  let known = load();
  /** @param {Record<string, string | number>} values */
  function show(values) {
    setParams(values, {push: true});
    known = Object.assign(load(), {data: known.data});
  }
  return () => card('Messages', null,
    form('controls', show,
      field('Subject or pattern', input('pattern', {value: params().get('pattern'), placeholder: 'all'}), {class: 'wide'}),
      field('From sequence', input('from', {type: 'number', min: 1, value: params().get('from'), placeholder: 'the first'})),
      submit('Show')),
    loaded(known, ({messages, more}) => [
      messages.length ? messages.map(m => messageRow(m, opened)) : empty('No messages.'),
      more > 0 && h('footer', h('span', `${count(more)} more`),
        button('Next', () => show({from: messages[messages.length - 1].sequence + 1}))),
    ]));
}
