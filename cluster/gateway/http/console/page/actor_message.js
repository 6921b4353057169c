// The form that calls an actor, or sends it a message.
import {isPermanent, request} from './api.js';
import {h, redraw} from './dom.js';
import {hex} from './format.js';
import {check, field, form, problem, submit} from './parts.js';
import {whole} from './payload.js';

/** @import {View} from './dom.js' */

/** @typedef {{verb: string, body: string, id: string, busy: boolean, error?: unknown, reply?: Uint8Array}} Attempt */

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
const newRequestID = () => hex(crypto.getRandomValues(new Uint8Array(16))).replaceAll(' ', '');

/** @param {Attempt} attempt */
const mayRetry = attempt => Boolean(attempt.error) && !isPermanent(attempt.error);

/**
 * @param {AbortSignal} signal
 * @param {(verb: string) => string} addressOf the route for "call" or "send"
 * @param {() => unknown} done is called after each attempt
 * @returns {View}
 */
export function messageView(signal, addressOf, done) {
  /** @type {Attempt | undefined} */
  let last;
  /** @param {Record<string, string>} values */
  const deliver = async ({body, wait}) => {
    if (last?.busy) return;
    const id = last && mayRetry(last) && last.body === body ? last.id : newRequestID();
    /** @type {Attempt} */
    const attempt = last = {verb: wait ? 'call' : 'send', body, id, busy: true};
    redraw();
    try {
      const response = await request(addressOf(attempt.verb), {method: 'POST', body, signal, headers: {'Idempotency-Key': id}});
      attempt.reply = new Uint8Array(await response.arrayBuffer());
    } catch (e) {
      attempt.error = e;
    }
    attempt.busy = false;
    redraw();
    done();
  };
  return () => form('fields.actor-part', deliver,
    field('Message, usually JSON', h('textarea', {name: 'body', rows: 3, spellcheck: 'false'})),
    h('div.actions', submit('Send', {'aria-busy': String(Boolean(last?.busy))}),
      check('Wait for the reply', {name: 'wait', checked: true})),
    h('div.outcome', {role: 'status'}, last && outcome(last)));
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
