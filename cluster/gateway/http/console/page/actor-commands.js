// The dialogs that repair actors: retry, skip, edit and delete. Each has the condition that the actor is still as the page has shown it.
import {ApiError, path, query, request} from './api.js';
import {newRequestID} from './actor_message.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {hex, many, octets} from './format.js';
import {field} from './parts.js';

/** @import {BlockedPage, Described, Failure} from './actor-types.js' */
/** @typedef {{actors: number, blocked: boolean}} Outcome */
/** @typedef {(report: string) => unknown} Done is told what has happened, or "" after an error */

const badRequest = 400, preconditionFailed = 412;

/**
 * The request ids of the commands whose outcome may be unknown, by route and body. They outlast their dialogs, so a command that is
 * repeated takes effect once.
 * @type {Map<string, string>}
 */
const unsettled = new Map();

/**
 * @param {string} route
 * @param {Record<string, unknown>} parameters
 * @param {Uint8Array<ArrayBuffer>} [body]
 * @returns {Promise<Outcome>}
 */
async function command(route, parameters, body) {
  const address = route + query({...parameters, timeout: '10s'}), key = `${address} ${body ? hex(body) : ''}`;
  const id = unsettled.get(key) ?? newRequestID();
  unsettled.set(key, id);
  try {
    const outcome = await (await request(address, {method: 'POST', body, headers: {'Idempotency-Key': id}})).json();
    unsettled.delete(key);
    return outcome;
  } catch (e) {
    if (!(e instanceof ApiError)) throw e;
    // The actor would repeat these responses for the same id. No other error says what became of an earlier attempt.
    if (e.status === badRequest || e.status === preconditionFailed) unsettled.delete(key);
    if (e.status === preconditionFailed) {
      e.hint = 'Cancel, and look at the actor as it is now.';
    } else if (e.status >= 500) {
      e.hint = 'Try again: the command keeps its request id, so it cannot take effect twice.';
    }
    throw e;
  }
}

/**
 * @param {Promise<Outcome>} sent
 * @param {(outcome: Outcome) => string} report
 * @param {Done} done
 */
async function finish(sent, report, done) {
  let text = '';
  try {
    text = report(await sent);
  } finally {
    done(text);
  }
}

/** @type {(what: string) => (outcome: Outcome) => string} */
const stateReport = what => outcome => `${what}${outcome.blocked ? ' The actor stays blocked until you retry or skip its message.' : ''}`;

/**
 * A state is edited as text if a text area gives every byte of it back, and else in hex. It is never parsed.
 * @param {Uint8Array} state
 * @returns {{label: string, text: string, bytesOf: (text: string) => Uint8Array<ArrayBuffer>}}
 */
function editable(state) {
  const text = new TextDecoder('utf-8', {ignoreBOM: true}).decode(state);
  // The replacement character stands for bytes that are not UTF-8, and a text area changes carriage returns.
  if (!/\ufffd|(?![\t\n])\p{Cc}/u.test(text)) return {label: 'State', text, bytesOf: typed => new TextEncoder().encode(typed)};
  return {label: 'State, in hex', text: hex(state), bytesOf: fromHex};
}

/** @param {string} text */
function fromHex(text) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 || /[^\da-f]/i.test(digits)) throw new ApiError(400, {message: 'Each byte must be two hexadecimal digits.'});
  return Uint8Array.from(digits.match(/../g) ?? [], pair => parseInt(pair, 16));
}

/**
 * Makes the commands for one actor.
 * @param {string} base its route, without its id
 * @param {string} id
 * @param {Done} done
 */
export const actorCommands = (base, id, done) => ({
  /** @param {Failure} f */
  retry: f => ask({
    title: 'Retry the failed message', action: 'Retry the message',
    body: h('p', `The handler gets the message at offset ${f.message.offset} again. If it fails again, the actor stays blocked.`),
    run: () => finish(command(`${base}/retry`, {id, if_offset: f.message.offset}), () => 'The actor has got its message again.', done),
  }),
  /** @param {Failure} f */
  skip: f => ask({
    title: 'Skip the failed message', action: 'Skip the message', danger: true,
    body: h('p', `The message at offset ${f.message.offset} becomes a dead letter, and the actor goes on with the next one.`),
    run: () => finish(command(`${base}/skip`, {id, if_offset: f.message.offset}), () => 'The message is a dead letter now.', done),
  }),
  /** @param {Described} actor */
  edit(actor) {
    const {label, text, bytesOf} = editable(octets(actor.state_base64 ?? '', 'base64'));
    const mount = (/** @type {HTMLTextAreaElement} */ area) => area.value = text;
    ask({
      title: 'Edit the state', action: 'Replace the state', danger: true, wide: true,
      body: [
        field(label, h('textarea', {name: 'state', rows: 12, spellcheck: 'false', mount})),
        h('p.faint', 'It is stored exactly as written, unless the actor has changed its state meanwhile. The timers stay.'),
      ],
      run(_values, inputs) {
        const state = bytesOf(inputs.querySelector('textarea')?.value ?? '');
        const sent = command(`${base}/edit`, {id, if_state_version: actor.state_version}, state);
        return finish(sent, stateReport('The state is replaced.'), done);
      },
    });
  },
  /** @param {Described} actor */
  remove: actor => ask({
    title: 'Delete the state and the timers', action: 'Delete them', danger: true,
    body: h('p', 'They are lost for good. Waiting messages stay, and the next one finds an actor without state.'),
    run: () => finish(command(`${base}/delete`, {id, if_state_version: actor.state_version}), stateReport('The state is deleted.'), done),
  }),
});

/**
 * Makes the commands for all blocked actors of a type.
 * @param {string} app
 * @param {string} type
 * @param {Done} done
 */
export function typeCommands(app, type, done) {
  /** @type {(verb: string, past: string, parameters?: Record<string, unknown>) => () => Promise<void>} */
  const run = (verb, past, parameters = {}) => () => finish(command(path`blocked-actors/${app}/${type}/${verb}`, parameters),
    o => `${past} the message of ${many(o.actors, 'actor')}.`, done);
  return {
    retry: () => ask({
      title: 'Retry all blocked actors', action: 'Retry their messages', run: run('retry', 'Retried'),
      body: h('p', 'Each blocked actor of ', h('code', type), ' gets its failed message again. One that fails again stays blocked.'),
    }),
    /** @param {BlockedPage} listed what the page shows */
    skip: ({total, as_of}) => ask({
      title: 'Skip for all blocked actors', action: 'Skip their messages', danger: true, run: run('skip', 'Skipped', {as_of}),
      body: h('p', `The failed message of ${many(total, 'blocked actor')} of `, h('code', type), ' becomes a dead letter. ',
        'A message that fails after you have opened this dialog is not skipped.'),
    }),
  };
}
