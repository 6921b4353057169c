// Classic, consumer and share groups: their members, journal, lag and settings, and resetting their offsets.
import {path, send, watch} from './api.js';
import {heat, legend} from './chart.js';
import {ask, confirm} from './dialog.js';
import {h} from './dom.js';
import {count, moment, rate} from './format.js';
import {all, live} from './live.js';
import {
  badge, button, card, changed, empty, field, metrics, heading, input, link, loaded, named, number, search, select, table,
} from './parts.js';
import {settingsTable} from './settings.js';

const heatMs = 10 * 60 * 1000;

function ownerOf(group) {
  const [, kind, name] = /^(app|connector):(.*)$/s.exec(group?.owner ?? '') ?? [];
  return kind ? link(kind, name) : '–';
}

export function groupsPage(signal) {
  let text = '', listed = null;
  const list = table('Groups', g => g.name, [
    ['Name', 'name', g => link('group', g.name)], ['Kind', 'kind', null, 'minor'], ['State', 'state', g => badge(g.state)],
    ['Belongs to', 'owner', ownerOf, 'minor'],
    number('Members', 'members', count, true), number('Read', 'rate', n => n == null ? '–' : rate(n), true), number('Lag', 'lag'),
  ], 'No group to show.');
  return () => [
    heading('Groups'),
    card('All groups', search('Find a group', v => text = v),
      live.state ? list(named(all(live.state.groups), text)) :
        loaded(listed ??= watch('groups', signal), d => list(named(d.groups, text)))),
  ];
}

const targets = [['earliest', 'The start'], ['latest', 'The end'], ['time', 'A time'], ['offset', 'An offset'], ['shift', 'A shift by N']];

// reset shows what would move first. Any change of the form makes it a dry run again.
function reset(name, group) {
  let target = 'earliest', plan = null;
  const moves = table('Offsets that would move', o => `${o.topic} ${o.partition}`, [
    ['Topic', 'topic'], number('Partition', 'partition'), number('From', 'from'), number('To', 'to'),
  ], 'No offset would move.');
  const toOf = v => target === 'time' ? new Date(v.time).toISOString() : v.offset ?? v.shift?.replace(/^\d/, '+$&') ?? target;
  ask({
    title: 'Reset offsets', action: () => plan ? 'Reset' : 'Dry run', danger: () => Boolean(plan),
    body: () => [
      h('div.fields', {oninput: changed(() => plan = null)},
        h('div.row', field('To', select('target', targets, {onchange: changed(v => target = v)})),
          field('Topic', select('topic', [['', 'All'], ...new Set(group.data?.offsets.map(o => o.topic))]))),
        target === 'time' && field('Time', input('time', {type: 'datetime-local', step: 1, required: true})),
        target === 'offset' && field('Offset', input('offset', {type: 'number', min: 0, required: true})),
        target === 'shift' && field('Records; below 0 goes back', input('shift', {type: 'number', required: true}))),
      plan ? h('div.plan', h('p', {role: 'status'}, 'Dry run: nothing has moved yet.'), moves(plan.offsets.filter(o => o.from !== o.to))) :
        h('p.faint', 'A dry run shows what would move. The group must have no members.'),
    ],
    async run(v) {
      const response = await send('POST', path`groups/${name}/reset`, {to: toOf(v), topic: v.topic || undefined, execute: Boolean(plan)});
      if (response.done) return group.refresh();
      plan = response;
      return false;
    },
  });
}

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
  const unavailable = o => o.error && h('span', {title: o.error}, badge('offline'));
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
      ...classic ? [] : [
        number('Epoch', 'epoch', count, true),
        ['Subscription', m => [...m.topics ?? [], ...m.pattern ? [`/${m.pattern}/`] : []].join(', '), null, 'minor wrap'],
      ],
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
  const route = path`groups/${name}/configs`, settings = watch(route, signal, 10000), list = settingsTable(route, settings.refresh);
  return kind => card('Settings', null,
    loaded(settings, s => list(s.configs.filter(c => c.name.startsWith('consumer.') === (kind === 'consumer')))));
}

export function groupPage(signal, name) {
  const group = watch(path`groups/${name}`, signal), history = watch(path`groups/${name}/lag-history`, signal, 3000);
  const tables = {};
  let settings = null;
  const lost = () => group.data.kind === 'share' ? 'Its queues and their acknowledgements are lost.' : 'Its committed offsets are lost.';
  const remove = () => confirm('Delete group', name, lost(), async () => {
    await send('DELETE', path`groups/${name}`);
    location.hash = '#/groups';
  });
  const view = g => {
    const {epoch, offsets, members, journal} = tables[g.kind] ??= tablesOf(g.kind);
    const cards = [card('Offsets', null, offsets(g.offsets)), card('Members', null, members(g.assignments))];
    return [
      metrics(['Lag', count(g.lag)], ['Read', rate(live.state?.groups[name]?.rate)], ['Members', count(g.members)],
        [epoch, count(g.generation)]),
      card('Lag over ten minutes', legend(['sunken', 'not known'], ['calm', 'none'], ['heat', 'most']), loaded(history, heatMap)),
      g.kind === 'classic' ? h('div.columns', cards) : cards,
      card('Journal', null, journal(g.journal.map((e, line) => ({...e, line})).reverse())),
      g.kind !== 'classic' && (settings ??= settingsView(signal, name))(g.kind),
    ];
  };
  return () => [
    heading(name, {
      within: ['Groups', '#/groups'], beside: group.data && [badge(group.data.state), badge(`${group.data.kind} group`)],
      actions: group.data && [
        button('Delete', remove, {class: 'danger'}), button('Reset offsets', () => reset(name, group), {class: 'primary'}),
      ],
    }),
    loaded(group, view),
  ];
}
