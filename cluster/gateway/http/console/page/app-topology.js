// The running topology of an application, with each operator's rates, and the application's last hour.
import {path, watch} from './api.js';
import {h, redraw} from './dom.js';
import {count, rate} from './format.js';
import {graph} from './graph.js';
import {historyCharts} from './history.js';
import {live} from './live.js';
import {card, empty, links, loaded, loading} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Application, AppTab} from './app-types.js' */
/** @import {Child} from './dom.js' */

/**
 * @typedef {{name: string, label?: string, kind: string, place: string, topics: string[], stores: string[], internal?: boolean}} Operator
 * @typedef {{from: string, to: string}} Edge
 * @typedef {{nodes: Operator[], edges: Edge[]}} Plan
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

/** @param {Operator} n */
const titleOf = n => n.label ?? (n.internal && n.topics.length ? 'repartition' : n.topics[0] ?? n.stores[0] ?? n.name);

/** @type {AppTab} */
export function topologyView(signal, name, app) {
  const draw = graph('Topology'), charts = historyCharts(signal, 'app', name);
  /** @type {Watched<Plan> | undefined} */
  let plan;
  let chosen = '';
  /** @param {Plan} drawn */
  const picture = ({nodes, edges}) => {
    const counts = live.state?.apps[name]?.operators ?? {}, node = nodes.find(n => n.name === chosen);
    /** @param {Edge} e its rate is the input rate of its target, unless other edges end there too */
    const rateOf = e => edges.some(o => o !== e && o.to === e.to) ? counts[e.from]?.out : counts[e.to]?.in;
    const boxes = nodes.map(n => ({
      id: n.name, kind: n.label && !n.topics.length ? 'SQL' : n.kind, name: titleOf(n), detail: n.place,
      look: n.topics.length ? 'topic' : 'app', tone: n === node ? 'chosen' : '',
      onclick() {
        chosen = n.name;
        redraw();
      },
    }));
    return [
      draw(boxes, edges.map(e => ({...e, rate: rateOf(e) ?? 0}))),
      node ? operatorView(node, counts[node.name], app.data) : h('footer', 'Choose an operator to see its metrics'),
    ];
  };
  const body = () => {
    if (!app.data && !app.error) return loading();
    if (app.data?.job?.instances === 0) return empty('The topology of a job is shown while an instance runs.');
    plan ??= watch(path`apps/${name}/graph`, signal, 10000);
    return loaded(plan, picture);
  };
  return () => [card('Topology', null, body()), charts()];
}
