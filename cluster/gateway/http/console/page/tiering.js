// Tiered storage on the page of a topic.
import {h} from './dom.js';
import {bytes, count, span} from './format.js';
import {sum} from './live.js';
import {badge, card, number, table} from './parts.js';

/**
 * @typedef {{local_start: number, remote_bytes: number, remote_segments: number, upload_lag_bytes: number, upload_lag_ms: number,
 *   upload_error?: string}} Tiering
 * @typedef {{partition: number, bytes: number, tiering?: Tiering}} Partition
 */

/** @type {(partitions?: Partition[]) => (Partition & Tiering)[]} */
const tiered = (partitions = []) => partitions.flatMap(p => p.tiering ? [{...p, ...p.tiering}] : []);

/** @type {(size: number, ms: number) => string} */
const lag = (size, ms) => size > 0 ? `${bytes(size)}, ${span(ms)}` : 'none';

/**
 * The figures about a topic's size, as pairs of label and text.
 * @param {Partition[]} [partitions]
 * @returns {[string, string][]}
 */
export function sizeMetrics(partitions) {
  const rows = tiered(partitions), local = bytes(partitions && sum(partitions, 'bytes'));
  if (!rows.length) return [['Size', local]];
  return [
    ['Local', local], ['Remote', bytes(sum(rows, 'remote_bytes'))],
    ['Upload lag', lag(sum(rows, 'upload_lag_bytes'), Math.max(...rows.map(p => p.upload_lag_ms)))],
  ];
}

/**
 * Says why uploads wait, if they do.
 * @param {Partition[]} [partitions]
 * @returns {object | undefined}
 */
export function uploadProblem(partitions) {
  const waiting = tiered(partitions).find(p => p.upload_error);
  return waiting && h('p.problem', `Uploads of partition ${waiting.partition} wait: ${waiting.upload_error}`);
}

/** @returns {(partitions?: Partition[]) => object | false} what draws the card, or nothing for a local topic */
export function tieringCard() {
  const list = table('Tiered storage', p => p.partition, [
    ['Partition', 'partition', p => [String(p.partition), p.upload_error && badge('waiting', 'warn')]],
    number('First local offset', 'local_start', count, true), number('Local', 'bytes', bytes), number('Remote', 'remote_bytes', bytes),
    number('Segments', 'remote_segments', count, true),
    ['Upload lag', 'upload_lag_bytes', p => lag(p.upload_lag_bytes, p.upload_lag_ms), 'number'],
  ]);
  return partitions => {
    const rows = tiered(partitions);
    return rows.length > 0 && card('Tiered storage', null, list(rows));
  };
}
