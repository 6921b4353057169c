// NATS streams, with their consumers, subjects and messages.
import {path, query, send} from './api.js';
import {ago, errorLine} from './details.js';
import {ask, confirm} from './dialog.js';
import {h} from './dom.js';
import {bytes, count, many} from './format.js';
import {Listing} from './listing.js';
import {address, badge, button, field, heading, input, link, loaded, metrics, tabs} from './parts.js';
import {messagesView} from './stream-messages.js';
import {deleteButton, streamSettings, textOrPattern, watchStream} from './stream-parts.js';

/** @import {Page} from './pages.js' */
/** @import {Stream} from './stream-parts.js' */
/**
 * @typedef {{name: string, filters: string[], durable: boolean, push: boolean, backlog: number, in_flight: number, redelivered: number,
 *   ack_floor: number}} Consumer
 */

/** @type {Page} */
export function streamsPage(signal) {
  /** @type {Listing<Stream>} */
  const list = new Listing(signal, {
    title: 'All streams', route: 'streams', find: 'Find a stream or a subject', key: s => s.name,
    none: ['No streams to show. NATS clients create them, for example with ', h('code', 'nats stream add'), '.'],
    fields: [
      ['Stream', s => [link('streams', s.name), errorLine(s.error)]], ['Subjects', s => h('code', s.subjects.join(' ')), 'wrap minor'],
      ['Messages', s => count(s.messages), 'number'], ['Size', s => bytes(s.bytes), 'number'],
      ['Consumers', s => count(s.consumers), 'number minor'], ['Last message', s => ago(s.last_ms), 'number minor'],
    ],
  });
  return () => [heading('NATS streams'), list.view()];
}

/** @type {Page} */
function consumersView(signal, stream) {
  /** @type {Listing<Consumer>} */
  const list = new Listing(signal, {
    title: 'Consumers', route: path`streams/${stream}/consumers`, find: 'Find a consumer', key: c => c.name, none: 'No consumers to show.',
    fields: [
      ['Consumer', c => h('a.name', {href: address('queues', c.name, stream)}, c.name)],
      ['Kind', c => `${c.durable ? 'durable' : 'ephemeral'} ${c.push ? 'push' : 'pull'}`, 'minor'],
      ['Subjects', c => c.filters.length ? h('code', c.filters.join(' ')) : 'all', 'wrap minor'],
      ['Backlog', c => count(c.backlog), 'number'], ['In flight', c => count(c.in_flight), 'number'],
      ['Redelivered', c => count(c.redelivered), 'number minor'], ['Ack floor', c => count(c.ack_floor), 'number minor'],
    ],
  });
  return () => list.view();
}

/** @type {Page} */
function subjectsView(signal, stream) {
  /** @type {Listing<{subject: string, messages: number}>} */
  const list = new Listing(signal, {
    title: 'Subjects', route: path`streams/${stream}/subjects`, find: 'Find text, or a.*.>', key: s => s.subject, filter: textOrPattern,
    none: 'The stream is empty.', everyMs: 5000,
    fields: [
      ['Subject', s => h('a.name', {href: address('streams', stream, 'messages') + query({pattern: s.subject})}, s.subject)],
      ['Messages', s => count(s.messages), 'number'],
    ],
  });
  return () => list.view();
}

/** @type {(stream: string, refresh: () => unknown) => void} */
const purge = (stream, refresh) => ask({
  title: 'Purge messages', action: 'Continue',
  body: h('div.row', field('Subject or pattern', input('pattern', {placeholder: 'all'})),
    field('Keep the newest', input('keep', {type: 'number', min: 0, value: 0}))),
  run(values) {
    const pattern = values.pattern.trim(), keep = Number(values.keep);
    const warning = `All messages of ${pattern || 'the stream'} are removed${keep ? `, except the newest ${many(keep, 'message')}` : ''}.`;
    confirm('Purge', stream, warning, () => send('POST', path`streams/${stream}/purge`, {pattern, keep}).then(refresh));
  },
});

/** @type {Page} */
export function streamPage(signal, name, tab = 'consumers') {
  const known = watchStream(signal, name);
  const view = (new Map([['subjects', subjectsView], ['messages', messagesView]]).get(tab) ?? consumersView)(signal, name);
  return () => {
    const s = known.data;
    return [
      heading(name, {
        within: ['NATS streams', '#/streams'], beside: s?.settings.sealed && badge('sealed', 'warn'),
        actions: s && [!s.settings.deny_purge && button('Purge', () => purge(name, known.refresh)), deleteButton(s)],
      }),
      loaded(known, d => metrics(['Messages', count(d.messages)], ['Size', bytes(d.bytes)], ['Subjects', count(d.subject_count)],
        ['First sequence', count(d.first_sequence)], ['Last sequence', count(d.last_sequence)], ['Last message', ago(d.last_ms)])),
      tabs('streams', name, tab, ['Consumers', 'Subjects', 'Messages']),
      s && [view(), streamSettings(s)],
    ];
  };
}
