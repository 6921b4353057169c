// SQL queries: the persistent ones of the cluster, and the push queries of this node.
import {query as parameters} from './api.js';
import {ask, confirm, confirmAction} from './dialog.js';
import {h} from './dom.js';
import {count, cut, many, rate} from './format.js';
import {historyCharts} from './history.js';
import {lag, lagColumn} from './lag.js';
import {live} from './live.js';
import {loadedIfEnabled} from './optional.js';
import {button, card, heading, link, links, loaded, metrics, search, table} from './parts.js';
import {operatorsCard} from './query-graph.js';
import {statementView} from './query-statement.js';
import {execute, quoted, watchStatement} from './sql-api.js';
import {planView, queryState} from './sql-entities.js';

/** @import {View} from './dom.js' */
/** @import {Page} from './pages.js' */
/** @import {Entity} from './sql-api.js' */

/** @type {(label: string, text: string) => unknown} */
const editorLink = (label, text) => h('a.button', {href: `#/sql${parameters({text})}`}, label);

/** @type {Page} */
export function queriesPage(signal) {
  const listing = watchStatement('SHOW QUERIES', signal);
  let wanted = '';
  /** @param {Entity} q */
  const statement = q => h('code', cut(q.queryString, 160));
  /** @param {Entity} q */
  const terminate = q => confirmAction('Terminate', `The client of ${q.id} gets no more rows.`,
    () => execute(`TERMINATE ${quoted(q.id)}`).then(listing.refresh));
  const persistent = table('Persistent queries', q => q.id, [
    ['Query', 'id', q => link('queries', q.id)], ['State', 'state', q => [queryState(q), q.why && h('div.faint', q.why)], 'wrap'],
    ['Statement', 'queryString', statement, 'wrap minor'],
    ['Writes', q => q.sinks[0], q => links('topic', q.sinkKafkaTopics), 'minor'], lagColumn(),
  ], ['No query to show. ', h('code', 'CREATE MATERIALIZED VIEW'), ' starts one.']);
  const transient = table('Queries of clients', q => q.id, [
    ['Statement', 'queryString', statement, 'wrap'], ['Query', 'id', null, 'minor'], ['User', 'owner', null, 'minor'],
    ['Actions', null, q => button('Terminate', () => terminate(q), {class: 'small danger'}), 'number'],
  ], 'No client runs a query on this node.');
  return () => [
    heading('Queries', {actions: h('a.button', {href: '#/sql'}, 'Write SQL')}),
    loadedIfEnabled('SQL', listing, ({queries, warnings}) => {
      const found = /** @type {Entity[]} */ (queries).filter(q => `${q.id} ${q.queryString}`.toLowerCase().includes(wanted));
      return [
        warnings.map((/** @type {Entity} */ w) => h('p.problem', w.message)),
        card('Persistent queries', search('Find a query', text => wanted = text),
          persistent(found.filter(q => q.application).map(q => ({...live.state?.apps[q.application], ...q})))),
        card('Queries of clients', null, transient(found.filter(q => !q.application))),
      ];
    }),
  ];
}

/**
 * @param {Entity} q
 * @param {() => unknown} refresh
 */
function actions(q, refresh) {
  /** @type {(action: string, effect: string) => unknown} */
  const control = (action, effect) => button(action, () => ask({
    title: `${action} ${q.id}`, action, body: h('p', effect), run: () => execute(`${action} ${quoted(q.id)}`).then(refresh),
  }));
  const terminate = async () => {
    await execute(`TERMINATE ${quoted(q.id)}`);
    location.hash = '#/queries';
  };
  const warning = `The query ends, and its state is deleted. ${q.sinks[0]} keeps its rows, but gets no more from it.`;
  return [
    editorLink('Select rows', `SELECT * FROM ${quoted(q.sinks[0])} LIMIT 100;`),
    q.state === 'PAUSED' ? control('Resume', 'It continues from its committed offsets.') :
      control('Pause', 'Its results are not updated until it is resumed.'),
    button('Terminate', () => confirm('Terminate', q.id, warning, terminate), {class: 'danger'}),
  ];
}

/** @param {Entity} q */
const troubles = q => [
  q.why && h('p.problem', q.why),
  q.degraded?.records > 0 && h('p.problem', `${many(q.degraded.records, 'record')} dropped lately, last: ${q.degraded.reason}. `,
    'Dead letters go to ', link('topic', q.deadLetterTopic), '.', h('span.hint', q.degraded.detail)),
  q.failures?.map((/** @type {Entity} */ f) =>
    h('p.problem', `Line ${f.line}, column ${f.column} of its script gave NULL ${many(f.count, 'time')} on this node: ${f.why}`)),
];

/** @type {Page} */
export function queryPage(signal, id) {
  const explained = watchStatement(`EXPLAIN ${quoted(id)}`, signal);
  /** @type {View[] | undefined} */
  let running;
  /** @param {Entity} entity */
  const body = ({queryDescription: q}) => {
    const app = q.application, now = live.state?.apps[app];
    if (q.topology) running ??= [operatorsCard(signal, app), historyCharts(signal, 'app', app)];
    return [
      troubles(q),
      metrics(['Read', now ? rate(now.rate) : '–'], ['Lag', lag(now ?? {lag: q.lagRecords ?? 0})], ['Late', count(q.lateRecords ?? 0)],
        ['Skipped', count(q.skippedRecords ?? 0)]),
      card('Statement', null, statementView(q),
        h('p.sql-note', `Reads ${q.sources.join(', ')} · Writes `, links('topic', q.sinkKafkaTopics), q.owner && ` · Runs as ${q.owner}`,
          ' · Tasks, stores and log: ', link('app', app))),
      running?.map(view => view()), q.relationalPlan && card('Plan and state', null, planView(q)),
    ];
  };
  return () => {
    const q = explained.data?.queryDescription;
    return [
      heading(id, {within: ['Queries', '#/queries'], beside: q && queryState(q), actions: q && actions(q, explained.refresh)}),
      loaded(explained, body),
    ];
  };
}
