// What needs attention, according to the live state.
import {clock, many} from './format.js';
import {lagTime} from './lag.js';
import {all} from './live.js';
import {dropped, link} from './parts.js';

/** @type {(kind: string, consumers: (import('./live.js').Lagging & {name: string})[]) => import('./dom.js').Child[]} */
const stalled = (kind, consumers) => consumers.filter(one => one.lag_state === 'stalled')
  .map(one => [link(kind, one.name), ` is stalled: records have waited for ${lagTime(one)}`]);

/**
 * Says what is wrong with an application, if anything.
 * @param {import('./live.js').App} app
 */
export function appFailure({failed, state, blocked_actors: blocked}) {
  if (failed) return `${many(failed, 'task')} failed`;
  if (blocked && state === 'failed') return many(blocked, 'blocked actor');
  return state === 'unknown' ? 'no instance responds' : state === 'failed' && 'failed';
}

/**
 * The findings about nodes and partitions, one for each cause. Those of `cluster health` have the consequences folded in. The feed's own
 * say the same in other words, but a few seconds earlier and also without a controller. So they are shown until those name the node.
 * @param {import('./live.js').State} state
 */
function ofCluster(state) {
  const {reasons = [], warnings = []} = state.health;
  const named = (warnings.join(';').match(/\bnodes?( \d+| and \d+)+/g) ?? []).join(' ').split(' ');
  const ofOthers = all(state.members).filter(m => !named.includes(m.name)).flatMap(m => m.up
    ? reasons.filter(reason => reason.startsWith(`node ${m.name}: `))
    : [`Node ${m.name} is down${m.gone_since_ms ? ` since ${clock(m.gone_since_ms)}` : ''}`]);
  const lines = [...warnings, ...ofOthers];
  return lines.length > 0 ? lines : reasons;
}

/**
 * @param {import('./live.js').State} state
 * @returns {import('./dom.js').Child[]}
 */
export function findings(state) {
  const {damaged} = state.health;
  return [
    ...ofCluster(state),
    ...all(state.members).filter(m => m.up && m.error).map(m => `Node ${m.name} reports no metrics: ${m.error}`),
    damaged > 0 && `Damage in ${many(damaged, 'place')}: the console of each node lists its own`,
    ...all(state.apps).filter(appFailure).map(a => [link('app', a.name), `: ${appFailure(a)}`]),
    ...all(state.connectors).filter(c => c.failed || /failed/i.test(c.state))
      .map(c => [link('connector', c.name), `: ${c.error ?? 'failed'}`]),
    ...all(state.apps).filter(dropped).map(a => [link('app', a.name), ` is degraded: ${dropped(a)}`]),
    ...all(state.connectors).filter(dropped).map(c => [link('connector', c.name), ` is degraded: ${dropped(c)}`]),
    ...all(state.connectors).filter(c => c.class === 'mirror' && c.warnings)
      .map(c => [link('mirror', c.name), ` is degraded: ${many(c.warnings ?? 0, 'warning')}`]),
    ...stalled('group', all(state.groups).filter(g => !g.owner)),
    ...stalled('app', all(state.apps)), ...stalled('connector', all(state.connectors)),
  ].filter(Boolean);
}
