// What a connector is doing: its snapshot, tasks, topics, history and settings.
import {path, send, watch} from './api.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {bytes, count, many, moment, rate} from './format.js';
import {historyCharts} from './history.js';
import {lagColumn} from './lag.js';
import {all, live, sum} from './live.js';
import {badge, button, card, check, dotted, empty, field, input, link, loaded, number, table} from './parts.js';

/** @typedef {{table: string, state: string, rows: number, estimated_rows?: number, resumed?: boolean}} TableProgress */
/**
 * @typedef {{id: number, state: string, worker_id: string, trace?: string, reason?: string, opening?: boolean, finished?: boolean,
 *   records: number, dead_letters: number, records_per_second: number, lag_records?: number, lag_bytes?: number, failing_since?: string,
 *   last_error?: string, warnings?: string[], figures?: Record<string, number>, snapshot?: TableProgress[]}} Task
 * @typedef {{name: string, type: string, plugin: string, guarantee: string, snapshots?: boolean, tasks: Task[], warnings?: string[],
 *   connector: {state: string, trace?: string, reason?: string}, degraded?: {records: number, reason: string, detail: string}}} Status
 */

/**
 * The lag in the unit that the plugin reports.
 * @param {Task[]} tasks
 */
export function reportedLag(tasks) {
  if (tasks.some(t => t.lag_records != null)) return many(sum(tasks, 'lag_records'), 'offset');
  return tasks.some(t => t.lag_bytes != null) ? bytes(sum(tasks, 'lag_bytes')) : '–';
}

/** @param {Task} t */
function taskState(t) {
  if (t.failing_since && t.state !== 'FAILED') {
    return [badge('retrying', 'warn'), h('div.error', `Since ${moment(Date.parse(t.failing_since))}: ${t.last_error}`)];
  }
  const state = (t.finished && 'finished') || (t.opening && 'connecting') || t.state;
  return [badge(state), t.trace && h('div.error', t.trace), t.reason && h('div.faint', t.reason)];
}

/** @param {Task} t */
const figuresOf = t => Object.entries(t.figures ?? {}).filter(([name]) => !/^lag_(bytes|records)$/.test(name))
  .map(([name, n]) => `${name.replaceAll('_', ' ')}: ${name.endsWith('_bytes') ? bytes(n) : count(n)}`).join(', ');

/**
 * A bar without a value says that the share is unknown.
 * @param {TableProgress} t
 */
function progressBar(t) {
  const share = t.estimated_rows && !t.resumed ? Math.min(t.rows / t.estimated_rows, 0.99) : null;
  return h('progress', {'aria-label': t.table, 'value': t.state === 'reading' ? share : Number(t.state === 'done')});
}

/** @param {TableProgress} t */
const rowsRead = t => [
  count(t.rows), t.resumed && ' since a restart', t.state !== 'done' && t.estimated_rows && ` of about ${count(t.estimated_rows)}`,
];

/** @param {string} name */
const askForSnapshot = name => ask({
  title: 'Read a table again', action: 'Start the snapshot',
  body: [
    h('p', 'All rows of the table are written to its topic again. Changes of other tables wait meanwhile.'),
    field('Table', input('table', {required: true, placeholder: 'public.orders'})),
    check('Write a truncation first, which empties the copies of the table', {name: 'truncate'}),
  ],
  run: values => send('POST', path`/connectors/${name}/snapshot`, {table: values.table.trim(), truncate: Boolean(values.truncate)}),
});

/** @returns {(status: Status) => unknown} */
function snapshotCard() {
  const tables = table('Snapshot', (/** @type {TableProgress} */ t) => t.table, [
    ['Table', 'table', null, 'wrap'], ['State', 'state', t => badge(t.state)], ['Progress', 'state', progressBar, 'minor'],
    ['Rows read', 'rows', rowsRead, 'number wrap'],
  ]);
  return s => {
    const progress = s.tasks.flatMap(t => t.snapshot ?? []), done = progress.filter(t => t.state === 'done').length;
    if (!progress.length && !s.snapshots) return null;
    return card('Snapshot',
      h('div.actions', progress.length > 0 && h('span.faint', `${count(done)} of ${many(progress.length, 'table')} read`),
        s.snapshots && button('Read a table again', () => askForSnapshot(s.name))),
      progress.length ? tables(progress) : empty('No snapshot since the task has started.'));
  };
}

/**
 * @param {AbortSignal} signal
 * @param {string} name
 * @param {import('./api.js').Watched<Status>} status
 * @returns {import('./dom.js').View}
 */
export function overview(signal, name, status) {
  const config = watch(path`/connectors/${name}/config`, signal, 10000), charts = historyCharts(signal, 'connector', name);
  const snapshot = snapshotCard();
  const tasks = table('Tasks', (/** @type {Task} */ t) => t.id, [
    ['Task', 'id'], ['State', 'state', t => [taskState(t), h('div.faint', figuresOf(t))], 'wrap'],
    ['Node', t => t.worker_id.replace('member-', ''), null, 'minor'], number('Records', 'records', count, true),
    number('Dead letters', 'dead_letters', count, true), ['Lag', t => t.lag_records ?? t.lag_bytes ?? -1, t => reportedLag([t]), 'number'],
  ], 'It has no tasks now.');
  const topics = table('Topics', t => t.name, [['Topic', 'name', t => link('topic', t.name)], number('Records', 'rate', rate), lagColumn()],
    'It has moved no records yet.');
  const settings = table('Settings', s => s[0], [
    ['Setting', s => s[0], s => dotted(s[0]), 'wrap'], ['Value', s => s[1], s => h('code', s[1]), 'wrap'],
  ]);
  return () => status.data && [
    snapshot(status.data), card('Tasks', null, tasks(status.data.tasks)), charts(),
    h('div.columns', live.state && card('Topics', null, topics(all(live.state.connectors[name]?.topics))),
      card('Settings', null, loaded(config, c => settings(Object.entries(c))))),
  ];
}
