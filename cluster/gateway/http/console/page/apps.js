// Applications: their running topology, tasks, state stores and logs.
import {path, send, watch} from './api.js';
import {line} from './chart.js';
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {bytes, cores, count, many, moment, rate} from './format.js';
import {graph} from './graph.js';
import {all, live, trace} from './live.js';
import {logsView} from './logs.js';
import {
  loading, badge, button, card, dropped, metrics, heading, link, links, loaded, named, number, problem, search, table, tabs,
} from './parts.js';
import {statementCard} from './query-statement.js';
import {storesView} from './stores.js';

export function appsPage(signal) {
  let text = '', listed = null;
  const list = table('Applications', a => a.name, [
    ['Name', 'name', a => link('app', a.name)],
    ['State', 'state', a => [badge(a.failed ? 'failed' : a.state), dropped(a) && [badge('degraded'), h('div.faint', dropped(a))]], 'wrap'],
    ['Tasks', 'tasks', a => `${a.running} of ${a.tasks}`, 'number minor'], number('Read', 'rate', rate, true), number('Lag', 'lag'),
    number('CPU', 'cpu', cores, true), number('Memory', 'memory_bytes', bytes, true), number('Disk', 'disk_bytes', bytes, true),
  ], 'No application to show. A topology in Go or a query in SQL is one.');
  return () => [
    heading('Applications'),
    card('All applications', search('Find an application', v => text = v),
      live.state ? list(named(all(live.state.apps), text)) : loaded(listed ??= watch('apps', signal), d => list(named(d.apps, text)))),
  ];
}

function operatorView(node, counted, app) {
  const passed = new Map();
  for (const p of app?.tasks.flatMap(t => t.passed ?? []).filter(p => p.node === node.name) ?? []) {
    passed.set(p.why, (passed.get(p.why) ?? 0) + p.records);
  }
  const fact = (name, value) => h('div', h('dt', name), h('dd', value));
  return h('dl.facts', fact('Operator', node.label ?? node.name), fact('Written at', h('code', node.place || '–')),
    fact('In', rate(counted?.in)), fact('Out', rate(counted?.out)), fact('Records', count(counted?.records ?? 0)),
    node.topics.length > 0 && fact('Topics', links('topic', node.topics)), node.stores.length > 0 && fact('Stores', node.stores.join(', ')),
    [...passed].map(([why, n]) => fact(`Not processed: ${why}`, count(n))));
}

export function topologyView(signal, name, app) {
  const plan = watch(path`apps/${name}/graph`, signal, 10000), draw = graph('Topology');
  const [rates, lags] = ['rate', 'lag'].map(metric => trace(state => state.apps[name]?.[metric], signal));
  const titleOf = n => n.internal && n.topics.length ? 'repartition' : n.topics[0] ?? n.stores[0] ?? n.name;
  let chosen = null;
  const picture = ({nodes, edges}) => {
    const counts = live.state?.apps[name]?.operators ?? {}, node = nodes.find(n => n.name === chosen);
    // An edge's rate is the input rate of its target, unless other edges end there too.
    const rateOf = e => edges.some(o => o !== e && o.to === e.to) ? counts[e.from]?.out : counts[e.to]?.in;
    return [
      draw(nodes.map(n => ({
        id: n.name, kind: n.label && !n.topics.length ? 'SQL' : n.kind, name: n.label ?? titleOf(n), detail: n.place,
        look: n.topics.length ? 'topic' : 'app',
        tone: n === node ? 'chosen' : '', onclick: () => (chosen = n.name, redraw()),
      })), edges.map(e => ({...e, rate: rateOf(e) ?? 0}))),
      node ? operatorView(node, counts[node.name], app.data) : h('footer', 'Choose an operator to see its metrics'),
    ];
  };
  return () => [
    card('Topology', null, loaded(plan, picture)),
    h('div.columns', card('Records read per second', null, line('Records read per second', rates)), card('Lag', null, line('Lag', lags))),
  ];
}

function tasksView(signal, name, app) {
  const restoring = t => t.restoring?.map(r => h('div.faint', `${r.store}: ${count(r.next)} of ${count(r.end)}`));
  const held = by => by && h('div.faint', `held by ${by.topic ? `${by.topic}/${by.partition}` : by.app} (${by.reason})`);
  const list = table('Tasks', t => t.task, [
    ['Task', 'task'], ['State', 'state', t => [badge(t.state), t.error && h('div.error', t.error), restoring(t)], 'wrap'],
    ['Node', 'member', t => [t.member ?? live.state?.member, t.moves_to && ` → ${t.moves_to}`], 'minor'],
    ['Watermark', t => t.clock?.stream_time_ms ?? -1, t => [moment(t.clock?.stream_time_ms || undefined), held(t.clock?.held_by)], 'minor'],
    number('Restarts', 'restarts', count, true), number('Late', 'late', count, true), number('Skipped', 'skipped', count, true),
    number('State size', 'state_bytes', bytes, true), number('Lag', 'lag_records'),
  ]);
  return () => card('Tasks', null, app.data ? list(app.data.tasks) : !app.error && loading());
}

const views = new Map([['tasks', tasksView], ['stores', storesView], ['logs', (signal, app) => logsView(signal, {app})]]);

export function appPage(signal, name, tab = 'topology') {
  const app = watch(path`apps/${name}`, signal), view = (views.get(tab) ?? topologyView)(signal, name, app);
  const statement = statementCard(signal, name);
  const control = (action, what) => button(action, () => ask({
    title: `${action} ${name}`, action, body: h('p', what),
    run: () => send('POST', path`apps/${name}/${action.toLowerCase()}`).then(app.refresh),
  }));
  return () => {
    const now = live.state?.apps[name], paused = /paused/i.test(app.data?.state);
    return [
      heading(name, {
        within: ['Applications', '#/apps'],
        beside: app.data && [
          badge(app.data.state), now?.failed > 0 && badge(`${many(now.failed, 'task')} failed`, 'bad'), dropped(now) && badge('degraded'),
        ],
        actions: app.data && (paused ? control('Resume', 'Its tasks continue from their committed offsets.') :
          control('Pause', 'Its tasks take no more records until they are resumed. Its state stores can still be read.')),
      }),
      problem(app.error), dropped(now) && h('p.problem', dropped(now), h('span.hint', app.data?.degraded?.detail)),
      metrics(['Read', rate(now?.rate)], ['Lag', count(now?.lag ?? app.data?.lag_records)], ['Tasks', count(app.data?.tasks.length)],
        ['CPU', cores(now?.cpu)], ['Memory', bytes(now?.memory_bytes)], ['Disk', bytes(now?.disk_bytes)]),
      statement(), tabs('app', name, tab, ['Topology', 'Tasks', 'Stores', 'Logs']),
      h('div.page', {key: tab}, view()),
    ];
  };
}
