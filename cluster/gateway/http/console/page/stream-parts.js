// What the pages of streams and of buckets share. A bucket is a stream, and a stream is a topic.
import {path, send, watch} from './api.js';
import {properties} from './details.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {bytes, count, span} from './format.js';
import {button, card, link} from './parts.js';

/** @import {Watched} from './api.js' */

/**
 * @typedef {{description: string, retention: string, replicas: number, max_age_ms: number, max_messages: number, max_bytes: number,
 *   max_per_subject: number, discard_new: boolean, sealed: boolean, deny_purge: boolean}} Settings
 * @typedef {{name: string, kind: string, bucket?: string, subjects: string[], messages: number, bytes: number, subject_count: number,
 *   consumers: number, first_sequence: number, last_sequence: number, last_ms: number, error?: string, settings: Settings}} Stream
 */

/** @type {(signal: AbortSignal, name: string) => Watched<Stream>} */
export const watchStream = (signal, name) => watch(path`streams/${name}`, signal);

/**
 * A search with a wildcard token is a pattern of subjects, which the node's index evaluates.
 * @param {string} text
 */
export const textOrPattern = text => /(^|\.)[*>](\.|$)/.test(text) ? {pattern: text.replace(/\.$/, '.>')} : {contains: text};

/** @param {Stream} stream */
export function streamSettings({name, kind, subjects, settings: s}) {
  const limits = [
    s.max_age_ms && span(s.max_age_ms), s.max_bytes && bytes(s.max_bytes), s.max_messages && `${count(s.max_messages)} messages`,
    s.max_per_subject && `${count(s.max_per_subject)} per ${kind === 'kv' ? 'key' : 'subject'}`,
  ];
  return card('Settings', null, properties(
    s.description && ['Description', s.description], ['Topic', link('topic', name)], ['Subjects', h('code', subjects.join(' '))],
    ['Retention', s.retention], ['Limits', limits.filter(Boolean).join(', ') || 'none'],
    ['When full', s.discard_new ? 'rejects new messages' : 'removes the oldest'], ['Replicas', s.replicas],
  ));
}

/** @param {Stream} stream */
export function deleteButton({name, bucket}) {
  const noun = bucket ? 'bucket' : 'stream', warning = `The topic ${name} is deleted, with all its data and consumers.`;
  return button(`Delete ${noun}`, () => confirm(`Delete ${noun}`, bucket ?? name, warning, async () => {
    await send('DELETE', path`topics/${name}`);
    location.hash = `#/${noun}s`;
  }), {class: 'danger'});
}
