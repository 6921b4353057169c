// What the balancer moves, plans and cannot do, and why.
import {send, watch} from './api.js';
import {caution, properties} from './details.js';
import {ask, confirmAction} from './dialog.js';
import {h} from './dom.js';
import {bytes, count, many, span} from './format.js';
import {rowButton} from './listing.js';
import {badge, button, card, empty, field, heading, input, link, loaded, metrics, table} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Child} from './dom.js' */
/** @import {Page} from './pages.js' */
/**
 * @typedef {{topic: string, partition: number, from: number[], to: number[], reason: string, waiting: string, bytes: number,
 *   copied_entries: number, entries: number, stalled: boolean}} Move
 * @typedef {{moves: Move[], total: number}} Moves
 * @typedef {{mode: string, move_rate: number, replace_after_ms: number, waiting: string, moving: Moves, planned: Moves, blocked: Moves,
 *   leader_transfers: number, pinned: string[]}} Balancer
 * @typedef {(body: object) => Promise<unknown>} Change
 */

const mebibyte = 1 << 20;
const minuteMs = 60000;

/** @param {Move} m */
const reasonOf = m => [
  m.reason || 'requested by an operator or an earlier controller', ' ', m.stalled && badge('stalled', 'bad'),
  m.waiting && h('span.hint', m.waiting),
  m.entries > 0 && h('div', h('progress', {value: m.copied_entries, max: m.entries, 'aria-label': 'Copied'})),
];

/** @type {(title: string) => (moves: Moves) => Child} */
function movesView(title) {
  const list = table(title, (/** @type {Move} */ m) => `${m.topic} ${m.partition} ${m.from}`, [
    ['Partition', m => `${m.topic}/${m.partition}`, m => [link('topic', m.topic), `/${m.partition}`]],
    ['Nodes, leader first', m => [m.from, m.to].filter(nodes => nodes.length).map(nodes => nodes.join(', ')).join(' → ')],
    ['Why', 'reason', reasonOf, 'wrap'], ['Size', 'bytes', m => m.bytes ? bytes(m.bytes) : '–', 'number minor'],
  ], 'None of them is in a topic that you may describe.');
  return ({moves, total}) => total > 0 &&
    card(title, total > moves.length && h('span.faint', `${count(moves.length)} of ${count(total)} are listed`), list(moves));
}

/** @type {(b: Balancer, change: Change) => void} */
const editSettings = (b, change) => ask({
  title: 'Balancer settings', action: 'Save',
  body: [
    field('Move rate per node, in MiB/s',
      input('rate', {type: 'number', min: 0.001, step: 'any', placeholder: 'no limit', value: b.move_rate > 0 && b.move_rate / mebibyte})),
    field('Replace a node that is down after, in minutes',
      input('after', {type: 'number', min: 0.001, step: 'any', required: true, value: b.replace_after_ms / minuteMs})),
  ],
  run: v => change({move_rate: v.rate ? Math.round(+v.rate * mebibyte) : -1, replace_after_ms: Math.round(+v.after * minuteMs)}),
});

/** @type {(b: Balancer, change: Change) => Child} */
function modeButton(b, change) {
  const [action, mode, effect] = b.mode === 'on' ?
    ['Pause', 'paused', 'It then only repairs damaged replicas and removes leaving nodes. Nodes that are down are not replaced.'] :
    ['Resume', 'on', 'It then moves replicas and leaders again, beginning with the planned moves.'];
  return button(action, () => ask({title: `${action} the balancer`, action, body: h('p', effect), run: () => change({mode})}));
}

/** @param {Balancer} b */
function summary(b) {
  if (b.waiting) return caution(`Replicas and leaders are not being evened out now: ${b.waiting}.`);
  const idle = b.moving.total + b.planned.total + b.blocked.total + b.leader_transfers === 0;
  return idle && card('Moves', null, empty('Nothing needs to move.'));
}

/** @type {Page} */
export function balancerPage(signal) {
  /** @type {Watched<Balancer>} */
  const known = watch('balancer', signal);
  /** @type {Change} */
  const change = body => send('PATCH', 'balancer', body).then(known.refresh);
  const moving = movesView('Moving'), blocked = movesView('Blocked'), planned = movesView('Planned');
  const unpin = (/** @type {string} */ topic) => confirmAction('Unpin',
    `The manual placement of ${topic} is given up, and the balancer may move it.`, () => change({unpin: [topic]}));
  const pinned = table('Pinned topics', String, [
    ['Topic', String, topic => link('topic', topic)], ['Actions', null, topic => rowButton('Unpin', topic, () => unpin(topic)), 'number'],
  ]);
  return () => {
    const now = known.data;
    return [
      heading('Balancer', {
        beside: now && badge(now.mode, now.mode === 'on' ? 'good' : 'warn'),
        actions: now && [modeButton(now, change), button('Edit settings', () => editSettings(now, change))],
      }),
      loaded(known, b => [
        metrics(['Moving', count(b.moving.total)], ['Planned', count(b.planned.total)], ['Blocked', count(b.blocked.total)],
          ['Leader transfers', count(b.leader_transfers)]),
        summary(b),
        b.leader_transfers > 0 && card('Leaders', null,
          h('p.padded', `${many(b.leader_transfers, 'partition')} will get another leader. That copies no data.`)),
        moving(b.moving), blocked(b.blocked), planned(b.planned),
        b.pinned.length > 0 && card('Pinned by manual placement', null, pinned(b.pinned)),
        card('Settings', null, properties(
          ['Move rate per node', b.move_rate > 0 ? `${bytes(b.move_rate)}/s` : 'no limit'],
          ['Replaces a node that is down for', span(b.replace_after_ms)],
          ['Goals, in this order', 'repair, removal, racks, disks, replicas, leaders'])),
      ]),
    ];
  };
}
