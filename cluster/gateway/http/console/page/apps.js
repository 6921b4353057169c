// Applications, on the nodes or as jobs: their list, and the frame of an application's page.
import {actorDeadLettersView} from './actor-dead-letters.js';
import {blockedByType, blockedLinks} from './actor-types.js';
import {path, watch} from './api.js';
import {appActions, skipButton} from './app-actions.js';
import {findingsCard, instancesView, tasksView} from './app-tasks.js';
import {topologyView} from './app-topology.js';
import {removeButton, workersProblem, workersView} from './app-workers.js';
import {h} from './dom.js';
import {bytes, cores, count, many, moment, rate} from './format.js';
import {lag, lagColumn} from './lag.js';
import {all, live} from './live.js';
import {logsView} from './logs.js';
import {badge, card, dropped, metrics, heading, link, loaded, named, number, problem, search, table, tabs} from './parts.js';
import {statementCard} from './query-statement.js';
import {storesView} from './stores.js';

/** @import {Watched} from './api.js' */
/** @import {Application, AppTab, Job, WatchedApp} from './app-types.js' */
/** @import {App} from './live.js' */
/** @import {Page} from './pages.js' */

/** @typedef {Partial<App> & {name: string, state: string}} Row */
/** @typedef {{name: string, state: string, job?: Job}} Listed what a user without the live feed gets */

/** @param {string} state */
const stateBadge = state => badge(state, state === 'unknown' ? 'warn' : undefined);

/** @param {Row} a */
const stateOf = a => [
  stateBadge(a.failed ? 'failed' : a.state), dropped(a) && [' ', badge('degraded'), h('div.faint', dropped(a))],
  a.blocked_actors ? h('div.faint', many(a.blocked_actors, 'blocked actor')) : null,
];

/** @type {(a: Listed) => Row} */
const rowOf = a => ({...a, job: Boolean(a.job), instances: a.job?.instances});

/** @type {Page} */
export function appsPage(signal) {
  let text = '';
  /** @type {Watched<{apps: Listed[]}> | undefined} */
  let listed;
  const list = table('Applications', (/** @type {Row} */ a) => a.name, [
    ['Name', 'name', a => link('app', a.name)], ['State', 'state', stateOf, 'wrap'],
    ['Runs on', a => a.job ? many(a.instances ?? 0, 'job instance') : 'nodes', null, 'minor'],
    ['Tasks', 'tasks', a => a.job && !a.instances ? '–' : `${a.running} of ${a.tasks}`, 'number minor'],
    number('Read', 'rate', rate, true), lagColumn(),
    number('Busy', 'cpu', cores, true), number('Memory', 'memory_bytes', bytes, true), number('Disk', 'disk_bytes', bytes, true),
  ], 'No application to show. A query in SQL is one, and so is a topology in Go, on the nodes or as a job.');
  const rows = () => {
    if (live.state) return list(named(all(live.state.apps), text));
    listed ??= watch('apps', signal);
    return loaded(listed, d => list(named(d.apps.map(rowOf), text)));
  };
  return () => [heading('Applications'), card('All applications', search('Find an application', v => text = v), rows())];
}

/**
 * Says why no instance of a job runs.
 * @param {string} name
 * @param {WatchedApp} app
 */
function jobProblem(name, app) {
  const job = app.data?.job, at = app.data?.tasks.find(t => t.state === 'failed' && t.topic);
  return job?.error && h('div.problem', job.failed_ms && h('span.hint', `Failed at ${moment(job.failed_ms)}`), job.error,
    at && h('div', skipButton(name, at, app)));
}

/**
 * The problem of an application of workers has the same links.
 * @param {Application | null} app
 */
function blockedProblem(app) {
  const links = !app?.workers?.problem && blockedLinks(app);
  return links && h('p.problem', 'Failed messages block some actors. All others go on.', links);
}

/** @param {Application | null} app */
const tabsOf = app => [
  'Topology', 'Tasks', app?.job && 'Instances', app?.workers && 'Workers', blockedByType(app).size > 0 && 'Dead letters', 'Stores', 'Logs',
].filter(tab => typeof tab === 'string');

/** @type {Map<string, AppTab>} */
const views = new Map([
  ['tasks', tasksView], ['instances', instancesView], ['stores', storesView], ['logs', (signal, app) => logsView(signal, {app})],
  ['workers', workersView], ['dead letters', actorDeadLettersView],
]);

/** @type {Page} */
export function appPage(signal, name, tab = 'topology') {
  /** @type {WatchedApp} */
  const app = watch(path`apps/${name}`, signal);
  const view = (views.get(tab) ?? topologyView)(signal, name, app), statement = statementCard(signal, name);
  return () => {
    const now = live.state?.apps[name], job = app.data?.job, failed = app.data?.tasks.filter(t => t.state === 'failed').length ?? 0;
    return [
      heading(name, {
        within: ['Applications', '#/apps'], actions: [appActions(name, app), app.data?.workers && removeButton(name)],
        beside: app.data && [
          job && badge('job'), stateBadge(app.data.state), dropped(now) && badge('degraded'),
          failed > 0 && app.data.state !== 'failed' && badge(`${many(failed, 'task')} failed`, 'bad'),
        ],
      }),
      problem(app.error), jobProblem(name, app), dropped(now) && h('p.problem', dropped(now), h('span.hint', app.data?.degraded?.detail)),
      workersProblem(name, app, tab), blockedProblem(app.data),
      metrics(['Read', rate(now?.rate)], ['Lag', lag(now ?? {lag: app.data?.lag_records})], ['Tasks', count(app.data?.tasks.length)],
        ['Busy', cores(now?.cpu)], ['Memory', bytes(now?.memory_bytes)], ['Disk', bytes(now?.disk_bytes)]),
      findingsCard(app.data), statement(),
      tabs('app', name, tab, tabsOf(app.data)),
      h('div.page', {key: tab}, view()),
    ];
  };
}
