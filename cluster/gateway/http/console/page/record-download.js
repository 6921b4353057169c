// Downloads the records of a search.
import {ApiError} from './api.js';
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {downloadCSV, downloadJSONLines} from './download.js';
import {bytes, count, many} from './format.js';
import {field, select} from './parts.js';
import {readRecords} from './record-search.js';

/** @import {Progress, Request, TopicRecord} from './record-search.js' */

const maxBytes = 100 << 20; // the file is built in the browser's memory

const columns = ['partition', 'offset', 'time', 'key', 'window_start', 'window_end', 'value', 'headers'];

/** @param {TopicRecord} r */
const rowOf = r => [
  r.partition, r.offset, new Date(r.timestamp_ms).toJSON() ?? r.timestamp_ms, r.key_decoded?.text ?? r.key, r.key_decoded?.window?.start,
  r.key_decoded?.window?.end, r.value_decoded?.text ?? r.value, r.headers.length ? r.headers : null,
];

/**
 * Reads all matches. It throws rather than return a part of them.
 * @param {string} topic
 * @param {Request} request
 * @param {AbortSignal} signal
 * @param {(progress: Progress) => void} report
 */
async function readAll(topic, request, signal, report) {
  const records = [];
  let size = 0, done = false;
  for await (const line of readRecords(topic, {...request, limit: undefined}, signal)) {
    if (line.progress) {
      done = line.progress.done;
      report(line.progress);
      continue;
    }
    records.push(line);
    size += JSON.stringify(line).length;
    if (size > maxBytes) {
      const hint = 'narrow the search, or use millstream consume --decode';
      throw new ApiError(413, {message: `the matches are larger than ${bytes(maxBytes)}, and nothing was saved`, hint});
    }
  }
  if (!done) throw new ApiError(503, {message: 'the read did not finish, and nothing was saved', hint: 'try again'});
  return records;
}

/**
 * Saves all matches of a search, or else the newest records as they are shown.
 * @param {string} topic
 * @param {Request} request
 * @param {TopicRecord[]} shown
 */
export function downloadRecords(topic, request, shown) {
  const closed = new AbortController();
  let status = request.limit ? 'Saves all matches, also those that are not shown.' : `Saves the ${many(shown.length, 'record')} shown.`;
  const report = (/** @type {Progress} */ progress) => {
    status = `Read ${count(progress.read)} of ${count(progress.total)}`;
    redraw();
  };
  ask({
    title: `Download from ${topic}`, action: 'Save',
    body: () => [
      h('p', {unmount: () => closed.abort()}, status),
      field('File format', select('format', [['jsonl', 'JSON lines, with the original bytes'], ['csv', 'CSV, decoded']])),
    ],
    async run({format}) {
      const records = request.limit ? await readAll(topic, request, closed.signal, report) : shown.toReversed();
      if (format === 'csv') downloadCSV(topic, columns, records.map(rowOf));
      else downloadJSONLines(topic, records);
    },
  });
}
