// The list of topics, and one topic with its partitions and settings.
import {path, send, watch} from './api.js';
import {ask, confirm} from './dialog.js';
import {h} from './dom.js';
import {bytes, count, pairs, rate, span} from './format.js';
import {historyCharts} from './history.js';
import {lagColumn} from './lag.js';
import {all, live, topicsOf} from './live.js';
import {
  address, badge, button, card, changed, check, field, metrics, heading, input, link, loaded, named, number, search, table, tabs,
} from './parts.js';
import {recordsView, writeRecord} from './records.js';
import {settingsTable} from './settings.js';
import {sizeMetrics, tieringCard, uploadProblem} from './tiering.js';
import {traceView} from './trace.js';

/** @import {Watched} from './api.js' */
/** @import {Edge, Topic} from './live.js' */
/** @typedef {(name: string, topic: Watched, signal: AbortSignal) => import('./dom.js').View} Tab */

/** @param {Topic} [topic] */
function retention(topic) {
  if (topic?.retention_ms === undefined) return '–';
  const {compacted, retention_ms: ms, retention_bytes: size} = topic;
  return [compacted && 'compacted', ms >= 0 && span(ms), size >= 0 && `${bytes(size)} a partition`].filter(Boolean).join(', ') || 'forever';
}

/** @param {Topic} topic */
const sizeOf = topic => [bytes(topic.bytes), !!topic.remote_bytes && h('div.faint', `${bytes(topic.remote_bytes)} remote`)];

function createTopic() {
  ask({
    title: 'New topic', action: 'Create',
    body: [
      field('Name', input('name', {required: true})),
      h('div.row', field('Partitions', input('partitions', {type: 'number', min: 1, value: 1, required: true})),
        field('Replicas', input('replicas', {type: 'number', min: 1, placeholder: 'default'}))),
      field('Settings, one a line', h('textarea', {name: 'configs', rows: 3, placeholder: 'retention.ms=86400000'})),
    ],
    async run({name, partitions, replicas, configs}) {
      const topic = {name: name.trim(), partitions: +partitions, replicas: +replicas || undefined};
      await send('POST', 'topics', {...topic, configs: Object.fromEntries(pairs(configs))});
      location.hash = address('topic', topic.name);
    },
  });
}

/** @param {AbortSignal} signal */
export function topicsPage(signal) {
  /** @type {Watched | undefined} a user who may not see the feed can still list their own topics */
  let listed;
  let text = '', internal = false;
  const list = table('Topics', t => t.name, [
    ['Name', 'name', t => [
      link('topic', t.name), t.internal && badge('internal'), t.mirror && badge('mirrored', 'info'), t.offline > 0 && badge('offline'),
    ]],
    number('Partitions', 'partitions', count, true), number('Replicas', 'replicas', count, true), number('Offsets', 'records', count, true),
    ['Size', 'bytes', sizeOf, 'number'],
    ['Retention', t => t.retention_ms < 0 ? Number.MAX_VALUE : t.retention_ms, retention, 'number minor'],
    number('Written', 'rate', n => n == null ? '–' : rate(n)),
  ], 'No topic to show.');
  /** @param {{name: string, internal: boolean}[]} topics */
  const shown = topics => list(named(topics.filter(t => internal || !t.internal), text));
  return () => [
    heading('Topics', {actions: button('New topic', createTopic, {class: 'primary'})}),
    card('All topics', h('div.actions', check('Internal', {onchange: changed(v => internal = v)}), search('Find a topic', v => text = v)),
      live.state ? shown(topicsOf(live.state)) : loaded(listed ??= watch('topics', signal), data => shown(data.topics))),
  ];
}

/** @type {Tab} */
function partitionsView(name, topic) {
  const list = table('Partitions', p => p.partition, [
    ['Partition', 'partition'], ['Leader', 'leader', p => p.leader > 0 ? `node ${p.leader}` : badge('offline')],
    ['Replicas', p => p.replicas.join(', '), null, 'minor'],
    number('First offset', 'start', count, true), number('Next offset', 'end'), number('Size', 'bytes', bytes),
  ]);
  const add = () => ask({
    title: 'More partitions', action: 'Add',
    body: [
      h('p', 'Keys go to other partitions from then on, and partitions cannot be removed.'),
      field('Total partitions', input('n', {type: 'number', min: topic.data.partitions.length + 1, required: true})),
    ],
    run: ({n}) => send('PATCH', path`topics/${name}`, {partitions: +n}).then(topic.refresh),
  });
  const tiering = tieringCard();
  return () => [
    card('Partitions', topic.data && button('Add partitions', add), loaded(topic, t => list(t.partitions))),
    tiering(topic.data?.partitions),
  ];
}

/** @type {Tab} */
function readersView(name) {
  const list = table('Readers', r => `${r.kind} ${r.name}`, [
    ['Name', 'name', r => link(r.kind, r.name)], ['Kind', r => r.kind === 'app' ? 'application' : r.kind],
    number('Read', 'rate', rate), lagColumn(),
  ], 'No group, application or connector reads this topic.');
  /** @type {<T extends {name: string}>(kind: string, some: T[], topics: (one: T) => Record<string, Edge>) => {name: string}[]} */
  const of = (kind, some, topics) => some.filter(one => topics(one)[name]).map(one => ({...topics(one)[name], kind, name: one.name}));
  return () => card('Readers', null, live.state && list(named([
    ...of('app', all(live.state.apps), a => a.inputs), ...of('group', all(live.state.groups).filter(g => !g.owner), g => g.topics),
    ...of('connector', all(live.state.connectors).filter(c => c.type === 'sink'), c => c.topics),
  ])));
}

/** @type {Tab} */
function settingsView(name, topic) {
  const list = settingsTable(path`topics/${name}`, topic.refresh);
  const remove = () => confirm('Delete topic', name, 'All its records are lost.', async () => {
    await send('DELETE', path`topics/${name}`);
    location.hash = '#/topics';
  });
  return () => card('Settings', button('Delete topic', remove, {class: 'danger'}), loaded(topic, t => list(t.configs)));
}

/** @type {Tab} */
const historyView = (name, _, signal) => historyCharts(signal, 'topic', name);

const views = new Map([['history', historyView], ['partitions', partitionsView], ['readers', readersView], ['settings', settingsView]]);

/** @type {import('./pages.js').Page} */
export function topicPage(signal, name, tab = 'records', ...place) {
  const topic = watch(path`topics/${name}`, signal, 3000);
  const records = views.has(tab) || tab === 'follow' ? null : recordsView(signal, name, topic);
  const view = records ?? views.get(tab)?.(name, topic, signal) ?? traceView(signal, name, place[0], place[1]);
  return () => {
    const now = live.state?.topics[name], partitions = topic.data?.partitions, mirror = topic.data?.mirror;
    return [
      heading(name, {
        within: ['Topics', '#/topics'], beside: mirror ? badge('mirrored', 'info') : topic.data?.internal && badge('internal'),
        actions: mirror ? h('span.faint', 'Read-only until it is promoted in the mirror ', link('mirror', mirror)) :
          button('Write a record', () => writeRecord(name, records?.refresh), {class: 'primary'}),
      }),
      metrics(['Offsets', count(now?.records)], ['Written', now ? rate(now.rate) : '–'], ['Partitions', count(partitions?.length)],
        ...sizeMetrics(partitions), ['Retention', retention(now)]),
      uploadProblem(partitions),
      tabs('topic', name, tab, ['Records', 'Follow', 'History', 'Partitions', 'Readers', 'Settings']),
      h('div.page', {key: tab}, view()),
    ];
  };
}
