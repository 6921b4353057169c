// The start page: clients, topics, applications, groups and connectors as one graph.
import {line, legend} from './chart.js';
import {h} from './dom.js';
import {brief, bytes, count, cores, many, rate} from './format.js';
import {graph} from './graph.js';
import {all, live, sum, topicsOf, trace} from './live.js';
import {address, loading, card, changed, check, empty, metrics, heading, named, search} from './parts.js';

const maxNodes = 120; // a larger graph is unreadable
const maxUnconnected = 12;

const ownTopics = state => topicsOf(state).filter(t => !t.internal);
const written = state => sum(ownTopics(state), 'rate');
const lagging = state => sum(all(state.apps), 'lag') + sum(all(state.groups).filter(g => !g.owner?.startsWith('app:')), 'lag');
const [writtenTrace, lagTrace] = [trace(written), trace(lagging)];

// flowOf lists all nodes and edges. A client that writes and reads is two nodes, so that the flow keeps its direction.
function flowOf(state, internal) {
  const nodes = [], edges = [];
  const topics = named(internal ? topicsOf(state) : ownTopics(state)), shown = new Set(topics.map(t => t.name));
  const add = (node, reads, writes) => {
    const before = edges.length, visible = map => named(all(map)).filter(t => shown.has(t.name));
    for (const t of visible(reads)) edges.push({from: `topic ${t.name}`, to: node.id, rate: t.rate ?? 0, lag: t.lag});
    for (const t of visible(writes)) edges.push({from: node.id, to: `topic ${t.name}`, rate: t.rate ?? 0});
    if (edges.length > before || node.look === 'app' || node.look === 'connector') nodes.push(node);
  };
  const node = (look, kind, one, detail, bad) =>
    ({id: `${look} ${one.name}`, look, kind, name: one.name, detail, href: address(look, one.name), tone: bad ? 'bad' : ''});
  for (const t of topics) {
    const detail = t.offline ? `${t.offline} without a leader` : many(t.records, 'record');
    nodes.push({...node('topic', 'topic', t, detail, t.offline), rate: t.rate});
  }
  for (const a of named(all(state.apps))) {
    const work = /paused/i.test(a.state) ? 'paused' : `${many(a.tasks, 'task')} · ${cores(a.cpu)}`;
    const detail = a.failed ? `${many(a.failed, 'task')} failed` : a.degraded ? `degraded · ${work}` : work;
    add(node('app', 'application', a, detail, a.failed), a.inputs, a.outputs);
  }
  for (const c of named(all(state.connectors))) {
    const [reads, writes] = c.type === 'sink' ? [c.topics] : [null, c.topics], failed = c.failed || /failed/i.test(c.state);
    const word = failed ? 'failed' : c.degraded ? 'degraded' : c.state.toLowerCase();
    add(node('connector', `${c.type} connector`, c, `${word} · ${c.class}`, failed), reads, writes);
  }
  for (const g of named(all(state.groups)).filter(g => !g.owner)) add(node('group', 'group', g, many(g.members, 'member')), g.topics);
  for (const c of named(all(state.clients))) {
    const client = (kind, map) =>
      ({id: `${kind} ${c.name}`, look: 'client', kind, name: c.name, detail: `${bytes(sum(all(map), 'bytes_rate'))}/s`});
    add(client('producer', c.writes), null, c.writes);
    add(client('consumer', c.reads), c.reads);
  }
  return {nodes, edges};
}

// choose picks the search results, or else the busiest graph nodes, each with its neighbours, up to maxNodes.
function choose({nodes, edges}, text) {
  const weight = new Map(nodes.map(n => [n.id, n.tone ? 1e12 : n.rate ?? 0])), near = new Map(nodes.map(n => [n.id, []]));
  for (const e of edges) {
    for (const [id, other] of [[e.from, e.to], [e.to, e.from]]) {
      weight.set(id, weight.get(id) + e.rate + 1);
      near.get(id).push(other);
    }
  }
  // By orders of magnitude, so that the choice does not change with each second.
  const grade = n => Math.floor(Math.log10(1 + weight.get(n.id)));
  const chosen = new Set(), take = id => chosen.size < maxNodes && chosen.add(id);
  let alone = 0;
  for (const n of nodes.filter(n => n.name.toLowerCase().includes(text)).sort((a, b) => grade(b) - grade(a))) {
    if (!near.get(n.id).length && n.look === 'topic' && ++alone > maxUnconnected) continue;
    take(n.id);
    near.get(n.id).forEach(take);
    if (text) near.get(n.id).flatMap(id => near.get(id)).forEach(take);
  }
  return nodes.filter(n => chosen.has(n.id));
}

export function flowPage() {
  const draw = graph('Flow of records');
  let text = '', internal = false;
  const picture = state => {
    const flow = flowOf(state, internal), chosen = choose(flow, text), left = flow.nodes.length - chosen.length;
    if (!flow.nodes.length) return empty('Nothing flows yet. ', h('a', {href: '#/topics'}, 'Create a topic'), ' and write to it.');
    return [
      chosen.length ? draw(chosen, flow.edges) : empty('No name matches.'),
      h('footer', legend(['accent', 'caught up'], ['warn', 'lagging'], ['bad', 'lagging badly']),
        h('span', left > 0 ? `${count(left)} more are not drawn: search for them` : 'Thicker edges carry more records')),
    ];
  };
  return () => {
    const state = live.state;
    if (!state) return [heading('Flow'), !live.error && loading()];
    const brokers = all(state.members);
    return [
      heading('Flow'),
      metrics(['Written', rate(written(state))], ['Lag', brief(lagging(state))], ['Topics', count(ownTopics(state).length)],
        ['Applications', count(all(state.apps).length)], ['Connectors', count(all(state.connectors).length)],
        ['Nodes up', `${brokers.filter(m => m.up).length} of ${brokers.length}`]),
      card('Producers, topics and consumers', h('div.actions',
        check('Internal topics', {onchange: changed(v => internal = v)}), search('Find in the flow', v => text = v)), picture(state)),
      h('div.columns', card('Records written per second', null, line('Records written per second', writtenTrace)),
        card('Total lag', null, line('Lag of all groups and applications', lagTrace))),
    ];
  };
}
