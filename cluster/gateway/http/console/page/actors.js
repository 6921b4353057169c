// Virtual actors: their types, the actors of one type, and one actor with its state and timers.
import {bytesPayload, messageView} from './actor_message.js';
import {path, query, watch} from './api.js';
import {h, redraw} from './dom.js';
import {many, moment, octets} from './format.js';
import {address, badge, button, card, empty, field, form, heading, input, link, loaded, number, submit, table} from './parts.js';
import {preview, whole} from './payload.js';
import {params, setParams} from './url.js';

/** @import {Watched} from './api.js' */
/** @import {Page} from './pages.js' */

/** @typedef {{app: string, type: string, partitions: number, status: string, job: boolean}} ActorType */
/** @typedef {{name: string, due_ms: number}} Timer */
/** @typedef {{id: string, found: boolean, state_base64?: string, timers: Timer[]}} Actor */

const actorsAPage = 50;

/** @type {Page} */
export function actorTypesPage(signal, app) {
  /** @type {Watched<{types: ActorType[]}>} */
  const known = watch(`virtual-actors${query({app})}`, signal);
  const types = table('Actor types', (/** @type {ActorType} */ t) => `${t.app} ${t.type}`, [
    ['Type', 'type', t => h('a.name', {href: address('actors', t.app, t.type)}, t.type)],
    ['Application', 'app', t => t.status === 'stopped' ? t.app : link('app', t.app), 'wrap'],
    ['Status', 'status', statusOf],
    number('Partitions', 'partitions', undefined, true),
  ], 'No application has virtual actors that you may see.');
  return () => [heading('Actors'), card('Types', null, loaded(known, data => types(data.types)))];
}

/** @param {ActorType} t */
const statusOf = t => [badge(t.status), t.job && badge('job', 'info')];

/** @type {Page} */
export function actorsPage(signal, app, type, id) {
  if (!type) return actorTypesPage(signal, app);
  return id ? actorPage(signal, app, type, id) : typePage(signal, app, type);
}

/** @type {Page} */
function typePage(signal, app, type) {
  /** @type {Watched<{types: ActorType[]}>} */
  const known = watch(`virtual-actors${query({app})}`, signal);
  const list = listView(signal, app, type);
  return () => {
    const described = known.data?.types.find(t => t.type === type);
    return [
      heading(type, {within: ['Actors', '#/actors'], beside: [h('span.faint', app), described && statusOf(described)]}),
      card('Look up', null, form('controls', ({id}) => location.assign(address('actors', app, type, id)),
        field('Actor id', input('id', {required: true}), {class: 'wide'}), h('div.actions', submit('Open')))),
      card('Actors with state', null, list()),
    ];
  };
}

/** @type {Page} */
function listView(signal, app, type) {
  const actors = table('Actors', (/** @type {Actor} */ a) => a.id, [
    ['Id', 'id', a => h('a.name', {href: address('actors', app, type, a.id)}, preview({text: a.id}))],
    ['State', a => stateOf(a).text, a => h('code', preview(stateOf(a))), 'wrap'],
    ['Timers', a => a.timers.length, null, 'number minor'],
  ], 'No such actor has state.');
  const firstPrefix = params().get('prefix') ?? '';
  let shown = new AbortController();
  /** @type {Watched<{actors: Actor[], cursor: string}>} */
  let page;
  /** @type {string[]} the cursors that lead to the current page */
  let trail;
  /** @param {string[]} cursors */
  const turn = cursors => {
    shown.abort();
    [shown, trail] = [new AbortController(), cursors];
    const wanted = query({prefix: params().get('prefix'), cursor: trail.at(-1), limit: actorsAPage, base64: true});
    page = watch(path`virtual-actors/${app}/${type}` + wanted, AbortSignal.any([signal, shown.signal]));
    redraw();
  };
  /** @param {Record<string, string>} values */
  const filter = ({prefix}) => {
    setParams({prefix});
    turn([]);
  };
  turn([]);
  return () => [
    form('controls', filter, field('Prefix of the id', input('prefix', {value: firstPrefix}), {class: 'wide'}),
      h('div.actions', h('button', {type: 'submit'}, 'Filter'))),
    h('div', loaded(page, data => actors(data.actors))),
    h('footer', h('span', {role: 'status'}, page.data && `Page ${trail.length + 1}: ${many(page.data.actors.length, 'actor')}`),
      h('div.actions',
        button('Previous', () => trail.length && turn(trail.slice(0, -1)), {'aria-disabled': String(!trail.length)}),
        button('Next', () => page.data?.cursor && turn([...trail, page.data.cursor]), {'aria-disabled': String(!page.data?.cursor)}))),
  ];
}

/** @type {Page} */
function actorPage(signal, app, type, id) {
  // The id is in the query, because a browser would resolve ".." in a path.
  const base = path`virtual-actors/${app}/${type}/-`;
  /** @type {Watched<Actor>} */
  const known = watch(base + query({id, base64: true, timeout: '5s'}), signal);
  const timers = table('Timers', (/** @type {Timer} */ t) => t.name, [
    ['Name', 'name', null, 'wrap'], ['Due', 'due_ms', t => moment(t.due_ms)],
  ], 'No timer is pending.');
  const message = messageView(signal, verb => `${base}/${verb}${query({id, timeout: '10s'})}`, known.refresh);
  return () => [
    heading(preview({text: id}), {within: [`${app} / ${type}`, address('actors', app, type)]}),
    card('State', null, loaded(known, a => a.found ? h('div.actor-part', whole('Value', stateOf(a))) : empty('This actor has no state.'))),
    card('Message', null, message()),
    known.data && card('Timers', null, timers(known.data.timers)),
  ];
}

/**
 * States are requested in base64, because parsing them as JSON would round large numbers.
 * @param {Actor} actor
 */
const stateOf = actor => bytesPayload(octets(actor.state_base64 ?? '', 'base64'));
