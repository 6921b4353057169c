// The shares of one node's memory, and who holds them.
import {path, watch} from './api.js';
import {caution} from './details.js';
import {h} from './dom.js';
import {bytes, count} from './format.js';
import {card, loaded, number, table} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Page} from './pages.js' */

/**
 * @typedef {{name: string, bytes: number}} Holder
 * @typedef {{name: string, limit_bytes: number, used_bytes: number, waiting: number, refused: number, cut_off: number,
 *   holders: Holder[]}} Share
 */

/** @param {Share} s */
function useOf({used_bytes: used, limit_bytes: limit, waiting}) {
  if (used < 0) return h('small', `up to ${bytes(limit)}`);
  return h('span.lag', {class: waiting > 0 && 'warn'}, bytes(used), ' ', h('small', `of ${bytes(limit)}`));
}

/** @param {Share} s */
const holdersOf = s => s.holders.map(one => `${one.name} ${bytes(one.bytes)}`).join(', ') || '–';

/** @type {Page} */
export function memoryView(signal, id) {
  /** @type {Watched<{limit_bytes: number, overcommitted: boolean, short?: boolean, shares: Share[]}>} */
  const known = watch(path`nodes/${id}/memory`, signal, 1000);
  const list = table('Shares', (/** @type {Share} */ s) => s.name, [
    ['Share', 'name', s => s.name.replace('_', ' ')], ['In use', 'used_bytes', useOf, 'number'],
    ['Largest holders', s => s.holders[0]?.bytes ?? 0, holdersOf, 'wrap'],
    number('Waiting', 'waiting', count, true), number('Refused', 'refused', count, true), number('Cut off', 'cut_off', count, true),
  ]);
  return () => [
    known.data?.short && caution('The node is nearly out of memory, and refuses new objects. Delete unused ones, or give it more memory.'),
    known.data?.overcommitted &&
      caution('When all shares are full, they exceed the limit. Give the node more memory, or lower the settings that name a share.'),
    card(known.data ? `Shares of ${bytes(known.data.limit_bytes)}` : 'Shares', null, loaded(known, ({shares}) => list(shares))),
  ];
}
