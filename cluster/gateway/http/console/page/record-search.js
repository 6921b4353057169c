// One search or live tail of a topic: its request, the records that it keeps, and its status.
import {isPermanent, objects, path, persist, query} from './api.js';
import {redraw} from './dom.js';
import {count, many} from './format.js';

/** @import {Decoded} from './payload.js' */

/**
 * @typedef {object} TopicRecord
 * @property {number} partition
 * @property {number} offset
 * @property {number} timestamp_ms
 * @property {string | null} key
 * @property {string | null} value
 * @property {Decoded} [key_decoded]
 * @property {Decoded} [value_decoded]
 * @property {{key: string, value: string | null, encoding: string}[]} headers
 */
/**
 * The parameters of the route. Without a limit, the newest records are kept.
 * @typedef {{from: string, partition?: string, key?: string, contains?: string, filter?: string, limit?: number, follow?: boolean}} Request
 */
/** @typedef {{read: number, total: number, cursor: string, done: boolean, failed?: number, failure?: string}} Progress */

export const maxKept = 100;

/** @param {TopicRecord} record */
export const idOf = record => `${record.partition}:${record.offset}`;

/**
 * Yields records and lines of progress.
 * @type {(topic: string, request: Request, signal: AbortSignal) => AsyncGenerator<TopicRecord & {progress?: Progress}>}
 */
export const readRecords = (topic, request, signal) =>
  objects(path`topics/${topic}/records` + query({...request, progress: true, decode: true}), signal);

export class Search {
  running = true;
  /** @type {Progress | null} */
  progress = null;
  /** @type {unknown} */
  error = null;

  #stop = new AbortController();
  #received = 0;
  /** @type {Map<string, {record: TopicRecord, rank: number}>} */
  #found = new Map();
  /** @type {Map<number, number>} the highest timestamp of each partition */
  #latest = new Map();

  /**
   * @param {AbortSignal} signal
   * @param {string} topic
   * @param {Request} request
   */
  constructor(signal, topic, request) {
    this.request = request;
    const both = AbortSignal.any([signal, this.#stop.signal]);
    const run = async (/** @type {AbortSignal} */ until) => {
      for await (const line of readRecords(topic, request, until)) {
        this.error = null;
        if (line.progress) this.progress = line.progress;
        else this.#add(line);
        redraw();
      }
    };
    const failed = (/** @type {unknown} */ error) => {
      this.error = both.aborted ? null : error;
      redraw();
      return !isPermanent(error);
    };
    (request.follow ? persist(both, run, failed) : run(both).catch(failed)).then(() => this.stop());
  }

  stop() {
    this.#stop.abort();
    this.running = false;
    redraw();
  }

  /**
   * Producers set the timestamps. So a tail is ordered by arrival, and otherwise each partition keeps its own order.
   * @param {TopicRecord} record
   */
  #add(record) {
    if (this.#found.has(idOf(record))) return;
    const latest = Math.max(record.timestamp_ms, this.#latest.get(record.partition) ?? -Infinity);
    this.#latest.set(record.partition, latest);
    this.#found.set(idOf(record), {record, rank: this.request.follow ? this.#received : latest});
    this.#received++;
    if (this.#found.size > 2 * maxKept) this.records();
  }

  /** Returns the records to show, and drops the others. */
  records() {
    const sorted = [...this.#found.values()]
      .sort((a, b) => a.rank - b.rank || a.record.partition - b.record.partition || a.record.offset - b.record.offset);
    const kept = this.request.limit ? sorted : sorted.slice(-maxKept).reverse();
    this.#found = new Map(kept.map(one => [idOf(one.record), one]));
    return kept.map(one => one.record);
  }

  /** Returns the cursor at which a search that has ended can go on, if there may be more. */
  next() {
    const {limit} = this.request;
    if (this.running || !limit || !this.progress) return null;
    return this.progress.done && this.#received < limit ? null : this.progress.cursor;
  }

  status() {
    const {request, progress, running} = this, shown = Math.min(this.#received, maxKept);
    if (request.follow) {
      const tally = `${many(this.#received, 'record')}${this.#received > shown ? `, the newest ${shown} are shown` : ''}`;
      return running ? `Live: ${tally}` : `Stopped after ${tally}`;
    }
    if (!progress) return running ? 'Reading …' : 'Nothing was read.';
    if (request.limit) {
      const found = request.key || request.contains || request.filter ? `, ${count(shown)} found` : '';
      const end = this.next() ? 'there may be more' : 'that is all';
      return `Read ${count(progress.read)} of ${count(progress.total)}${found}; ${running ? 'still reading …' : end}`;
    }
    if (running || !progress.done) return running ? 'Reading …' : 'The read did not finish.';
    if (!progress.total) return 'There are no records yet.';
    if (!shown) return `The last ${many(progress.total, 'offset')} hold no committed record.`;
    return request.from === `-${maxKept}` ? `The newest ${many(shown, 'record')}` : `${count(shown)} of the newest of each partition`;
  }
}
