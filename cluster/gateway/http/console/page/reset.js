// The dialog that resets the offsets of a group or a queue. It shows what would move first, and again after any change of the form.
import {send} from './api.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {changed, field, input, number, select, table} from './parts.js';

const targets = [['earliest', 'The start'], ['latest', 'The end'], ['time', 'A time'], ['offset', 'An offset'], ['shift', 'A shift by N']];

/** @param {Record<string, string>} v */
const positionOf = v => v.target === 'time' ? new Date(v.time).toISOString() : v.offset ?? v.shift?.replace(/^\d/, '+$&') ?? v.target;

/**
 * @param {string} route
 * @param {{note: string, refresh: () => unknown, topics?: string[]}} options with topics, the user may choose one
 */
export function resetOffsets(route, {note, refresh, topics}) {
  let target = 'earliest';
  /** @type {{from: number, to: number}[] | null} */
  let plan = null;
  const moves = table('Offsets that would move', o => `${o.topic} ${o.partition}`, [
    ['Topic', 'topic'], number('Partition', 'partition'), number('From', 'from'), number('To', 'to'),
  ], 'No offset would move.');
  ask({
    title: 'Reset offsets', action: () => plan ? 'Reset' : 'Dry run', danger: () => Boolean(plan),
    body: () => [
      h('div.fields', {oninput: changed(() => plan = null)},
        h('div.row', field('To', select('target', targets, {onchange: changed(v => target = v)})),
          topics && field('Topic', select('topic', [['', 'All'], ...new Set(topics)]))),
        target === 'time' && field('Time', input('time', {type: 'datetime-local', step: 1, required: true})),
        target === 'offset' && field('Offset', input('offset', {type: 'number', min: 0, required: true})),
        target === 'shift' && field('Offsets; below 0 goes back', input('shift', {type: 'number', required: true}))),
      h('p.faint', !plan && 'A dry run shows what would move. ', note),
      plan && h('div.plan', h('p', {role: 'status'}, 'Dry run: nothing has moved yet.'), moves(plan.filter(o => o.from !== o.to))),
    ],
    async run(v) {
      const response = await send('POST', route, {to: positionOf(v), topic: v.topic || undefined, execute: Boolean(plan)});
      if (response.done) return refresh();
      plan = response.offsets;
      return false;
    },
  });
}
