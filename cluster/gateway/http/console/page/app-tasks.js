// Why an application is slow: its findings, and each task's load, watermark and last errors.
import {placeOf, skipButton} from './app-actions.js';
import {h} from './dom.js';
import {bytes, count, many, moment, rate} from './format.js';
import {live} from './live.js';
import {address, badge, card, loading, number, table} from './parts.js';

/** @import {Application, AppTab, Finding, Host, Task, TaskError, WatchedApp} from './app-types.js' */
/** @import {Column} from './parts.js' */

const tasksNamed = 6;

/** @param {Finding} finding */
function findingView({kind, tasks, text, hint}) {
  const which = tasks.length > tasksNamed ? many(tasks.length, 'task') : `Task${tasks.length > 1 ? 's' : ''} ${tasks.join(', ')}`;
  return h('li', badge(kind, kind === 'failed' ? 'bad' : 'warn'), h('div', tasks.length > 0 && `${which}: `, text, h('span.hint', hint)));
}

/** @param {Application | null} app a pause or a failure of the whole needs no explanation */
export const findingsCard = app => app?.findings && app.state === 'running' &&
  card('Why is it slow?', null, h('ul.reasons', app.findings.map(findingView)));

/** @param {number} [share] from 0 to 1 */
const gauge = share => share === undefined ? '–' :
  h('span.share', h('span', {style: {'--share': Math.min(share, 1)}}), `${Math.round(100 * share)} %`);

/** @param {Task} task */
const rateOf = ({load}) => load?.window_ms ? 1000 * load.records / load.window_ms : 0;

/** @param {Task} task */
const backpressure = ({load}) => [gauge(load?.backpressure), load?.cause && h('div.faint', load.cause, load.topic && ` (${load.topic})`)];

/** @param {Task} task */
function watermark({clock}) {
  const by = clock?.held_by;
  return [
    moment(clock?.stream_time_ms || undefined),
    by && h('div.faint', `held by ${by.topic ? `${by.topic}/${by.partition}` : by.app} (${by.reason})`),
  ];
}

/** @type {Column<Task>[]} */
const loadColumns = [
  ['Task', 'task'], ['Busy', t => t.load?.busy ?? -1, t => gauge(t.load?.busy)],
  ['Backpressure', t => t.load?.backpressure ?? -1, backpressure], ['Watermark', t => t.clock?.stream_time_ms ?? -1, watermark],
  ['Read', rateOf, t => rate(rateOf(t)), 'number'], ['Skew', t => t.skew ?? 0, t => t.skew ? `${t.skew.toFixed(2)} ×` : '–', 'number'],
];

/** @type {Column<TaskError & {task: string, key: string}>[]} */
const errorColumns = [
  ['Time', 'at_ms', e => moment(e.at_ms), 'minor'], ['Task', 'task', null, 'minor'],
  ['Outcome', 'outcome', e => badge(e.outcome, e.outcome === 'restarted' ? 'warn' : undefined)],
  ['Error', 'message', e => [e.message, h('div.faint', e.operator, e.operator && e.topic && ' · ',
    e.topic && h('a', {href: address('topic', e.topic, 'follow', e.partition, e.offset)}, placeOf(e)))], 'wrap'],
  number('Count', 'count'),
];

/** @param {Task[]} tasks */
const errorsOf = tasks => tasks.flatMap(t => t.last_errors?.map((e, i) => ({...e, task: t.task, key: `${t.task} ${i}`})) ?? [])
  .sort((a, b) => b.at_ms - a.at_ms);

/**
 * The record that a task cannot get past, if any.
 * @param {Task} t
 */
function stuckAt(t) {
  if (t.topic && ['failed', 'restarting'].includes(t.state)) return t;
  return t.load?.cause === 'retry' && t.lag_records > 0 && t.last_errors?.find(e => e.outcome === 'retried' && e.topic);
}

/**
 * @param {string} name
 * @param {WatchedApp} app
 */
function tasksTable(name, app) {
  /** @param {Task} t */
  const state = t => {
    const at = stuckAt(t);
    return [
      badge(t.state), t.error && h('div.error', t.error), at && h('div', skipButton(name, at, app)),
      t.restoring?.map(r => h('div.faint', `${r.store}: ${count(r.next)} of ${count(r.end)}`)),
    ];
  };
  /** @param {Task} t */
  const host = t => [t.member ?? (app.data?.job ? '–' : live.state?.member), t.moves_to && ` → ${t.moves_to}`];
  return table('Tasks', (/** @type {Task} */ t) => t.task, [
    ['Task', 'task'], ['State', 'state', state, 'wrap'], ['Runs on', 'member', host, 'minor'],
    number('Restarts', 'restarts', count, true), number('Late', 'late', count, true), number('Skipped', 'skipped', count, true),
    number('State size', 'state_bytes', bytes, true), number('Lag', 'lag_records'),
  ], 'No task runs.');
}

/** @type {AppTab} */
export function tasksView(_signal, name, app) {
  const tasks = tasksTable(name, app), loads = table('Load of the tasks', t => t.task, loadColumns);
  const errors = table('Last errors', e => e.key, errorColumns, 'No task has had an error where it runs now.');
  return () => !app.data ? !app.error && loading() : [
    card('Tasks', null, tasks(app.data.tasks)),
    app.data.tasks.some(t => t.load) && card('Load in the last half minute', null, loads(app.data.tasks), h('footer',
      'Busy: its operators ran. Backpressure: it could take no record. Skew: its records and lag, against the mean of its sub-topology.')),
    app.data.job?.instances !== 0 && card('Last errors', null, errors(errorsOf(app.data.tasks))),
  ];
}

/** @type {AppTab} */
export function instancesView(_signal, _name, app) {
  const list = table('Instances', (/** @type {Host} */ i) => i.member, [
    ['Instance', 'member'], ['State', 'error', i => i.error ? [badge('down'), h('div.error', i.error)] : badge('up'), 'wrap'],
    ['Address', 'address', null, 'minor'], ['Topology', 'fingerprint', i => h('code', i.fingerprint || '–'), 'minor'],
    number('Workers', 'workers', count, true), ['Tasks', i => app.data?.tasks.filter(t => t.member === i.member).length, null, 'number'],
  ], 'No instance is in contact with the cluster.');
  return () => card('Instances', null, app.data ? list(app.data.hosts ?? []) : !app.error && loading());
}
