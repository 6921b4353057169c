// The members of the cluster, and the actors that live on them.
import {watch} from './api.js';
import {cells, legend} from './chart.js';
import {h} from './dom.js';
import {bytes, clock, count, many, span} from './format.js';
import {all, live} from './live.js';
import {asking, badge, card, heading, loaded, named, number, search, table} from './parts.js';

const colourOf = a => a.restarts ? 'bad' : a.mailbox > 10 ? 'warn' : a.role === 'follower' ? 'calm' : a.role ? 'accent' : 'app';

export const stateOf = m => m.up ? badge('up') : badge(m.gone_since_ms ? `gone since ${clock(m.gone_since_ms)}` : 'gone', 'bad');

function memberCells(m) {
  const list = m.actors.map(a => ({
    colour: colourOf(a), title: `${a.kind} ${a.name}: ${count(a.mailbox)} in its mailbox, ${many(a.restarts, 'restart')}`,
  }));
  return h('div.cells', {key: m.member},
    h('h3', `Member ${m.member}`, h('span', m.error || many(m.actors.length + m.unlisted, 'actor')),
      m.unlisted > 0 && h('span', `${count(m.unlisted)} are not listed`)),
    list.length > 0 && cells(`The actors of member ${m.member}; the table below lists them`, list));
}

export function membersPage(signal) {
  const actors = watch('actors', signal, 1000);
  let text = '';
  const members = table('Members', m => m.name, [
    ['Member', 'name', m => [m.name, m.controller && badge('controller', 'info')]], ['State', m => +m.up, stateOf],
    ['Address', 'address', m => m.address || '–', 'minor'], number('Leads', 'leads', count, true),
    number('Replicas', 'replicas', count, true), number('Free on disk', 'free_bytes', bytes),
  ]);
  const kinds = table('Kinds of actors', k => `${k.member} ${k.kind}`, [
    ['Kind', 'kind'], ['Member', 'member', null, 'minor'], number('Actors', 'count'), number('Messages', 'received', count, true),
    number('Mailbox', 'mailbox'), number('Restarts', 'restarts'),
  ]);
  const list = table('Actors', a => `${a.member} ${a.kind} ${a.name}`, [
    ['Name', 'name', null, 'wrap'], ['Kind', a => [a.kind, a.role].filter(Boolean).join(', '), null, 'minor'],
    ['Member', 'member', null, 'minor'],
    ['Here for', a => -a.since_ms, a => span((live.state?.at_ms ?? Date.now()) - a.since_ms), 'number minor'],
    number('Mailbox', 'mailbox'), number('Restarts', 'restarts'),
  ], 'No actor has such a name.');
  // Thousands of rows are put together once for each answer, and not for each drawing.
  let made = {};
  const rowsOf = data => {
    if (made.data !== data || made.text !== text) {
      const of = part => data.members.flatMap(m => m[part].map(one => ({...one, member: m.member})));
      made = {data, text, kinds: of('kinds'), actors: of('actors').filter(a => `${a.kind} ${a.name}`.toLowerCase().includes(text))};
    }
    return made;
  };
  return () => [
    heading('Members'),
    card('Cluster', h('code.faint', live.state?.cluster),
      live.state ? members(named(all(live.state.members))) : !live.refusal && asking()),
    loaded(actors, data => [
      card('Actors', legend(['accent', 'leader'], ['calm', 'follower'], ['app', 'other'], ['warn', 'mail waits'], ['bad', 'has restarted']),
        data.members.map(memberCells)),
      card('By kind', null, kinds(rowsOf(data).kinds)),
      card('One by one', search('Find an actor', v => text = v), list(rowsOf(data).actors)),
    ]),
  ];
}
