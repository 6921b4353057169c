// Connectors, through the routes of Kafka Connect.
import {path, send, watch} from './api.js';
import {deadLettersView} from './connector-dead-letters.js';
import {createPage, editPage, pluginsPage} from './connector-form.js';
import {overview, reportedLag} from './connector-overview.js';
import {ask, confirm} from './dialog.js';
import {h} from './dom.js';
import {many, rate} from './format.js';
import {lag} from './lag.js';
import {live, sum} from './live.js';
import {logsView} from './logs.js';
import {loadedIfEnabled} from './optional.js';
import {address, badge, button, card, check, dropped, heading, link, links, loaded, metrics, named, search, table, tabs} from './parts.js';
import {params} from './url.js';

/** @import {Watched} from './api.js' */
/** @import {Status} from './connector-overview.js' */
/** @import {Page} from './pages.js' */

/** @type {string[]} what the last deletion could not clean up, until the list has shown it */
const leftovers = [];

/** @param {Status} s */
function stateOf(s) {
  if (s.tasks.some(t => t.state === 'FAILED')) return 'failed';
  return s.tasks.some(t => t.failing_since) ? 'retrying' : s.connector.state;
}

/** @param {Status} s */
const droppedBy = s => dropped({degraded: s.degraded?.records, degraded_reason: s.degraded?.reason});

/** @param {Status} s */
function degradation(s) {
  const upstream = (s.warnings ?? []).filter(text => / may be stale or wrong: | deleted and created again/.test(text)); // not of settings
  const warnings = s.tasks.flatMap(t => t.warnings ?? []).length + upstream.length;
  return warnings ? many(warnings, 'warning') : droppedBy(s);
}

/** @param {Status} s */
const badges = s => [badge(stateOf(s), stateOf(s) === 'retrying' ? 'warn' : undefined), degradation(s) && [' ', badge('degraded')]];

/** @param {Status} s */
const errorOf = s => s.tasks.map(t => t.trace ?? (t.failing_since && t.last_error)).find(Boolean);

/** @param {Status} s */
const rateOf = s => live.state?.connectors[s.name]?.rate ?? sum(s.tasks, 'records_per_second');

/** @param {Status} s */
function lagOf(s) {
  const now = live.state?.connectors[s.name];
  return s.type === 'sink' && now?.lag != null ? lag(now) : reportedLag(s.tasks);
}

/** @param {Status} s */
const topicsOf = s => Object.keys(live.state?.connectors[s.name]?.topics ?? {}).slice(0, 5);

/** @type {Page} */
export function connectorsPage(signal) {
  const plugin = params().get('new'); // a parameter, because "new" may be the name of a connector
  if (plugin !== null) return plugin ? createPage(signal, plugin) : pluginsPage(signal);
  /** @type {Watched<Record<string, {status: Status}>>} */
  const listing = watch('/connectors?expand=status', signal);
  const warnings = leftovers.splice(0);
  let text = '';
  const list = table('Connectors', (/** @type {Status} */ s) => s.name, [
    ['Name', 'name', s => link('connector', s.name)],
    ['State', stateOf, s => [badges(s), h('div.faint', degradation(s)), errorOf(s) && h('div.error', errorOf(s))], 'wrap'],
    ['Kind', s => `${s.plugin} (${s.type})`, null, 'minor'],
    ['Topics', s => topicsOf(s)[0], s => links('topic', topicsOf(s)), 'minor wrap'],
    ['Tasks', s => s.tasks.length, null, 'number minor'], ['Lag', s => sum(s.tasks, 'lag_records'), lagOf, 'number minor'],
    ['Records', rateOf, s => rate(rateOf(s)), 'number'],
  ], 'No connector to show. A connector moves records between topics and another system.');
  return () => [
    heading('Connectors', {actions: button('New connector', () => location.hash = '#/connectors?new', {class: 'primary'})}),
    warnings.map(warning => h('p.problem', {role: 'alert'}, warning)),
    card('All connectors', search('Find a connector', v => text = v),
      loadedIfEnabled('connectors', listing, all => list(named(Object.values(all).map(c => c.status), text)))),
  ];
}

/** @param {string} name */
function askToDelete(name) {
  let keep = false;
  const warning = [
    'This also deletes its offsets, and what the external system keeps for it, such as a replication slot. Its topics stay.',
    check('Keep those for a new connector with this name', {onchange: () => keep = !keep}),
  ];
  confirm('Delete connector', name, warning, async () => {
    const left = await send('DELETE', path`/connectors/${name}` + (keep ? '?keep=positions' : ''));
    for (const text of left?.warnings ?? []) leftovers.push(`${name} is deleted, but not all is cleaned up: ${text}`);
    location.hash = '#/connectors';
  });
}

/**
 * @param {Status} status
 * @param {() => unknown} refresh
 */
function actions({name, connector}, refresh) {
  /** @type {(action: string, method: string, route: string, effect: string) => unknown} */
  const control = (action, method, route, effect) => button(action, () => ask({
    title: `${action} ${name}`, action, body: h('p', effect), run: () => send(method, path`/connectors/${name}` + route).then(refresh),
  }));
  return [
    h('a.button', {href: address('connector', name, 'edit')}, 'Edit'),
    control('Restart', 'POST', '/restart?includeTasks=true', 'The connector and its tasks restart from their committed offsets.'),
    /paused|stopped/i.test(connector.state) ? control('Resume', 'PUT', '/resume', 'Its tasks continue from their committed offsets.') :
      control('Pause', 'PUT', '/pause', 'Its tasks move no records until they are resumed.'),
    button('Delete', () => askToDelete(name), {class: 'danger'}),
  ];
}

/** @param {Status} s */
const summary = s => [
  [s.connector.trace, s.connector.reason, ...[s, ...s.tasks].flatMap(one => one.warnings ?? [])].map(text => text && h('p.problem', text)),
  droppedBy(s) && h('p.problem', droppedBy(s), h('span.hint', s.degraded?.detail)),
  metrics(['Plugin', s.plugin], ['Delivery', s.guarantee], ['Records', rate(rateOf(s))], ['Lag', lagOf(s)]),
];

/** @type {Map<string, typeof overview>} */
const views = new Map([['dead letters', deadLettersView], ['log', (signal, connector) => logsView(signal, {connector})]]);

/** @type {Page} */
export function connectorPage(signal, name, tab = 'overview') {
  if (tab === 'edit') return editPage(signal, name);
  /** @type {Watched<Status>} */
  const status = watch(path`/connectors/${name}/status`, signal, 1000);
  const view = (views.get(tab) ?? overview)(signal, name, status);
  return () => {
    const s = status.data;
    return [
      heading(name, {within: ['Connectors', '#/connectors'], beside: s && badges(s), actions: s && actions(s, status.refresh)}),
      loaded(status, summary), tabs('connector', name, tab, ['Overview', 'Dead letters', 'Log']), s && h('div.page', {key: tab}, view()),
    ];
  };
}
