// Queues: their backlog, the records in flight, and what an operator does with them.
import {path, watch} from './api.js';
import {ago, caution, errorLine, properties, timeOf} from './details.js';
import {h} from './dom.js';
import {count, many} from './format.js';
import {Listing} from './listing.js';
import {address, badge, button, card, heading, link, loaded, metrics, number, table} from './parts.js';
import {createQueue, queueActions} from './queue-actions.js';
import {deadLettersView} from './queue-dead-letters.js';

/** @import {Watched} from './api.js' */
/** @import {Page} from './pages.js' */
/** @import {Queue} from './queue-actions.js' */

const yearMs = 365 * 24 * 3600 * 1000;
const noWaitingWorker = 'nobody asks for records';

/** @param {Queue} q */
const stateOf = q => badge(q.state, {active: 'good', unknown: 'bad'}[q.state]);

/** @type {Page} */
export function queuesPage(signal) {
  /** @type {Listing<Queue>} */
  const list = new Listing(signal, {
    title: 'All queues', route: 'queues', find: 'Find a queue or a topic', key: q => `${q.topic}/${q.name}`,
    none: 'No queues to show. A queue hands the records of a topic to any number of workers, one by one.',
    fields: [
      ['Queue', q => [h('a.name', {href: address('queues', q.name, q.topic)}, q.name), errorLine(q.error)]],
      ['Topic', q => link('topic', q.topic)], ['State', stateOf, 'minor'], ['Backlog', q => count(q.backlog), 'number'],
      ['In flight', q => count(q.in_flight), 'number minor'], ['Redelivered', q => count(q.redelivered), 'number minor'],
      ['Given up', q => count(q.given_up), 'number minor'],
    ],
  });
  return () => [heading('Queues', {actions: button('New queue', createQueue, {class: 'primary'})}), list.view()];
}

/** @param {Queue} q */
function warnings(q) {
  const until = q.paused_until_ms > Date.now() + yearMs ? 'it is resumed' : timeOf(q.paused_until_ms);
  const held = q.backlog > 0 && q.hold && !(q.hold === noWaitingWorker && q.in_flight > 0); // busy workers are no cause for concern
  return [
    q.error && caution(`The counts lack some partitions: ${q.error}`),
    q.paused_until_ms > 0 ? caution(`Paused until ${until}.`) : held && caution(`Nothing is delivered now: ${q.hold}.`),
    q.dropped > 0 && caution(`${many(q.dropped, 'record')} reached the delivery limit without a dead-letter topic.`),
    q.removed > 0 && caution(`Retention deleted ${many(q.removed, 'offset')} that had not been acknowledged.`),
  ];
}

/** @param {Queue} q */
const settingsOf = ({settings: s, topic, ack_policy: policy}) => properties(
  ['Topic', link('topic', topic)], ['Keys', s.filters.map(f => f || 'without a key').join(', ') || 'all'], ['Ack policy', policy],
  ['Ack wait', (s.backoff_ms.length ? s.backoff_ms : [s.ack_wait_ms]).map(ms => `${ms / 1000} s`).join(', ')],
  ['Delivery limit', s.max_deliveries > 0 ? s.max_deliveries : 'none'],
  ['In flight per partition', s.max_in_flight > 0 ? `up to ${count(s.max_in_flight)}` : 'no limit'],
  ['Dead-letter topic', s.dead_letter_topic ? link('topic', s.dead_letter_topic) : 'none'],
);

/** @param {string} topic */
const unfinishedTable = topic => table('Unfinished records', r => `${r.partition} ${r.offset}`, [
  ['Record', 'offset', r => h('a.name', {href: `${address('topic', topic, 'records')}?partition=${r.partition}&from=${r.offset}`},
    `${r.partition} / ${r.offset}`)],
  ['Worker', 'worker', r => r.worker || '–', 'wrap minor'], number('Deliveries', 'deliveries'),
  number('Delivered', 'delivered_ms', ago, true), number('Due', 'due_ms', timeOf),
], 'No record is in flight or delayed.');

/** @type {Page} */
export function queuePage(signal, name, topic = '') {
  /** @type {Watched<Queue>} */
  const known = watch(path`queues/${topic}/${name}`, signal);
  const unfinished = unfinishedTable(topic), deadLetters = deadLettersView(signal);
  const partitions = table('Partitions', p => p.partition, [
    ['Partition', 'partition'], ['Status', 'hold', p => errorLine(p.error) ?? (p.hold || 'delivering'), 'wrap'],
    number('Ack floor', 'ack_floor', count, true), number('Backlog', 'backlog'), number('In flight', 'in_flight', count, true),
  ]);
  return () => [
    heading(name, {
      within: ['Queues', '#/queues'], beside: known.data && stateOf(known.data),
      actions: known.data && queueActions(known.data, known.refresh),
    }),
    loaded(known, q => [
      metrics(['Backlog', count(q.backlog)], ['Delayed', count(q.delayed)], ['In flight', count(q.in_flight)],
        ['Redelivered', count(q.redelivered)], ['Given up', count(q.given_up)], ['Waiting workers', count(q.waiting_workers)]),
      warnings(q),
      card('Settings', null, settingsOf(q)),
      card('Oldest unfinished records', null, unfinished(q.records)),
      deadLetters(q),
      card('Partitions', null, partitions(q.partitions)),
    ]),
  ];
}
