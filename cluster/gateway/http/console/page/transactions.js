// Open transactions, and what they hold back from read-committed consumers.
import {get, path, send, watch} from './api.js';
import {ago, errorLine, properties, timeOf} from './details.js';
import {confirmAction} from './dialog.js';
import {h, redraw} from './dom.js';
import {count, span} from './format.js';
import {Listing, rowButton} from './listing.js';
import {all, live, sum} from './live.js';
import {badge, button, card, empty, heading, link, links, loaded, metrics, number, table} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Page} from './pages.js' */
/**
 * @typedef {{id: string, state: string, producer: number, epoch: number, client_id: string, start_ms: number, age_ms: number,
 *   timeout_ms: number, coordinator: number, partitions: Record<string, number[]>}} Transaction
 * @typedef {{topic: string, partition: number, first_offset: number, held_back: number, error?: string}} Hold
 * @typedef {{topic: string, partition: number, producer: number}} Hanging
 */

const longMs = 10000; // a healthy application commits far more often

/** @param {Transaction} t */
const ageOf = t => t.age_ms < 0 ? '–' : h('span.lag', {class: t.age_ms > longMs && 'warn'}, span(t.age_ms));

/** @param {Transaction} t */
const partitionCount = t => count(Object.values(t.partitions).flat().length);

/** @param {AbortSignal} signal */
function hangingView(signal) {
  /** @type {{data: Hanging[] | null, error: unknown} | null} */
  let found = null;
  async function search() {
    found = {data: null, error: null};
    redraw();
    found = await get('hanging-transactions', signal).then(r => ({data: r.transactions, error: null}), error => ({data: null, error}));
    redraw();
  }
  const nameOf = (/** @type {Hanging} */ t) => `producer ${t.producer} in ${t.topic}/${t.partition}`;
  const abort = (/** @type {Hanging} */ t) => confirmAction('Abort transaction', `The uncommitted records of ${nameOf(t)} are discarded.`,
    () => send('POST', 'hanging-transactions/abort', t).then(search));
  const list = table('Hanging transactions', nameOf, [
    ['Topic', 'topic', t => link('topic', t.topic)], number('Partition', 'partition'), number('Producer', 'producer', String, true),
    number('Consumers stop at', 'first_offset', count, true), number('Last write', 'last_write_ms', ago, true),
    ['Actions', null, t => rowButton('Abort', nameOf(t), () => abort(t)), 'number'],
  ], 'No transaction hangs in the topics that you may read.');
  return () => card('Hanging transactions', button('Search all partitions', search), found ? loaded(found, list) :
    empty('A hanging transaction is open in a partition and unknown to every coordinator, so no timeout ends it.'));
}

/** @type {Page} */
export function transactionsPage(signal) {
  /** @type {Listing<Transaction>} */
  const list = new Listing(signal, {
    title: 'Open transactions, the oldest first', route: 'transactions', find: 'Find an id, client or topic', key: t => t.id,
    none: 'No open transactions to show.',
    fields: [
      ['Transactional id', t => link('transactions', t.id)], ['State', t => badge(t.state), 'minor'],
      ['Client', t => t.client_id || '–', 'wrap minor'], ['Holds back', t => links('topic', Object.keys(t.partitions))],
      ['Partitions', partitionCount, 'number minor'], ['Age', ageOf, 'number'], ['Timeout', t => span(t.timeout_ms), 'number minor'],
    ],
  });
  const hanging = hangingView(signal);
  return () => [heading('Transactions'), list.view(), hanging()];
}

/** @type {(t: Transaction, refresh: () => unknown) => void} */
const abortTransaction = (t, refresh) => confirmAction('Abort transaction',
  'Its records are discarded and its producer is fenced, as after its timeout. Read-committed consumers continue.',
  () => send('POST', path`transactions/${t.id}/abort`, {start_ms: t.start_ms}).then(refresh));

/** @param {Hold[]} holds */
const heldBack = holds => (holds.some(p => p.error) ? 'at least ' : '') + count(sum(holds, 'held_back'));

/** @param {Transaction} t */
const readersOf = t => all(live.state?.groups).filter(g => Object.keys(t.partitions).some(topic => g.topics[topic])).map(g => g.name);

/** @type {Page} */
export function transactionPage(signal, id) {
  /** @type {Watched<Transaction & {holds: Hold[]}>} */
  const known = watch(path`transactions/${id}`, signal);
  const holds = table('Partitions', (/** @type {Hold} */ p) => `${p.topic} ${p.partition}`, [
    ['Topic', 'topic', p => [link('topic', p.topic), errorLine(p.error)]], number('Partition', 'partition'),
    number('Consumers stop at', 'first_offset', count, true), number('Held back', 'held_back'),
  ], 'It holds nothing back in the topics that you may describe.');
  return () => {
    const now = known.data;
    return [
      heading(id, {
        within: ['Transactions', '#/transactions'], beside: now && badge(now.state),
        actions: now?.state === 'Ongoing' && button('Abort', () => abortTransaction(now, known.refresh), {class: 'danger'}),
      }),
      loaded(known, t => [
        metrics(['Age', ageOf(t)], ['Times out in', t.state === 'Ongoing' ? span(t.timeout_ms - t.age_ms) : '–'],
          ['Partitions', partitionCount(t)], ['Offsets held back', heldBack(t.holds)]),
        card('Held back from read-committed consumers', null, holds(t.holds)),
        card('Details', null, properties(
          ['Client', t.client_id || '–'], ['Producer id', t.producer], ['Epoch', t.epoch], ['Began', timeOf(t.start_ms)],
          ['Coordinator', `node ${t.coordinator}`], ['Groups that read its topics', links('group', readersOf(t))])),
      ]),
    ];
  };
}
