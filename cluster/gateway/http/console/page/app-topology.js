// The running topology of an application, with each operator's rates, and the application's last hour.
import {blockedByType} from './actor-types.js';
import {path, watch} from './api.js';
import {h, redraw} from './dom.js';
import {count, rate} from './format.js';
import {graph} from './graph.js';
import {historyCharts} from './history.js';
import {live} from './live.js';
import {address, card, changed, check, empty, links, loaded, loading} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Application, AppTab} from './app-types.js' */
/** @import {Child} from './dom.js' */
/** @import {GraphEdge, GraphNode} from './graph.js' */

/**
 * @typedef {{name: string, label?: string, kind: string, place: string, topics: string[], stores: string[], internal?: boolean}} Operator
 * @typedef {{from: string, to: string}} Edge
 * @typedef {{operator: string, kind: string, title: string, undeclared?: boolean}} Box
 * @typedef {{boxes: Box[], links: (Edge & {via: Edge, possible?: boolean})[]}} Overview
 * @typedef {{nodes: Operator[], edges: Edge[], overview?: Overview}} Plan
 * @typedef {import('./live.js').App['operators']} Counts
 */

/** @type {(name: string, value: Child) => Child} */
const fact = (name, value) => h('div', h('dt', name), h('dd', value));

/**
 * @param {Operator} node
 * @param {{in: number, out: number, records: number} | undefined} counted
 * @param {Application | null} app
 */
function operatorView(node, counted, app) {
  const passed = new Map();
  for (const p of app?.tasks.flatMap(t => t.passed ?? []).filter(one => one.node === node.name) ?? []) {
    passed.set(p.why, (passed.get(p.why) ?? 0) + p.records);
  }
  return h('dl.facts', fact('Operator', node.label ?? node.name), fact('Written at', h('code', node.place || '–')),
    fact('In', rate(counted?.in)), fact('Out', rate(counted?.out)), fact('Records', count(counted?.records ?? 0)),
    node.topics.length > 0 && fact('Topics', links('topic', node.topics)), node.stores.length > 0 && fact('Stores', node.stores.join(', ')),
    [...passed].map(([why, n]) => fact(`Not processed: ${why}`, count(n))));
}

/**
 * @param {Operator} n
 * @param {boolean} hasActors the names of their operators say what each internal topic is for
 */
function titleOf(n, hasActors) {
  if (n.label) return n.label;
  if (n.internal && n.topics.length) return hasActors ? n.name : 'repartition';
  return n.topics[0] ?? n.stores[0] ?? n.name;
}

/**
 * The rate of an edge is the input rate of its target, unless other edges end there too.
 * @type {(e: Edge, plan: Plan, counts: Counts) => number}
 */
const rateOf = (e, {edges}, counts) =>
  (edges.some(o => o.from !== e.from && o.to === e.to) ? counts[e.from]?.out : counts[e.to]?.in) ?? 0;

/**
 * The actor types and topics of an application. What a worker has not declared appears once it has carried a record.
 * @param {string} name
 * @param {Plan} plan
 * @param {Overview} overview
 * @param {Application | null} app
 * @returns {[GraphNode[], GraphEdge[]]}
 */
function overviewOf(name, plan, {boxes, links: all}, app) {
  const counts = live.state?.apps[name]?.operators ?? {}, blocked = blockedByType(app);
  const used = all.filter(l => !l.possible || counts[l.via.to]?.records > 0);
  /** @type {Map<string, GraphEdge>} */
  const edges = new Map();
  for (const {from, to, via} of used) {
    const key = `${from}\n${to}`;
    edges.set(key, {from, to, rate: (edges.get(key)?.rate ?? 0) + rateOf(via, plan, counts)});
  }
  const shown = boxes.filter(b => b.kind !== 'topic' || !b.undeclared || used.some(l => l.to === b.operator));
  return [shown.map(b => {
    const box = {id: b.operator, kind: b.kind, name: b.title, look: 'app'}, stuck = blocked.get(b.title);
    if (b.kind === 'topic') return {...box, look: 'topic', href: b.title.startsWith('(') ? undefined : address('topic', b.title)};
    if (b.kind !== 'actor type') return {...box, detail: plan.nodes.find(n => n.name === b.operator)?.place};
    const detail = stuck ? `${count(stuck)} blocked` : rate(counts[b.operator]?.in);
    return {...box, href: address('actors', name, b.title), detail, tone: stuck ? 'bad' : ''};
  }), [...edges.values()]];
}

/** @type {AppTab} */
export function topologyView(signal, name, app) {
  const draw = graph('Topology'), charts = historyCharts(signal, 'app', name);
  /** @type {Watched<Plan> | undefined} */
  let plan;
  let chosen = '', showsAll = false;
  /** @param {Plan} drawn */
  const picture = drawn => {
    if (drawn.overview && !showsAll) {
      const note = drawn.overview.boxes.some(b => b.undeclared) && '. A send between the types of a worker is drawn once it has happened';
      return [draw(...overviewOf(name, drawn, drawn.overview, app.data)), h('footer', h('p', 'Choose a type to see its actors', note))];
    }
    const counts = live.state?.apps[name]?.operators ?? {}, node = drawn.nodes.find(n => n.name === chosen);
    const boxes = drawn.nodes.map(n => ({
      id: n.name, kind: n.label && !n.topics.length ? 'SQL' : n.kind, name: titleOf(n, Boolean(drawn.overview)), detail: n.place,
      look: n.topics.length ? 'topic' : 'app', tone: n === node ? 'chosen' : '',
      onclick() {
        chosen = n.name;
        redraw();
      },
    }));
    return [
      draw(boxes, drawn.edges.map(e => ({...e, rate: rateOf(e, drawn, counts)}))),
      node ? operatorView(node, counts[node.name], app.data) : h('footer', 'Choose an operator to see its metrics'),
    ];
  };
  const body = () => {
    if (!app.data && !app.error) return loading();
    if (app.data?.job?.instances === 0) return empty('The topology of a job is shown while an instance runs.');
    plan ??= watch(path`apps/${name}/graph`, signal, 10000);
    return loaded(plan, picture);
  };
  const choice = () => plan?.data?.overview && check('Show mailboxes and all operators', {onchange: changed(v => showsAll = v)});
  return () => [card('Topology', choice(), body()), charts()];
}
