// The nodes of the cluster, and the actors that run on them.
import {watch} from './api.js';
import {cells, legend} from './chart.js';
import {h} from './dom.js';
import {bytes, clock, count, many, span} from './format.js';
import {all, live} from './live.js';
import {loading, badge, card, heading, loaded, named, number, search, table} from './parts.js';

const colourOf = a => a.restarts ? 'bad' : a.mailbox > 10 ? 'warn' : a.role === 'follower' ? 'calm' : a.role ? 'accent' : 'app';

export const stateOf = m => m.up ? badge('up') : badge(m.gone_since_ms ? `down since ${clock(m.gone_since_ms)}` : 'down', 'bad');

function nodeCells(m) {
  const list = m.actors.map(a => ({
    colour: colourOf(a), title: `${a.kind} ${a.name}: ${count(a.mailbox)} in its mailbox, ${many(a.restarts, 'restart')}`,
  }));
  return h('div.cells', {key: m.member},
    h('h3', `Node ${m.member}`, h('span', m.error || many(m.actors.length + m.unlisted, 'actor')),
      m.unlisted > 0 && h('span', `${count(m.unlisted)} are not listed`)),
    list.length > 0 && cells(`The actors of node ${m.member}; the table below lists them`, list));
}

export function nodesPage(signal) {
  const actors = watch('actors', signal, 1000);
  let text = '';
  const nodes = table('Nodes', m => m.name, [
    ['Node', 'name', m => [m.name, m.controller && badge('controller', 'info')]], ['State', m => +m.up, stateOf],
    ['Address', 'address', m => m.address || '–', 'minor'], number('Leaders', 'leads', count, true),
    number('Replicas', 'replicas', count, true), number('Free on disk', 'free_bytes', bytes),
  ]);
  const kinds = table('Kinds of actors', k => `${k.member} ${k.kind}`, [
    ['Kind', 'kind'], ['Node', 'member', null, 'minor'], number('Actors', 'count'), number('Messages', 'received', count, true),
    number('Mailbox', 'mailbox'), number('Restarts', 'restarts'),
  ]);
  const list = table('Actors', a => `${a.member} ${a.kind} ${a.name}`, [
    ['Name', 'name', null, 'wrap'], ['Kind', a => [a.kind, a.role].filter(Boolean).join(', '), null, 'minor'],
    ['Node', 'member', null, 'minor'],
    ['Uptime', a => -a.since_ms, a => span((live.state?.at_ms ?? Date.now()) - a.since_ms), 'number minor'],
    number('Mailbox', 'mailbox'), number('Restarts', 'restarts'),
  ], 'No actor matches.');
  // Thousands of rows are built once for each response, not for each redraw.
  let made = {};
  const rowsOf = data => {
    if (made.data !== data || made.text !== text) {
      const of = part => data.members.flatMap(m => m[part].map(one => ({...one, member: m.member})));
      made = {data, text, kinds: of('kinds'), actors: of('actors').filter(a => `${a.kind} ${a.name}`.toLowerCase().includes(text))};
    }
    return made;
  };
  return () => [
    heading('Nodes'),
    card('Cluster', h('code.faint', live.state?.cluster),
      live.state ? nodes(named(all(live.state.members))) : !live.error && loading()),
    loaded(actors, data => [
      card('Actors', legend(['accent', 'leader'], ['calm', 'follower'], ['app', 'other'], ['warn', 'backlog'], ['bad', 'has restarted']),
        data.members.map(nodeCells)),
      card('By kind', null, kinds(rowsOf(data).kinds)),
      card('All actors', search('Find an actor', v => text = v), list(rowsOf(data).actors)),
    ]),
  ];
}
