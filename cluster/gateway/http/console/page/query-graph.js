// The operators of a query, with one box for each clause. The page of its application has every single operator.
import {path, watch} from './api.js';
import {graph} from './graph.js';
import {live} from './live.js';
import {address, card, loaded} from './parts.js';

/**
 * @typedef {{name: string, label?: string, place: string, topics: string[], stores: string[], internal?: boolean}} Operator
 * @typedef {{nodes: Operator[], edges: {from: string, to: string}[]}} Topology
 */

/**
 * Maps the name of each operator to its clause: the connected operators with the same label and line.
 * @param {Topology} topology
 */
function clausesOf({nodes, edges}) {
  const clauses = new Map(nodes.map(n => [n.name, [n]]));
  for (const edge of edges) {
    const from = clauses.get(edge.from), to = clauses.get(edge.to);
    if (!from?.[0].label || !to || from === to || from[0].label !== to[0].label || from[0].place !== to[0].place) continue;
    from.push(...to);
    to.forEach(n => clauses.set(n.name, from));
  }
  return clauses;
}

/** @type {(app: string, clause: Operator[]) => import('./graph.js').GraphNode} */
function boxOf(app, clause) {
  const box = {id: clause[0].name, name: clause[0].label ?? clause[0].name, look: 'app'};
  const topic = clause.find(n => n.topics.length > 0 && !n.internal)?.topics[0], stores = [...new Set(clause.flatMap(n => n.stores))];
  if (topic) return {...box, kind: 'topic', look: 'topic', detail: topic, href: address('topic', topic)};
  if (stores.length) return {...box, kind: 'stateful', detail: stores.join(', '), href: address('app', app, 'stores')};
  return {...box, kind: clause.some(n => n.internal) ? 'internal topic' : 'stateless'};
}

/**
 * @param {AbortSignal} signal
 * @param {string} app
 * @returns {import('./dom.js').View}
 */
export function operatorsCard(signal, app) {
  /** @type {import('./api.js').Watched<Topology>} */
  const known = watch(path`apps/${app}/graph`, signal, 10000);
  const draw = graph('Operators');
  return () => card('Operators', null, loaded(known, topology => {
    const clauses = clausesOf(topology), counts = live.state?.apps[app]?.operators ?? {}, edges = new Map();
    for (const edge of topology.edges) {
      const [from, to] = [edge.from, edge.to].map(name => clauses.get(name)?.[0].name);
      if (from !== to) edges.set(`${from}\n${to}`, {from, to, rate: counts[edge.from]?.out ?? 0});
    }
    return draw([...new Set(clauses.values())].map(clause => boxOf(app, clause)), [...edges.values()]);
  }));
}
