// Backups: the schedule, those that run or have failed, and those at the location.
import {get, send, watch} from './api.js';
import {ago, caution, errorLine, msSince, properties, timeOf} from './details.js';
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {bytes, count, many, span} from './format.js';
import {live} from './live.js';
import {badge, button, card, check, heading, loaded, metrics, number, table} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Child} from './dom.js' */
/** @import {Page} from './pages.js' */
/**
 * @typedef {{node: number, started_ms: number, progress: {partitions: number, done: number, bytes: number, retry?: string}}} Running
 * @typedef {{node: number, at_ms: number, error: string}} Failure
 * @typedef {{configured: boolean, url?: string, interval_ms: number, keep: number, keep_for_ms: number, last_ms: number, next_ms: number,
 *   running: Running[], failures: Failure[], unresponsive_nodes: number[]}} Status
 * @typedef {{topic: string, partition: number, from: number, to: number, reason: string}} Missing
 * @typedef {{id: string, cluster: string, time: string, damage?: string, needs_key?: string, partial?: {missing: Missing[]}}} Backup
 */

/** @param {() => unknown} refresh */
const start = refresh => ask({
  title: 'Back up now', action: 'Start',
  body: [
    h('p', 'The backup continues if you leave this page. Without a key file, it exposes all records, password hashes, and the secrets ',
      'in connector settings and SQL statements.'),
    check('Upload everything again, not only what is new', {name: 'full'}),
    check('Go on past unavailable or damaged partitions', {name: 'partial'}),
  ],
  run: ({full, partial}) => send('POST', 'backups/start', {full: Boolean(full), allow_partial: Boolean(partial)}).then(refresh),
});

/** @param {Running} running */
const runningCard = ({node, started_ms: started, progress: p}) => card(`Running on node ${node}`,
  h('progress', {value: p.partitions > 0 && p.done / p.partitions, 'aria-label': 'Partitions uploaded'}),
  h('div.padded', `Started ${ago(started)}. `,
    p.partitions > 0 && `${count(p.done)} of ${many(p.partitions, 'partition')} are done, with ${bytes(p.bytes)} uploaded.`,
    errorLine(p.retry && `It is retrying: ${p.retry}`)));

/** @param {Status} s */
function stateOf(s) {
  if (s.running.length) return badge('running');
  if (s.failures[0]?.at_ms > s.last_ms) return badge('failed');
  return s.interval_ms > 0 && msSince(s.next_ms) > s.interval_ms && badge('overdue', 'warn');
}

/** @param {Status} s */
function nextOf(s) {
  if (s.next_ms < 0) return '–';
  return msSince(s.next_ms) < -1000 ? `in ${span(-msSince(s.next_ms))}` : 'due now';
}

/** @param {Status} s */
const retentionOf = s =>
  [s.keep && `the newest ${count(s.keep)}`, s.keep_for_ms && `those of the last ${span(s.keep_for_ms)}`].filter(Boolean).join(', and ');

/** @param {Status} s */
const warnings = s => [
  !s.configured && caution(h('strong', 'Backups have no location. '), 'Start the nodes with ', h('code', '--backup-url'),
    ', and for a schedule with ', h('code', '--backup-interval'), '.'),
  s.unresponsive_nodes.length > 0 &&
    caution(`Node ${s.unresponsive_nodes.join(', node ')} has not reported: a running or failed backup may be missing here.`),
];

/** @param {Missing} m */
const missingLine = m => h('div', `${m.topic}/${m.partition}: ${m.to > m.from ? `offsets ${m.from} to ${m.to - 1}` : 'all records'}`,
  ` (${m.reason})`);

/** @param {Backup} backup */
const partialOf = ({partial}) => partial && [
  badge('partial', 'warn'),
  h('details', h('summary', `Lacks records of ${many(new Set(partial.missing.map(m => `${m.topic}/${m.partition}`)).size, 'partition')}`),
    partial.missing.map(missingLine)),
];

/**
 * Each listing costs requests to the object store, so it is repeated only after a new backup.
 * @type {(signal: AbortSignal) => (s: Status) => Child}
 */
function storedView(signal) {
  /** @type {{data: Backup[] | null, error: unknown}} */
  let known = {data: null, error: null};
  let listedFor = '';
  async function load() {
    known = await get('backups', signal).then(r => ({data: r.backups.reverse(), error: null}), error => ({data: null, error}));
    redraw();
  }
  const foreign = (/** @type {Backup} */ b) => live.state && b.cluster !== '' && b.cluster !== live.state.cluster;
  const list = table('Backups', (/** @type {Backup} */ b) => b.id, [
    ['Backup', 'id', b => [h('code', b.id), foreign(b) && badge('another cluster'), partialOf(b), errorLine(b.damage ?? b.needs_key)],
      'wrap'],
    ['Time', 'time', b => timeOf(Date.parse(b.time)), 'minor'], number('Topics', 'topics', count, true), number('Size', 'bytes', bytes),
    number('Uploaded', 'uploaded', bytes, true),
  ], 'The location has no backup yet.');
  return s => {
    const state = `${s.last_ms} ${s.running.length}`; // a partial backup does not move last_ms
    if (listedFor !== state) {
      listedFor = state;
      load();
    }
    return card('Stored backups', button('Reload', load), loaded(known, list));
  };
}

/** @type {Page} */
export function backupsPage(signal) {
  /** @type {Watched<Status>} */
  const known = watch('backups/status', signal, 1000);
  const stored = storedView(signal);
  const failures = table('Failures', (/** @type {Failure} */ f) => `${f.node} ${f.at_ms}`, [
    ['Time', 'at_ms', f => timeOf(f.at_ms)], ['Node', 'node', null, 'minor'], ['Reason', 'error', null, 'wrap'],
  ]);
  return () => [
    heading('Backups', {
      beside: known.data && stateOf(known.data),
      actions: known.data?.configured && button('Back up now', () => start(known.refresh), {class: 'primary'}),
    }),
    loaded(known, s => [
      warnings(s),
      metrics(['Last backup', s.last_ms < 0 ? 'never' : ago(s.last_ms)],
        ['Schedule', s.interval_ms ? `every ${span(s.interval_ms)}` : 'none'],
        ['Next backup', nextOf(s)], ['Recent failures', count(s.failures.length)]),
      s.running.map(runningCard),
      s.failures.length > 0 && card('Latest failures since the nodes started', null, failures(s.failures)),
      s.configured && stored(s),
      s.configured && card('Settings', null, properties(s.url && ['Location', h('code', s.url)], ['Keeps', retentionOf(s) || 'all'])),
    ]),
  ];
}
