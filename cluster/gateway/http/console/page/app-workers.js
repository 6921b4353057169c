// An application of workers: its workers, the messages that they could not handle, and its removal.
import {blockedLinks} from './actor-types.js';
import {path, query, send} from './api.js';
import {placeOf, skipButton} from './app-actions.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {bytes, cores, count, moment} from './format.js';
import {address, badge, button, card, empty, field, loading, number, select, table} from './parts.js';

/** @import {AppTab, ConnectedWorker, WatchedApp, WorkerFailure} from './app-types.js' */
/** @import {Child} from './dom.js' */

/**
 * Says why the application does not process everything.
 * @param {string} name
 * @param {WatchedApp} app
 * @param {string} tab
 */
export function workersProblem(name, app, tab) {
  const workers = app.data?.workers;
  if (!workers?.problem) return null;
  const hasDetails = tab !== 'workers' && workers.failures.length > 0;
  return h('p.problem', `Version ${workers.version}: ${workers.problem}.`, workers.error && h('span.hint', workers.error),
    blockedLinks(app.data),
    hasDetails && h('span.hint', h('a.failures-link', {href: address('app', name, 'workers')}, 'Show the failed messages')));
}

/** @param {string} name */
export const removeButton = name => button('Remove', () => ask({
  title: `Remove ${name}`, action: 'Remove the application', danger: true,
  body: [
    h('p', 'Its tasks stop, and its workers are disconnected. Its output topics stay.'),
    field('States, timers and offsets', select('state', [['keep', 'Keep them for the next worker'], ['delete', 'Delete them for good']])),
  ],
  async run({state}) {
    await send('DELETE', path`apps/${name}` + query({state}));
    location.hash = '#/apps';
  },
}));

/** @type {(name: string, app: WatchedApp) => Child} */
const retryButton = (name, app) => button('Retry', () => ask({
  title: 'Retry the blocked messages', action: 'Retry them', body: h('p', 'The workers get them again. A pause ends too.'),
  run: () => send('POST', path`apps/${name}/resume`).then(app.refresh),
}));

/** @type {(label: string, value: Child) => Child} */
const fact = (label, value) => value && h('div', h('dt', label), h('dd', value));

/** @type {(label: string, text?: string) => Child} */
const block = (label, text) => text && h('div', h('div.faint', label), h('pre', {tabindex: 0}, text));

/**
 * @param {string} name
 * @param {WorkerFailure} f
 * @param {WatchedApp} app
 */
function failureView(name, f, app) {
  return h('article.failure', {key: `${placeOf(f)} ${f.at_ms}`},
    h('p', f.blocking ? badge('blocked', 'bad') : badge('earlier'), ' ', h('strong', f.error_type), f.error && `: ${f.error}`),
    h('dl.facts', fact('Actor type', f.actor_type), fact('Actor', f.actor_id), fact('Timer', f.timer), fact('Version', f.version),
      fact('Time', moment(f.at_ms)), fact('Record', f.source || placeOf(f))),
    f.redacted && h('p.faint', 'The message and the traceback are shown to users who may read the record.'),
    block('Message', f.value), block('Traceback', f.traceback), f.blocking && h('div', skipButton(name, f, app)));
}

/** @type {AppTab} */
export function workersView(_signal, name, app) {
  const list = table('Workers', (/** @type {ConnectedWorker} */ w) => `${w.node} ${w.connected_ms} ${w.name}`, [
    ['Worker', 'name', w => [w.name, h('div.faint', w.runtime)], 'wrap'],
    ['Version', 'version', w => [w.version, ' ', w.draining && badge('draining', 'warn')], 'wrap'],
    ['Node', 'node', null, 'minor'], ['Connected', 'connected_ms', w => moment(w.connected_ms), 'minor'],
    number('Messages', 'messages', count, true), number('CPU', 'cpu_cores', cores), number('Memory', 'memory_bytes', bytes),
  ], 'No worker is connected. Messages wait until one is.');
  return () => {
    const workers = app.data?.workers;
    if (!workers) return app.data ? empty('This application has no workers.') : !app.error && loading();
    const {failures, owner} = workers;
    return [
      card('Workers', owner && h('span.faint', `Owner: ${owner}`), list(workers.connected)),
      card('Failed messages', failures.some(f => f.blocking) && retryButton(name, app),
        failures.length ? failures.map(f => failureView(name, f, app)) : empty('No message has failed.')),
    ];
  };
}
