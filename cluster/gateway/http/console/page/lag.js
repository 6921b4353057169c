// Shows the lag of a group, an application or a connector as a time, coloured by the node's verdict on it.
import {h} from './dom.js';
import {brief, span} from './format.js';
import {live} from './live.js';

/** @import {Lagging} from './live.js' */
/** @import {Column} from './parts.js' */

const verdicts = {
  behind: {tone: 'warn', title: 'Records have waited for more than half a minute'},
  blocked: {tone: 'warn', title: 'Messages wait for blocked actors, and the lag counts from the oldest of them'},
  stalled: {tone: 'bad', title: 'Records wait in a partition in which it has made no progress for more than a minute'},
  inactive: {tone: 'warn', title: 'Records wait because it is paused or has no members'},
};

/** @param {Lagging} [one] */
export const lagTone = one => one?.lag_state ? verdicts[one.lag_state].tone : '';

/**
 * How long the oldest unread record has waited, at least.
 * @param {Lagging} one
 */
export const lagMs = ({lag_since_ms: since}) => since && live.state ? live.state.at_ms - since : 0;

/** @param {Lagging} one */
export const lagTime = one => lagMs(one) < 1000 ? '< 1 s' : span(lagMs(one));

/** @param {Lagging | null} [one] from the live state; of others only the offsets are known */
export function lag(one) {
  if (one?.lag == null || one.lag < 0) return '–';
  const offsets = `${brief(one.lag)} offset${one.lag === 1 ? '' : 's'}`, state = one.lag_state;
  if (one.lag === 0) return h('span.lag', '0 s');
  if (!one.lag_since_ms) return h('span.lag', offsets);
  return h('span.lag', {class: lagTone(one), title: state && verdicts[state].title},
    h('span', lagTime(one)), ' ', h('small', state && `${state} · `, offsets));
}

/** @returns {Column<any>} a column for rows that are Lagging */
export const lagColumn = () => ['Lag', row => live.state ? lagMs(row) : row.lag ?? -1, lag, 'number'];
