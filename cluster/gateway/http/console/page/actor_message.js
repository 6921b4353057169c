// The form that calls an actor, or sends it a message.
import {isPermanent, request} from './api.js';
import {h, redraw} from './dom.js';
import {hex} from './format.js';
import {check, field, form, input, problem, select, submit} from './parts.js';
import {whole} from './payload.js';

/** @import {ActorType} from './actor-types.js' */
/** @import {Child} from './dom.js' */

/** @typedef {{verb: string, method?: string, body: string, id: string, busy: boolean, error?: unknown, reply?: Uint8Array}} Attempt */

/**
 * Makes bytes into what payload.js shows: as text if they are text, else in hex.
 * @param {Uint8Array} data
 */
export function bytesPayload(data) {
  const text = new TextDecoder().decode(data);
  if (!text.includes('\ufffd') && !text.includes('\0')) return {text};
  return {text: btoa(Array.from(data, byte => String.fromCharCode(byte)).join('')), encoding: 'base64'};
}

// crypto.randomUUID exists only in secure contexts.
export const newRequestID = () => hex(crypto.getRandomValues(new Uint8Array(16))).replaceAll(' ', '');

/** @param {Attempt} attempt */
const mayRetry = attempt => Boolean(attempt.error) && !isPermanent(attempt.error);

/**
 * @param {AbortSignal} signal
 * @param {(verb: string, method?: string) => string} addressOf the route for "call" or "send"
 * @param {() => unknown} done is called after each attempt
 * @returns {(type: ActorType) => Child}
 */
export function messageView(signal, addressOf, done) {
  /** @type {Attempt | undefined} */
  let last;
  /** @param {Record<string, string>} values */
  const deliver = async ({body, method, wait}) => {
    if (last?.busy) return;
    const id = last && mayRetry(last) && last.body === body && last.method === method ? last.id : newRequestID();
    /** @type {Attempt} */
    const attempt = last = {verb: wait ? 'call' : 'send', method, body, id, busy: true};
    redraw();
    try {
      const response = await request(addressOf(attempt.verb, method), {method: 'POST', body, signal, headers: {'Idempotency-Key': id}});
      attempt.reply = new Uint8Array(await response.arrayBuffer());
    } catch (e) {
      attempt.error = e;
    }
    attempt.busy = false;
    redraw();
    done();
  };
  return type => form('fields.actor-part', deliver, methodField(type),
    field('Message, usually JSON', h('textarea', {name: 'body', rows: 3, spellcheck: 'false'})),
    h('div.actions', submit('Send', {'aria-busy': String(Boolean(last?.busy))}),
      check('Wait for the reply', {name: 'wait', checked: true})),
    h('div.outcome', {role: 'status'}, last && outcome(last)));
}

/**
 * A type with methods may keep a handler for messages without one. The methods of a job or a stopped application may be unknown.
 * @param {ActorType} type
 */
function methodField({methods, job, status}) {
  if (methods?.length) return field('Method', select('method', [...methods, ['', '(no method)']]));
  return (job || status === 'stopped') && field('Method, if the type has any', input('method'));
}

/** @param {Attempt} attempt */
function outcome(attempt) {
  if (attempt.busy) return 'Waiting …';
  if (attempt.error) {
    return [problem(attempt.error), mayRetry(attempt) && h('p.faint', 'Sending the same message again uses the same request id.')];
  }
  if (attempt.verb === 'send') return 'The message is in the mailbox.';
  return attempt.reply?.length ? whole('Reply', bytesPayload(attempt.reply)) : 'The actor has handled the message, without a reply.';
}
