// Classic, consumer and share groups: their members, journal, lag and settings, and resetting their offsets.
import {path, send, watch} from './api.js';
import {heat, legend} from './chart.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {count, moment, rate} from './format.js';
import {historyCharts} from './history.js';
import {lag, lagColumn} from './lag.js';
import {all, live} from './live.js';
import {badge, button, card, empty, metrics, heading, link, loaded, named, number, search, table} from './parts.js';
import {resetOffsets} from './reset.js';
import {settingsTable} from './settings.js';

/** @import {Watched} from './api.js' */
/** @import {Column} from './parts.js' */
/**
 * @typedef {{kind: 'classic' | 'consumer' | 'share', state: string, lag: number, members: number, generation: number,
 *   offsets: {topic: string}[], assignments: object[], journal: object[]}} Described
 */

const heatMs = 10 * 60 * 1000;

/**
 * The application or connector whose offsets a group holds.
 * @param {string} group
 */
function ownerOf(group) {
  const [, kind, name] = /^(app|connector):(.*)$/s.exec(live.state?.groups[group]?.owner ?? '') ?? [];
  const owner = kind ? live.state?.[kind === 'app' ? 'apps' : 'connectors'][name] : undefined;
  return owner && {link: link(kind, name), state: owner.failed ? 'failed' : owner.state};
}

/**
 * Tasks commit without joining their group, so its own state says little about them.
 * @type {(group: {name: string, state: string}) => string}
 */
const stateOf = ({name, state}) => ownerOf(name)?.state ?? state;

/** @param {AbortSignal} signal */
export function groupsPage(signal) {
  /** @type {Watched | undefined} */
  let listed;
  let text = '';
  const list = table('Groups', g => g.name, [
    ['Name', 'name', g => link('group', g.name)], ['Kind', 'kind', null, 'minor'], ['State', stateOf, g => badge(stateOf(g))],
    ['Belongs to', 'owner', g => ownerOf(g.name)?.link ?? '–', 'minor'],
    ['Members', 'members', g => g.owner && !g.members ? '–' : count(g.members), 'number minor'],
    number('Read', 'rate', n => n == null ? '–' : rate(n), true), lagColumn(),
  ], 'No group to show.');
  return () => [
    heading('Groups'),
    card('All groups', search('Find a group', v => text = v),
      live.state ? list(named(all(live.state.groups), text)) :
        loaded(listed ??= watch('groups', signal), d => list(named(d.groups, text)))),
  ];
}

/** @type {(name: string, group: Watched<Described>) => void} */
const reset = (name, group) => resetOffsets(path`groups/${name}/reset`, {
  note: 'The group must have no members.', refresh: group.refresh, topics: group.data?.offsets.map(o => o.topic) ?? [],
});

/** @param {{rows: {topic: string, partition: number, lags: number[]}[], unlisted: number, step_ms: number}} history */
function heatMap({rows, unlisted, step_ms: step}) {
  if (!rows.length) return empty('No lag has been seen yet.');
  const lags = rows.map(r => ({name: `${r.topic}/${r.partition}`, values: r.lags}));
  return [
    heat('Lag of each partition over time', lags, heatMs / step, heatMs),
    unlisted > 0 && h('footer', `${count(unlisted)} more partitions are not shown`),
  ];
}

/** @typedef {Record<string, number[]>} Partitions */

/**
 * @param {Partitions | null} [partitions]
 * @returns {string}
 */
const partitionsText = partitions => Object.entries(partitions ?? {}).map(([topic, list]) => `${topic}: ${list.join(', ')}`).join('; ');

/**
 * Names the partitions of a member, and its target while that differs.
 * @param {{partitions: Partitions | null, target?: Partitions}} member
 * @returns {string}
 */
function assignmentText(member) {
  const has = partitionsText(member.partitions), target = partitionsText(member.target ?? member.partitions);
  return has === target ? has : `${has || 'none'} → ${target || 'none'}`;
}

/**
 * Makes the tables of a group's page, whose columns depend on the kind.
 * @param {'classic' | 'consumer' | 'share'} kind
 */
function tablesOf(kind) {
  const classic = kind === 'classic', share = kind === 'share', epoch = classic ? 'Generation' : 'Group epoch';
  /** @param {{error?: string}} o */
  const unavailable = o => o.error && h('span', {title: o.error}, badge('offline'));
  /** @type {Column} */
  const subscription = ['Subscription', m => [...m.topics ?? [], ...m.pattern ? [`/${m.pattern}/`] : []].join(', '), null, 'minor wrap'];
  return {
    epoch,
    offsets: table('Offsets', o => `${o.topic} ${o.partition}`, [
      ['Topic', 'topic', o => [link('topic', o.topic), unavailable(o)]], number('Partition', 'partition'),
      number(share ? 'Start' : 'Committed', 'committed', count, true), number('End', 'end', count, true), number('Lag', 'lag'),
      ...share ? [
        number('In flight', 'in_flight'), number('Given up', 'given_up', count, true), number('Dropped', 'dropped', count, true),
        number('Removed', 'removed', count, true),
      ] : [],
    ], share ? 'The group has no topic yet.' : 'The group has committed no offset.'),
    members: table('Members', m => m.member, [
      ['Member', 'member', m => [m.member, m.classic && badge('classic')], 'wrap'], ['Client', 'client', null, 'minor'],
      ['Host', 'host', null, 'minor'],
      ...classic ? [] : [number('Epoch', 'epoch', count, true), subscription],
      ['Partitions', assignmentText, null, 'wrap'],
    ], 'The group has no members now.'),
    journal: table('Journal', e => e.line, [
      ['Time', 'line', e => moment(Date.parse(e.at))], number(epoch, 'generation', count, true),
      ['What happened', 'what', null, 'wrap'], ['Member', 'member', null, 'minor wrap'],
    ], 'Nothing has happened since the coordinator started.'),
  };
}

/**
 * Shows the settings that apply to a group of that kind.
 * @param {AbortSignal} signal
 * @param {string} name
 * @returns {(kind: 'consumer' | 'share') => unknown}
 */
function settingsView(signal, name) {
  const route = path`groups/${name}/configs`;
  /** @type {Watched<{configs: import('./settings.js').Setting[]}>} */
  const settings = watch(route, signal, 10000);
  const list = settingsTable(route, settings.refresh);
  return kind => card('Settings', null,
    loaded(settings, s => list(s.configs.filter(c => c.name.startsWith('consumer.') === (kind === 'consumer')))));
}

/** @type {import('./pages.js').Page} */
export function groupPage(signal, name) {
  const group = watch(path`groups/${name}`, signal), history = watch(path`groups/${name}/lag-history`, signal, 3000);
  const charts = historyCharts(signal, 'group', name);
  /** @type {Record<string, ReturnType<typeof tablesOf>>} */
  const tables = {};
  /** @type {ReturnType<typeof settingsView> | undefined} */
  let settings;
  const lost = () => group.data.kind === 'share' ? 'Its queues and their acknowledgements are lost.' : 'Its committed offsets are lost.';
  const remove = () => confirm('Delete group', name, lost(), async () => {
    await send('DELETE', path`groups/${name}`);
    location.hash = '#/groups';
  });
  /** @param {Described} g */
  const view = g => {
    const {epoch, offsets, members, journal} = tables[g.kind] ??= tablesOf(g.kind);
    const now = live.state?.groups[name], owner = ownerOf(name);
    const cards = [card('Offsets', null, offsets(g.offsets)), (!owner || g.members > 0) && card('Members', null, members(g.assignments))];
    return [
      metrics(['Lag', lag(now ?? g)], ['Read', now ? rate(now.rate) : '–'],
        ...owner ? [['Belongs to', owner.link]] : [['Members', count(g.members)], [epoch, count(g.generation)]]),
      charts(),
      card('Lag of each partition', legend(['sunken', 'not known'], ['calm', 'none'], ['heat', 'most']), loaded(history, heatMap)),
      g.kind === 'classic' ? h('div.columns', cards) : cards,
      card('Journal', null, journal(g.journal.map((e, line) => ({...e, line})).reverse())),
      g.kind !== 'classic' && (settings ??= settingsView(signal, name))(g.kind),
    ];
  };
  return () => [
    heading(name, {
      within: ['Groups', '#/groups'], beside: group.data && [badge(stateOf({...group.data, name})), badge(`${group.data.kind} group`)],
      actions: group.data && [
        button('Delete', remove, {class: 'danger'}), button('Reset offsets', () => reset(name, group), {class: 'primary'}),
      ],
    }),
    loaded(group, view),
  ];
}
