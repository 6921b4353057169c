// What needs attention: nodes, partitions, applications, connectors and damage.
import {watch} from './api.js';
import {h} from './dom.js';
import {findings} from './findings.js';
import {count} from './format.js';
import {live} from './live.js';
import {badge, card, empty, heading, link, loaded, number, table} from './parts.js';

/** @import {Watched} from './api.js' */
/**
 * @typedef {{lost: {class: string, reason: string}[], read_only: {error: string}[], ranges: {from: number, to: number, error: string}[],
 *   unlisted: number}} Damage
 */

/** @param {Damage} d */
const damageOf = d => [
  ...d.lost.map(c => ({what: `The class ${c.class} takes no writes`, why: c.reason})),
  ...d.read_only.map(p => ({...p, what: 'Takes no writes', why: p.error})),
  ...d.ranges.map(r => ({
    ...r, what: r.from < 0 && r.to < 0 ? 'Entries cannot be read' : `Offsets ${count(r.from)} to ${count(r.to)}`, why: r.error,
  })),
].map((one, line) => ({...one, line}));

/** @param {AbortSignal} signal */
export function healthPage(signal) {
  /** @type {Watched<{checks: object[], troubled: object[]}>} */
  const cluster = watch('cluster', signal);
  /** @type {Watched<Damage>} */
  const damage = watch('/damage', signal, 5000);
  /** @type {import('./parts.js').Column[]} */
  const place = [['Topic', 'topic', p => p.topic ? link('topic', p.topic) : '–'], number('Partition', 'partition')];
  const partitions = table('Partitions in trouble', p => `${p.topic} ${p.partition}`, [...place, ['What is wrong', 'what', null, 'wrap']],
    'Every partition has a leader, and its replicas are in sync.');
  const ranges = table('Damage', d => d.line, [...place, ['What', 'what', null, 'wrap'], ['Why', 'why', null, 'wrap']],
    'This node has found no damage.');
  const checks = table('Checks of the cluster', c => c.line, [
    ['Check', 'check', c => c.check === 'members' ? 'nodes' : c.check], // scripts select by the name
    ['State', 'state', c => badge(c.state, c.state === 'ok' ? undefined : c.state)], ['Finding', 'says', null, 'wrap'],
    ['What to do', 'remedy', c => c.remedy ?? '–', 'wrap minor'],
  ]);
  /** @param {import('./live.js').State} state */
  const summary = state => {
    const [found, notes] = [findings(state), state.health.notes ?? []];
    return card('Now', found.length ? badge('needs attention', 'warn') : badge('healthy'),
      found.length + notes.length ? h('ul.findings', found.map(one => h('li.bad', one)), notes.map(note => h('li', note))) :
        empty('All nodes respond, and no task or connector has failed.'));
  };
  return () => [
    heading('Health'), live.state && summary(live.state),
    card('Cluster', null, loaded(cluster, c => checks(c.checks.map((one, line) => ({...one, line}))))),
    card('Partitions', null, loaded(cluster, c => partitions(c.troubled))),
    card('Damage', null, loaded(damage, d => [
      ranges(damageOf(d)), d.unlisted > 0 && h('footer', `${count(d.unlisted)} more are not listed`),
    ])),
  ];
}
