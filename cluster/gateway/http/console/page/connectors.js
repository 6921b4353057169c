// Connectors and their tasks, through the routes of Kafka Connect.
import {path, send, watch} from './api.js';
import {line} from './chart.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {count, many, rate} from './format.js';
import {all, live, sum, trace} from './live.js';
import {logsView} from './logs.js';
import {
  badge, button, card, dotted, dropped, heading, link, links, loaded, loading, metrics, named, number, search, table,
} from './parts.js';

/**
 * Says why a connector of the live state is degraded.
 * @param {{warnings?: number, degraded?: number, degraded_reason?: string}} [one]
 * @returns {string | false}
 */
const degraded = one => one?.warnings > 0 ? many(one.warnings, 'warning') : dropped(one);

export function connectorsPage() {
  let text = '';
  const list = table('Connectors', c => c.name, [
    ['Name', 'name', c => link('connector', c.name)],
    ['State', 'state', c => [
      badge(c.failed ? 'failed' : c.state), degraded(c) && [badge('degraded'), h('div.faint', degraded(c))],
      c.error && h('div.error', c.error),
    ], 'wrap'],
    ['Kind', c => `${c.class} (${c.type})`, null, 'minor'],
    ['Topics', c => Object.keys(c.topics ?? {})[0], c => links('topic', Object.keys(c.topics ?? {}).slice(0, 5)), 'minor wrap'],
    number('Tasks', 'tasks', count, true), number('Records', 'rate', rate),
  ], ['No connector to show. ', h('code', 'millstream connect create'), ' creates one.']);
  return () => [
    heading('Connectors'),
    card('All connectors', search('Find a connector', v => text = v),
      live.state ? list(named(all(live.state.connectors), text)) : !live.error && loading()),
  ];
}

export function connectorPage(signal, name) {
  const at = path`/connectors/${name}`, status = watch(`${at}/status`, signal), config = watch(`${at}/config`, signal, 10000);
  const rates = trace(state => state.connectors[name]?.rate, signal), log = logsView(signal, {connector: name});
  const control = (action, method, route, what) => button(action, () => ask({
    title: `${action} ${name}`, action, body: h('p', what), run: () => send(method, at + route).then(status.refresh),
  }));
  const tasks = table('Tasks', t => t.id, [
    ['Task', 'id'], ['State', 'state', t => [badge(t.state), t.trace && h('div.error', t.trace)], 'wrap'], ['Runs on', 'worker_id'],
  ], 'It has no tasks now.');
  const settings = table('Settings', s => s[0], [
    ['Setting', s => s[0], s => dotted(s[0]), 'wrap'], ['Value', s => s[1], s => h('code', s[1]), 'wrap'],
  ]);
  return () => {
    const now = live.state?.connectors[name], state = status.data?.connector.state;
    return [
      heading(name, {
        within: ['Connectors', '#/connectors'], beside: state && [badge(state), degraded(now) && badge('degraded')],
        actions: state && [
          control('Restart', 'POST', '/restart?includeTasks=true', 'The connector and its tasks restart from their committed offsets.'),
          /paused|stopped/i.test(state) ? control('Resume', 'PUT', '/resume', 'Its tasks continue from their committed offsets.') :
            control('Pause', 'PUT', '/pause', 'Its tasks move no records until they are resumed.'),
        ],
      }),
      loaded(status, s => [
        s.connector.trace && h('p.problem', s.connector.trace),
        s.connector.reason && h('p.problem', s.connector.reason),
        dropped(now) && h('p.problem', dropped(now), h('span.hint', s.degraded?.detail)),
        [s, ...s.tasks].flatMap(one => one.warnings ?? []).map(warning => h('p.problem', warning)),
        metrics(['Direction', s.type], ['Records', rate(now?.rate)], ['Tasks', count(s.tasks.length)],
          s.type === 'sink' ? ['Lag', count(sum(all(now?.topics), 'lag'))] : ['Topics', count(all(now?.topics).length)]),
        h('div.columns', card('Tasks', null, tasks(s.tasks)), card('Records per second', null, line('Records per second', rates))),
        card('Settings', null, loaded(config, c => settings(Object.entries(c)))), log(),
      ]),
    ];
  };
}
