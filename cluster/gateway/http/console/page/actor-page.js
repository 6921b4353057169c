// One actor: why it is blocked, its state and timers, and its waiting and recent messages.
import {actorCommands} from './actor-commands.js';
import {bytesPayload, messageView} from './actor_message.js';
import {failureText, typeStatus, watchTypes} from './actor-types.js';
import {path, query, watch} from './api.js';
import {ago, timeOf} from './details.js';
import {h, redraw} from './dom.js';
import {bytes, count, moment, octets} from './format.js';
import {plainTable} from './listing.js';
import {address, badge, button, card, empty, heading, loaded, problem, table} from './parts.js';
import {preview, visible, whole} from './payload.js';

/** @import {Actor, Described, Excerpt, Failure, Timer} from './actor-types.js' */
/** @import {Watched} from './api.js' */
/** @import {Child} from './dom.js' */
/** @import {Page} from './pages.js' */

/**
 * States are requested in base64, because parsing them as JSON would round large numbers.
 * @param {Actor} actor
 */
export const stateOf = actor => bytesPayload(octets(actor.state_base64 ?? '', 'base64'));

/**
 * A message with a registered schema has both its bytes and its JSON.
 * @param {Excerpt} m
 */
function payloadOf(m) {
  if (!m.base64) return {text: m.text ?? ''};
  return {text: m.base64, encoding: 'base64', decoded: m.text ? {text: m.text, format: 'decoded'} : undefined};
}

/** @type {(label: string, value: Child) => Child} */
const fact = (label, value) => value ? h('div', h('dt', label), h('dd', value)) : null;

/** @type {(app: string, m: Excerpt) => Child} */
function senderOf(app, m) {
  if (m.from_type && m.from_id) {
    return h('a.name', {href: address('actors', app, m.from_type, m.from_id)}, `${m.from_type} / `, preview({text: m.from_id}));
  }
  return m.timer ? ['timer ', preview({text: m.timer})] : m.source ?? m.user;
}

/** @param {Excerpt} m */
function contentOf(m) {
  if (m.redacted) return h('span.null', 'you may not read it');
  const isRaw = m.base64 && !m.text, text = isRaw ? preview(payloadOf(m)) : visible(m.text ?? ''), isCut = m.truncated || isRaw;
  return [m.bytes > 0 ? h('code', text) : h('span.null', 'empty'), isCut && h('span.faint', ` (${bytes(m.bytes)} in all)`)];
}

/** @type {(label: string, app: string, messages: Excerpt[], failed?: number) => Child} */
const messagesTable = (label, app, messages, failed) => plainTable(label, [
  ['Offset', m => String(m.offset), 'number minor'], ['Time', m => moment(m.time_ms), 'minor'],
  ['Kind', m => [m.kind, m.method && [' ', h('code', m.method)], m.offset === failed && [' ', badge('failed')]], 'kind'],
  ['From', m => senderOf(app, m) || '–', 'wrap minor'], ['Message', contentOf, 'wrap content'],
], messages, m => m.offset);

/** @type {(title: string, app: string, f: Failure, actions: Child) => Child} */
const failureCard = (title, app, f, actions) => card(title, h('div.actions', actions), h('div.fields.actor-part.blocked',
  failureText(f) && h('p.problem', visible(failureText(f))),
  h('dl.actor-facts', fact('Blocked since', f.since_ms > 0 && `${timeOf(f.since_ms)} (${ago(f.since_ms)})`),
    fact('Kind', f.message.kind), fact('Method', f.message.method), fact('From', senderOf(app, f.message)),
    fact('Offset', String(f.message.offset)), fact('Version', f.version)),
  f.message.redacted ? h('p.faint', 'The message, the error and the traceback are shown to users who may read the message.') :
    whole(f.message.truncated ? `The beginning of the message of ${bytes(f.message.bytes)}` : 'Message', payloadOf(f.message)),
  f.traceback && h('div.payload', h('h3', 'Traceback'), h('pre.traceback', {tabindex: 0}, visible(f.traceback)))));

/** @type {(app: string, a: Described) => Child} */
function waitingCard(app, {waiting, waiting_messages: first, blocked, retrying}) {
  const total = waiting > first.length ? `The first ${first.length} of ${count(waiting)}` : count(waiting);
  return card('Waiting messages', waiting > 0 && h('span.faint', total),
    first.length ? messagesTable('Waiting messages', app, first, (blocked ?? retrying)?.message.offset) :
      !waiting && empty('No message waits.'));
}

/** @type {Page} */
export function actorPage(signal, app, type, id) {
  // The id is in the query, because a browser would resolve ".." in a path.
  const base = path`virtual-actors/${app}/${type}/-`, types = watchTypes(signal, app);
  /** @type {Watched<Described>} */
  const known = watch(`${base}/description${query({id, base64: true, timeout: '5s'})}`, signal);
  const timers = table('Timers', (/** @type {Timer} */ t) => t.name, [
    ['Name', 'name', null, 'wrap'], ['Due', 'due_ms', t => moment(t.due_ms)],
  ], 'No timer is pending.');
  let report = '';
  const commands = actorCommands(base, id, text => {
    report = text;
    redraw();
    known.refresh();
  });
  const message = messageView(signal, (verb, method) => `${base}/${verb}${method ? path`/${method}` : ''}${query({id, timeout: '10s'})}`,
    known.refresh);
  return () => {
    const t = types.data?.types.find(one => one.type === type), a = known.data, f = a?.blocked;
    const may = (/** @type {string} */ verb) => t?.status === 'running' && t.allowed.includes(verb);
    const stateActions = a && h('div.actions', may('edit') && button('Edit', () => commands.edit(a)),
      may('delete') && (a.found || a.timers.length > 0) && button('Delete', () => commands.remove(a), {class: 'danger'}));
    return [
      heading(preview({text: id}), {
        within: [`${app} / ${type}`, address('actors', app, type)],
        beside: [f && badge('blocked', 'bad'), a?.retrying && badge('retrying', 'bad'), t && t.status !== 'running' && typeStatus(t)],
      }),
      h('p.report', {role: 'status'}, report), !known.error && problem(types.error), t && notRunning(t),
      a?.notes.map(note => h('p.faint', `Note: ${note}.`)),
      f && failureCard('Blocked by a failed message', app, f, [
        may('retry') && button('Retry', () => commands.retry(f), {class: 'primary'}),
        may('skip') && button('Skip', () => commands.skip(f), {class: 'danger'}),
      ]),
      a?.retrying && [
        failureCard('Retrying a failed message', app, a.retrying, null),
        h('p.faint', 'Its error policy tries it again. To make it a dead letter, run ',
          h('code', `millstream app skip ${app} ${app}-mailbox.${type}-repartition/${a.partition}@${a.retrying.message.offset} --execute`)),
      ],
      h('div.columns',
        card('State', stateActions,
          loaded(known, it => it.found ? h('div.actor-part', whole('Value', stateOf(it))) : empty('This actor has no state.'))),
        a && card('Timers', null, timers(a.timers))),
      a && waitingCard(app, a),
      t?.allowed.includes('call') && card('Send a message', null, message(t)),
      a && card('Recent messages', a.recent_messages.length > 1 && h('span.faint', 'Newest first'), a.recent_messages.length ?
        messagesTable('Recent messages', app, a.recent_messages.toReversed()) : empty('The mailbox has no recent message of this actor.')),
    ];
  };
}

/**
 * Says why a user who may repair actors gets no buttons for that.
 * @param {import('./actor-types.js').ActorType} t
 */
export const notRunning = t => t.status !== 'running' && t.allowed.includes('retry') && h('p.faint',
  `Actors can be repaired only while their application runs, and ${t.app} ${t.status === 'waiting' ? 'has no worker' : `is ${t.status}`}.`);
