// Shows the results of statements that are not queries.
import {h} from './dom.js';
import {count} from './format.js';
import {badge, link, links, table} from './parts.js';

/** @import {View} from './dom.js' */
/** @import {Column} from './parts.js' */
/** @import {Entity} from './sql-api.js' */

/** @type {(label: string, rows: Entity[] | undefined, columns: Column<Entity>[]) => View} */
function listed(label, rows = [], columns) {
  const view = table(label, (/** @type {Entity} */ row) => rows.indexOf(row), columns);
  return () => view(rows);
}

/** @type {(title: string, text?: string) => unknown} */
export const textBlock = (title, text) => Boolean(text) && h('div.sql-text', h('h3', title), h('pre', {tabindex: 0}, text));

/** @param {Entity} query */
export const queryState = query => [
  badge(query.state.replace('_', ' ')), (query.degraded?.records > 0 || query.state === 'RUNNING' && query.why) && [' ', badge('degraded')],
];

/** @param {Entity} query */
export const planView = query => [textBlock('Plan', query.relationalPlan), textBlock('State', query.stateStores?.join('\n'))];

/** @param {Entity} source */
const kindOf = source => source.isView ? `${source.isMaterialized ? 'materialized ' : ''}view` : source.type.toLowerCase();

/** @param {Entity} e */
const sources = e => listed('Sources', e.streams ?? e.tables, [
  ['Name', 'name'], ['Kind', kindOf], ['Topic', 'topic', s => s.topic && link('topic', s.topic)], ['Key', 'keyFormat'],
  ['Value', 'valueFormat'],
]);

/** @param {Entity} e */
const functions = e => listed('Functions', e.functions, [
  ['Name', 'name'], ['Signatures', 'name', f => h('code.cell', f.signatures?.join('\n'))], ['Description', 'description', null, 'wrap'],
]);

/** @param {Entity} e */
function described({sourceDescription: s}) {
  const columns = listed('Columns', s.fields, [
    ['Column', 'name', null, 'wrap'], ['Type', f => f.schema.sql, null, 'wrap'], ['Key', f => f.type ? 'key' : ''],
  ]);
  /** @param {Entity[]} [all] */
  const queries = all => links('queries', all?.map(q => q.id));
  return () => [
    columns(), textBlock('Statement', s.statement),
    h('p.sql-note', s.topic && ['Topic: ', link('topic', s.topic), ' · '], s.records && `${count(s.records)} offsets · `,
      'Written by: ', queries(s.writeQueries), ' · Read by: ', queries(s.readQueries)),
  ];
}

/** @param {Entity} e */
function done({commandStatus: status, info}) {
  return () => h('p.sql-message', status.message, ' ',
    status.queryId && link('queries', status.queryId), info && link('connector', info.name));
}

/** @type {Record<string, (e: Entity) => View>} */
const views = {
  streams: sources,
  tables: sources,
  function_names: functions,
  describe_function: functions,
  sourceDescription: described,
  kafka_topics: e => listed('Topics', e.topics, [
    ['Topic', 'name', t => link('topic', t.name)], ['Partitions', t => t.replicaInfo.length, null, 'number'],
  ]),
  properties: e => listed('Properties', e.properties, [['Property', 'name'], ['Value', 'value']]),
  queries: e => listed('Queries', e.queries, [
    ['Query', 'id', q => q.application ? link('queries', q.id) : q.id], ['State', 'state', queryState],
    ['Statement', 'queryString', q => h('code.cell', q.queryString)],
  ]),
  queryDescription: ({queryDescription: q}) => () => [
    planView(q), textBlock('Operators', q.topology), q.id && h('p.sql-note', link('queries', q.id)),
  ],
  connector_list: e => listed('Connectors', e.connectors, [
    ['Name', 'name', c => link('connector', c.name)], ['Plugin', 'className'], ['Direction', 'type'], ['State', 'state'],
  ]),
  connector_description: e => () => h('p.sql-message', link('connector', e.status.name), badge(e.status.connector.state),
    ` ${e.connectorClass} · Topics: `, links('topic', e.topics)),
};

/** @param {Entity} entity */
export const entityView = entity => (views[entity['@type']] ?? done)(entity);
