// The dead letters of an application of actors, and sending them again.
import {typeOfMailbox, watchTypes} from './actor-types.js';
import {ApiError, path, query, send, watch} from './api.js';
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {count, many, moment} from './format.js';
import {plainTable, rowButton} from './listing.js';
import {address, button, card, check, empty, link, loaded, loading, problem} from './parts.js';
import {payloadOf, preview, visible} from './payload.js';
import {idOf, maxKept, Search} from './record-search.js';

/** @import {Watched} from './api.js' */
/** @import {AppTab} from './app-types.js' */
/** @import {Child} from './dom.js' */
/** @import {TopicRecord} from './record-search.js' */

/** @typedef {{partition: number, offset: number, reason: string}} Left */
/** @typedef {{sent: number, sent_before: number, left: Left[], cursor: string, warning?: string}} Resent */
/** @typedef {{sent: number, before: number, left: Map<string, {count: number, first: Left}>, finished: boolean, warning?: string}} Tally */

const notFound = 404;

/**
 * A dead letter's own headers come after those of its record.
 * @type {(record: TopicRecord, name: string) => string}
 */
const headerOf = (record, name) => record.headers.findLast(one => one.key === `millstream-${name}`)?.value ?? '';

/**
 * Sends the selected dead letters page by page, and adds each page to the tally.
 * @param {string} app
 * @param {Record<string, unknown>} selected
 * @param {Tally} tally
 */
async function resend(app, selected, tally) {
  for (let cursor = ''; !tally.finished;) {
    /** @type {Resent} */
    const page = await send('POST', path`actor-dead-letters/${app}/resend` + query({timeout: '30s'}), {...selected, cursor});
    for (const left of page.left) {
      const same = tally.left.get(left.reason);
      tally.left.set(left.reason, {count: (same?.count ?? 0) + 1, first: same?.first ?? left});
    }
    tally.sent += page.sent;
    tally.warning ||= page.warning ?? '';
    tally.before += page.sent_before;
    [cursor, tally.finished] = [page.cursor, !page.cursor];
    redraw();
  }
}

/** @param {Tally} tally */
const tallyView = ({sent, before, left, finished, warning}) => [
  h('p.resent', {role: 'status'}, `Sent again${finished ? '' : ' so far'}: ${many(sent, 'dead letter')}.`,
    before > 0 && ` Not repeated, because they were sent before: ${count(before)}.`),
  warning && h('p.hint', `Warning: ${warning}.`),
  [...left].map(([reason, {count: n, first}]) => h('p.problem',
    `Not sent: ${many(n, 'dead letter')}, ${n > 1 ? 'the first ' : ''}at offset ${first.offset} of partition ${first.partition}`,
    h('span.hint', reason))),
];

/** @type {(app: string, record: TopicRecord) => Child} */
function actorOf(app, record) {
  const from = headerOf(record, 'topic'), type = typeOfMailbox(app, from), id = preview(payloadOf(record, 'key'), 'text');
  if (!type || !record.key) return [id, from && h('div.faint', `from ${from}`)];
  return h('a.name', {href: address('actors', app, type, record.key)}, `${type} / `, id);
}

/** @type {(app: string, record: TopicRecord) => Child} */
function letterView(app, record) {
  const method = record.headers.findLast(one => one.key === 'ms-method')?.value;
  return [
    h('div', actorOf(app, record), method && [' ', h('code', visible(method))]), h('code', preview(payloadOf(record, 'value'))),
    h('div.error', visible(headerOf(record, 'error'))),
  ];
}

/** @type {AppTab} */
export function actorDeadLettersView(signal, app) {
  const types = watchTypes(signal, app);
  /** @type {Watched<{dead_letter_topic: string}>} */
  const plan = watch(path`apps/${app}/graph`, signal, 10000);
  /** @type {Search | undefined} */
  let newest;
  /** @type {Tally | undefined} */
  let tally;
  /** @type {(topic: string, one?: TopicRecord) => void} */
  const askToResend = (topic, one) => ask({
    title: one ? `Send the dead letter at offset ${one.offset} again` : 'Send all dead letters again',
    action: one ? 'Send it' : 'Send them',
    body: [
      h('p', 'A message goes to the end of its actor\'s mailbox, and only once, however often you ask. One that fails again becomes a new ',
        'dead letter, or blocks its actor.'),
      one?.headers.some(header => header.key === 'ms-operation') &&
        h('p.problem', 'This is a change of a captured row. It undoes any later change of that row, so send it only if there was none.'),
      check('Also calls and asks (--calls), whose senders were told that they have failed', {name: 'calls'}),
    ],
    async run({calls}) {
      tally = {sent: 0, before: 0, left: new Map(), finished: false};
      await resend(app, {topic, calls: Boolean(calls), partition: one?.partition, offset: one?.offset}, tally);
    },
  });
  /** @param {string} topic */
  function lettersCard(topic) {
    const search = newest ??= new Search(signal, topic, {from: `-${maxKept}`}), letters = search.records();
    const may = Boolean(types.data?.types.some(t => t.status === 'running' && t.allowed.includes('retry')));
    const isMissing = search.error instanceof ApiError && search.error.status === notFound;
    const reload = () => {
      newest = undefined;
      redraw();
    };
    const none = () => search.running ? loading() : empty('No dead letters. Messages that are skipped go to ', h('code', topic), '.');
    return card('Dead letters',
      h('div.actions', button('Reload', reload), may && letters.length > 0 && button('Send all again', () => askToResend(topic))),
      tally && tallyView(tally), !isMissing && problem(search.error),
      !letters.length ? (isMissing || !search.error) && none() : [
        plainTable('Dead letters', [
          ['Offset', r => String(r.offset), 'number minor'], ['Time', r => moment(r.timestamp_ms), 'minor'],
          ['Message', r => letterView(app, r), 'wrap letter'],
          ['', r => may && rowButton('Send again', `offset ${r.offset}`, () => askToResend(topic, r)), 'number'],
        ], letters, idOf),
        h('footer', h('p', `${search.status()} of `, link('topic', topic), '. A dead letter stays there after it is sent.')),
      ]);
  }
  return () => loaded(plan, ({dead_letter_topic: topic}) => lettersCard(topic));
}
