// Sends dead letters again, after a dry run has told the user what that does.
import {path, send} from './api.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {count, many} from './format.js';

/**
 * @typedef {{topic: string, records: number, readers: {kind: string, name: string}[], hidden_readers: number}} Target
 * @typedef {{reason: string, records: number, first_offset: number}} Skipped
 * @typedef {{offsets: number[], targets: Target[], skipped: Skipped[], more: boolean}} Resent
 * @typedef {{partition: number, offsets?: number[], repeat?: boolean}} Resend
 */

/** @param {Target} t */
const targetView = t => h('div',
  h('p', 'This appends ', h('strong', many(t.records, 'record')), ' to ', h('code', t.topic), '. Every reader of that topic gets them:'),
  h('ul.findings', t.readers.map(r => h('li', `${r.kind} `, h('strong', r.name))),
    t.hidden_readers > 0 && h('li', `${many(t.hidden_readers, 'other reader')} that you may not see`),
    h('li', 'any client that reads the topic without a group, and whoever reads it later')));

/** @param {Resent} resent */
const skippedView = resent => resent.skipped.map(s =>
  h('p.problem', `Not sent: ${many(s.records, 'dead letter')}, the first at offset ${count(s.first_offset)}`, h('span.hint', s.reason)));

/** @param {Resent} resent */
export const outcomeView = resent => [
  h('p.resent', {role: 'status'}, `Sent again: ${many(resent.offsets.length, 'dead letter')}.`, resent.more && ' More are waiting.'),
  skippedView(resent),
];

const effects = {
  sink: 'Readers that have processed the originals get them a second time. Partition, key and value stay the same. ' +
    'A record that fails again becomes a new dead letter.',
  source: 'A source\'s dead letter holds text, which is read as JSON if it is an object or an array. It passes the current converters, ' +
    'and also the current transforms if it failed in one.',
};

/**
 * @param {{name: string, type: 'source' | 'sink'}} connector
 * @param {Resend} resend
 * @param {AbortSignal} signal
 * @param {(outcome: Resent) => unknown} done
 */
export async function askToResend(connector, resend, signal, done) {
  const route = path`/connectors/${connector.name}/dead-letters/resend`;
  /** @type {Resent} */
  const plan = await send('POST', route, resend);
  if (signal.aborted) return;
  if (!plan.offsets.length) return void done(plan);
  ask({
    title: 'Send dead letters again', action: `Send ${many(plan.offsets.length, 'dead letter')}`, danger: Boolean(resend.repeat),
    body: [
      resend.repeat && h('p.problem', 'This dead letter was sent before. Sending it once more can make a duplicate.'),
      plan.targets.map(targetView), h('p', 'They come after newer records, and have the current time. ', effects[connector.type]),
      skippedView(plan), plan.more && h('p', 'These are the oldest ones. Repeat this for the rest.'),
    ],
    async run() {
      const outcome = await send('POST', route, {...resend, offsets: plan.offsets, execute: true});
      await done({...outcome, more: outcome.more || plan.more});
    },
  });
}
