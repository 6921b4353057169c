// Virtual actors: their types, and the blocked and all other actors of one type.
import {typeCommands} from './actor-commands.js';
import {actorPage, notRunning, stateOf} from './actor-page.js';
import {failureText, typeStatus, watchTypes} from './actor-types.js';
import {path, query, watch} from './api.js';
import {ago, timeOf} from './details.js';
import {h, redraw} from './dom.js';
import {count, cut, many, rate} from './format.js';
import {plainTable} from './listing.js';
import {live} from './live.js';
import {address, button, card, field, form, heading, input, link, loaded, metrics, number, problem, submit, table} from './parts.js';
import {preview, visible} from './payload.js';
import {params, setParams} from './url.js';

/** @import {Actor, ActorType, BlockedPage, Failure} from './actor-types.js' */
/** @import {Watched} from './api.js' */
/** @import {Page} from './pages.js' */

const actorsAPage = 50, blockedAPage = 20;

// A job is asked through its mailboxes, so each request writes records.
const jobEveryMs = 10000;

/** @type {Page} */
export function actorTypesPage(signal, app) {
  const known = watchTypes(signal, app);
  const types = table('Actor types', (/** @type {ActorType} */ t) => `${t.app} ${t.type}`, [
    ['Type', 'type', t => h('a.name', {href: address('actors', t.app, t.type)}, t.type)],
    ['Application', 'app', t => t.status === 'stopped' ? t.app : link('app', t.app), 'wrap'],
    ['Status', t => t.blocked ? 'blocked' : t.status, t => typeStatus(t, t.blocked)],
    number('Partitions', 'partitions', undefined, true),
  ], 'No application has virtual actors that you may see.');
  return () => [heading('Actors'), card('Types', null, loaded(known, data => types(data.types)))];
}

/** @type {Page} */
export function actorsPage(signal, app, type, id) {
  if (!type) return actorTypesPage(signal, app);
  return id ? actorPage(signal, app, type, id) : typePage(signal, app, type);
}

/** @type {Page} */
function typePage(signal, app, type) {
  const known = watchTypes(signal, app), list = listView(signal, app, type);
  /** @type {Pages<BlockedPage> | undefined} */
  let blocked;
  let report = '';
  const commands = typeCommands(app, type, text => {
    report = text;
    blocked?.turn([]);
  });
  return () => {
    const t = known.data?.types.find(one => one.type === type), now = live.state?.apps[app];
    if (t?.allowed.includes('read') && t.status !== 'stopped') {
      blocked ??= new Pages(signal, cursor => path`blocked-actors/${app}/${type}` + query({cursor, limit: blockedAPage}),
        t.job ? jobEveryMs : undefined);
    }
    const total = blocked?.page.data?.total ?? (t && (t.blocked ?? 0));
    return [
      heading(type, {
        within: ['Actors', '#/actors'],
        beside: [t && t.status !== 'stopped' ? link('app', app) : h('span.faint', app), t && typeStatus(t, total)],
      }),
      h('p.report', {role: 'status'}, report), Boolean(total) && t && notRunning(t),
      metrics(['Messages', now ? rate(now.operators?.[type]?.in) : '–'], ['Blocked actors', count(total)],
        ['Partitions', count(t?.partitions)]),
      t && blocked && blockedCard(t, blocked, commands),
      card('Look up', null, form('controls', ({id}) => location.assign(address('actors', app, type, id)),
        field('Actor id', input('id', {required: true}), {class: 'wide'}), h('div.actions', submit('Open')))),
      card('Actors with state', null, list()),
    ];
  };
}

/**
 * A list that the node pages with cursors.
 * @template {{actors: unknown[], cursor: string}} T
 */
class Pages {
  #shown = new AbortController();
  /** @type {string[]} the cursors that lead to the current page */
  trail = [];

  /**
   * @param {AbortSignal} signal
   * @param {(cursor?: string) => string} addressOf
   * @param {number} [everyMs]
   */
  constructor(signal, addressOf, everyMs) {
    /** @type {() => Watched<T>} */
    this.watch = () => watch(addressOf(this.trail.at(-1)), AbortSignal.any([signal, this.#shown.signal]), everyMs);
    this.page = this.watch();
  }

  /** @param {string[]} trail */
  turn(trail) {
    this.#shown.abort();
    [this.#shown, this.trail] = [new AbortController(), trail];
    this.page = this.watch();
    redraw();
  }

  /** @param {string} noun what a row is */
  footer(noun) {
    const {trail, page: {data}} = this;
    return h('footer', h('span', {role: 'status'}, data && `Page ${trail.length + 1}: ${many(data.actors.length, noun)}`), h('div.actions',
      button('Previous', () => trail.length && this.turn(trail.slice(0, -1)),
        {'aria-disabled': String(!trail.length), 'aria-label': `Previous ${noun}s`}),
      button('Next', () => data?.cursor && this.turn([...trail, data.cursor]),
        {'aria-disabled': String(!data?.cursor), 'aria-label': `Next ${noun}s`})));
  }
}

/**
 * @param {ActorType} t
 * @param {Pages<BlockedPage>} blocked
 * @param {ReturnType<typeof typeCommands>} commands
 */
function blockedCard(t, blocked, commands) {
  const {data, error} = blocked.page, may = (/** @type {string} */ verb) => t.status === 'running' && t.allowed.includes(verb);
  if (error && !data) return card('Blocked actors', null, problem(error));
  if (!data?.total && !blocked.trail.length) return null;
  /** @param {Failure} f */
  const errorOf = f => [visible(cut(failureText(f), 300)), f.message.redacted && h('div.null', 'you may not read the message')];
  return card('Blocked actors', h('div.actions', may('retry') && button('Retry all', commands.retry, {class: 'primary'}),
    may('skip') && data && button('Skip all', () => commands.skip(data), {class: 'danger'})),
  h('div', loaded(blocked.page, page => plainTable('Blocked actors', [
    ['Id', f => h('a.name', {href: address('actors', t.app, t.type, f.id)}, preview({text: f.id}))],
    ['Blocked since', f => h('span', {title: timeOf(f.since_ms)}, ago(f.since_ms)), 'minor'],
    ['Message', f => [f.message.kind, f.message.method && [' ', h('code', f.message.method)]], 'minor'],
    ['Error', errorOf, 'wrap content'],
  ], page.actors, f => f.id))), blocked.footer('blocked actor'));
}

/** @type {Page} */
function listView(signal, app, type) {
  const actors = table('Actors', (/** @type {Actor} */ a) => a.id, [
    ['Id', 'id', a => h('a.name', {href: address('actors', app, type, a.id)}, preview({text: a.id}))],
    ['State', a => stateOf(a).text, a => h('code', preview(stateOf(a))), 'wrap'],
    ['Timers', a => a.timers.length, null, 'number minor'],
  ], 'No such actor has state.');
  const firstPrefix = params().get('prefix') ?? '';
  /** @type {Pages<{actors: Actor[], cursor: string}>} */
  const pages = new Pages(signal, cursor =>
    path`virtual-actors/${app}/${type}` + query({prefix: params().get('prefix'), cursor, limit: actorsAPage, base64: true}));
  /** @param {Record<string, string>} values */
  const filter = ({prefix}) => {
    setParams({prefix});
    pages.turn([]);
  };
  return () => [
    form('controls', filter, field('Prefix of the id', input('prefix', {value: firstPrefix}), {class: 'wide'}),
      h('div.actions', h('button', {type: 'submit'}, 'Filter'))),
    h('div', loaded(pages.page, data => actors(data.actors))), pages.footer('actor'),
  ];
}
