// The engine's own actors on each node: partitions, coordinators and tasks.
import {watch} from './api.js';
import {cells, legend} from './chart.js';
import {msSince} from './details.js';
import {h} from './dom.js';
import {count, many, span} from './format.js';
import {card, loaded, number, search, table} from './parts.js';

/** @import {Watched} from './api.js' */
/**
 * @typedef {{kind: string, name: string, role?: string, mailbox: number, restarts: number, since_ms: number}} Actor
 * @typedef {{member: number, actors: Actor[], kinds: object[], unlisted: number, error?: string}} NodeActors
 */

/** @param {Actor} a */
function colourOf(a) {
  if (a.restarts) return 'bad';
  if (a.mailbox > 10) return 'warn';
  if (!a.role) return 'app';
  return a.role === 'follower' ? 'calm' : 'accent';
}

/** @param {NodeActors} m */
function nodeCells(m) {
  const list = m.actors.map(a => ({
    colour: colourOf(a), title: `${a.kind} ${a.name}: ${count(a.mailbox)} in its mailbox, ${many(a.restarts, 'restart')}`,
  }));
  return h('div.cells', {key: m.member},
    h('h3', `Node ${m.member}`, h('span', m.error || many(m.actors.length + m.unlisted, 'actor')),
      m.unlisted > 0 && h('span', `${count(m.unlisted)} are not listed`)),
    list.length > 0 && cells(`The actors of node ${m.member}; the table below lists them`, list));
}

/** @type {(nodes: NodeActors[], text: string) => {nodes: NodeActors[], text: string, cells: unknown, kinds: object[], actors: Actor[]}} */
const rowsOf = (nodes, text) => ({
  nodes, text, cells: nodes.map(nodeCells),
  kinds: nodes.flatMap(({member, kinds}) => kinds.map(kind => ({...kind, member}))),
  actors: nodes.flatMap(({member, actors}) =>
    actors.filter(a => `${a.kind} ${a.name}`.toLowerCase().includes(text)).map(actor => ({...actor, member}))),
});

const keys = [['accent', 'leader'], ['calm', 'follower'], ['app', 'other'], ['warn', 'backlog'], ['bad', 'has restarted']];

/** @param {AbortSignal} signal */
export function actorsView(signal) {
  /** @type {Watched<{members: NodeActors[]}>} */
  const known = watch('actors', signal, 1000);
  const kinds = table('Kinds of actors', k => `${k.member} ${k.kind}`, [
    ['Kind', 'kind'], ['Node', 'member', null, 'minor'], number('Actors', 'count'), number('Messages', 'received', count, true),
    number('Mailbox', 'mailbox'), number('Restarts', 'restarts'),
  ]);
  const list = table('Actors', a => `${a.member} ${a.kind} ${a.name}`, [
    ['Name', 'name', null, 'wrap'], ['Kind', a => [a.kind, a.role].filter(Boolean).join(', '), null, 'minor'],
    ['Node', 'member', null, 'minor'], ['Uptime', a => -a.since_ms, a => span(msSince(a.since_ms)), 'number minor'],
    number('Mailbox', 'mailbox'), number('Restarts', 'restarts'),
  ], 'No actor matches.');
  let text = '', rows = rowsOf([], text);
  return () => loaded(known, ({members}) => {
    if (rows.nodes !== members || rows.text !== text) rows = rowsOf(members, text); // thousands: not for each redraw
    return [
      card('Internal actors', legend(...keys), rows.cells),
      card('By kind', null, kinds(rows.kinds)),
      card('All internal actors', search('Find an actor', v => text = v), list(rows.actors)),
    ];
  });
}
