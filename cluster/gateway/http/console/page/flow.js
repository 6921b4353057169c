// The start page: clients, topics, applications, groups and connectors as one graph.
import {legend} from './chart.js';
import {h} from './dom.js';
import {appFailure} from './findings.js';
import {bytes, count, cores, many, rate} from './format.js';
import {graph} from './graph.js';
import {groupClients} from './group-clients.js';
import {historyCharts} from './history.js';
import {lagMs, lagTime, lagTone} from './lag.js';
import {all, live, sum, topicsOf} from './live.js';
import {address, loading, card, changed, check, empty, metrics, heading, named, search} from './parts.js';

/** @import {GraphEdge, GraphNode} from './graph.js' */
/** @import {Edge, Group, State, Transfers} from './live.js' */
/** @typedef {{nodes: (GraphNode & {rate?: number, clients?: string[]})[], edges: GraphEdge[]}} Flow */
/** @typedef {Record<string, Edge> | null} Topics */

const maxNodes = 120; // a larger graph is unreadable
const maxUnconnected = 12;

/** @param {State} state */
const ownTopics = state => topicsOf(state).filter(t => !t.internal);

/**
 * The lag of the active consumer that is furthest behind.
 * @param {State} state
 */
function longestLag(state) {
  const [worst] = [state.apps, state.groups].flatMap(map => Object.values(map))
    .filter(one => one.lag_since_ms && one.lag_state !== 'inactive').sort((a, b) => lagMs(b) - lagMs(a));
  return h('span.lag', {class: lagTone(worst)}, worst ? lagTime(worst) : '0 s');
}

/**
 * What a client reads outside its groups. What it reads as a member is drawn as the group's edge.
 * @param {Transfers} reads
 * @param {Group[]} groups that the client is or was a member of
 * @returns {Transfers}
 */
function readsOutside(reads, groups) {
  // An empty group accounts only for a client that has stopped: one that still reads has taken the id of a former member.
  const outside = Object.entries(reads).filter(([topic, read]) => !groups.some(g => g.topics[topic] && (g.members || !read.rate)));
  return Object.fromEntries(outside);
}

/**
 * flowOf lists all nodes and edges. A client that writes and reads is two nodes, so that the flow keeps its direction.
 * @param {State} state
 * @param {boolean} internal
 * @param {(group: string) => string[]} clientsOf
 * @returns {Flow}
 */
function flowOf(state, internal, clientsOf) {
  /** @type {Flow} */
  const {nodes, edges} = {nodes: [], edges: []};
  const topics = named(internal ? topicsOf(state) : ownTopics(state)), shown = new Set(topics.map(t => t.name));
  /** @type {(node: Flow['nodes'][0], reads: Topics, writes?: Topics) => void} */
  const add = (node, reads, writes) => {
    const before = edges.length, visible = (/** @type {Topics | undefined} */ map) => named(all(map)).filter(t => shown.has(t.name));
    for (const t of visible(reads)) edges.push({...t, from: `topic ${t.name}`, to: node.id});
    for (const t of visible(writes)) edges.push({from: node.id, to: `topic ${t.name}`, rate: t.rate ?? 0});
    if (edges.length > before || node.look === 'app' || node.look === 'connector') nodes.push(node);
  };
  /** @type {(look: string, kind: string, one: {name: string}, detail: string, bad?: unknown) => GraphNode} */
  const node = (look, kind, one, detail, bad) =>
    ({id: `${look} ${one.name}`, look, kind, name: one.name, detail, href: address(look, one.name), tone: bad ? 'bad' : ''});
  for (const t of topics) {
    const detail = t.offline ? `${t.offline} without a leader` : many(t.records, 'offset');
    nodes.push({...node('topic', 'topic', t, detail, t.offline), rate: t.rate});
  }
  for (const a of named(all(state.apps))) {
    const work = /paused/i.test(a.state) ? 'paused' : `${many(a.tasks, 'task')} · ${cores(a.cpu)} busy`;
    const detail = appFailure(a) || (a.degraded ? `degraded · ${work}` : work);
    add(node('app', a.job ? 'job' : 'application', a, detail, appFailure(a)), a.inputs, a.outputs);
  }
  for (const c of named(all(state.connectors))) {
    const [reads, writes] = c.type === 'sink' ? [c.topics] : [null, c.topics], failed = c.failed || /failed/i.test(c.state);
    const word = failed ? 'failed' : c.degraded ? 'degraded' : c.state.toLowerCase();
    add(node('connector', `${c.type} connector`, c, `${word} · ${c.class}`, failed), reads, writes);
  }
  const groups = named(all(state.groups)).filter(g => !g.owner);
  for (const g of groups) {
    const clients = g.members ? clientsOf(g.name) : [];
    add({...node('group', 'group', g, [many(g.members, 'member'), ...clients].join(' · ')), clients}, g.topics);
  }
  const memberships = Map.groupBy(groups.flatMap(group => clientsOf(group.name).map(id => ({id, group}))), m => m.id);
  for (const c of named(all(state.clients))) {
    /** @type {(kind: string, map: Transfers) => GraphNode} */
    const client = (kind, map) =>
      ({id: `${kind} ${c.name}`, look: 'client', kind, name: c.name, detail: `${bytes(sum(all(map), 'bytes_rate'))}/s`});
    add(client('producer', c.writes), null, c.writes);
    const reads = readsOutside(c.reads, (memberships.get(c.name) ?? []).map(m => m.group));
    add(client('consumer', reads), reads);
  }
  return {nodes, edges};
}

/**
 * choose picks the search results, or else the busiest graph nodes, each with its neighbours, up to maxNodes.
 * @param {Flow} flow
 * @param {string} text
 */
function choose({nodes, edges}, text) {
  const from = Map.groupBy(edges, e => e.from), to = Map.groupBy(edges, e => e.to);
  const edgesOf = (/** @type {string} */ id) => [...from.get(id) ?? [], ...to.get(id) ?? []];
  const near = (/** @type {string} */ id) => edgesOf(id).map(e => e.from === id ? e.to : e.from);
  const graded = nodes.filter(n => [n.name, ...n.clients ?? []].some(name => name.toLowerCase().includes(text))).map(n => {
    const own = edgesOf(n.id), troubled = n.tone || own.some(e => e.lag_state === 'stalled');
    // By orders of magnitude, so that the choice does not change with each second.
    return {...n, grade: troubled ? 99 : Math.floor(Math.log10(1 + (n.rate ?? 0) + sum(own, 'rate') + own.length))};
  });
  const chosen = new Set(), take = (/** @type {string} */ id) => chosen.size < maxNodes && chosen.add(id);
  let alone = 0;
  for (const n of graded.sort((a, b) => b.grade - a.grade)) {
    if (chosen.size === maxNodes) break;
    if (!near(n.id).length && n.look === 'topic' && ++alone > maxUnconnected) continue;
    take(n.id);
    near(n.id).forEach(take);
    if (text) near(n.id).flatMap(near).forEach(take);
  }
  return nodes.filter(n => chosen.has(n.id));
}

/** @param {AbortSignal} signal */
export function flowPage(signal) {
  const draw = graph('Flow of records'), charts = historyCharts(signal, 'cluster'), clients = groupClients(signal);
  let text = '', internal = false;
  /** @param {State} state */
  const picture = state => {
    const flow = flowOf(state, internal, clients.of), chosen = choose(flow, text), left = flow.nodes.length - chosen.length;
    clients.refresh(state, chosen.filter(n => n.look === 'group').map(n => n.name));
    if (!flow.nodes.length) return empty('Nothing flows yet. ', h('a', {href: '#/topics'}, 'Create a topic'), ' and write to it.');
    return [
      chosen.length ? draw(chosen, flow.edges) : empty('No name matches.'),
      h('footer', legend(['accent', 'keeps up'], ['warn', 'behind, blocked or inactive'], ['bad', 'stalled']),
        h('span', left > 0 ? `${count(left)} more are not drawn: search for them` : 'Thicker edges carry more records')),
    ];
  };
  return () => {
    const state = live.state;
    if (!state) return [heading('Flow'), !live.error && loading()];
    const brokers = all(state.members), topics = ownTopics(state);
    return [
      heading('Flow'),
      metrics(['Written', rate(sum(topics, 'rate'))], ['Longest lag', longestLag(state)], ['Topics', count(topics.length)],
        ['Applications', count(all(state.apps).length)], ['Connectors', count(all(state.connectors).length)],
        ['Nodes up', `${brokers.filter(m => m.up).length} of ${brokers.length}`]),
      card('Producers, topics and consumers', h('div.actions',
        check('Internal topics', {onchange: changed(v => internal = v)}), search('Find in the flow', v => text = v)), picture(state)),
      charts(),
    ];
  };
}
