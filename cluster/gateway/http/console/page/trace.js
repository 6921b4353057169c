// Follows one record: the operators that it passed, its outcome, and its output records.
import {get, objects, path, sleep, query, send} from './api.js';
import {h, redraw} from './dom.js';
import {count, moment} from './format.js';
import {address, badge, button, card, empty, link, problem} from './parts.js';
import {preview, payloadOf} from './payload.js';

/** @import {Child, View} from './dom.js' */

/**
 * @typedef {{node: string, label?: string, fate: string, place: string, why?: string, released?: boolean}} Step
 * @typedef {{app: string, state: string, why?: string, steps: Step[], outputs: Hop[]}} AppTrace
 * @typedef {{topic: string, partition: string | number, offset: string | number, record?: any, apps?: AppTrace[], error?: unknown}} Hop
 * @typedef {{partition: number, offset: number}} Place
 */

const maxHops = 8; // a topology may write to what it reads
const maxRecords = 40;
const maxTries = 60; // of half a second, while an application has not reached the record

/**
 * Fills a hop with its record and with the traces of the applications, as they arrive.
 * @param {Hop} hop
 * @param {AbortSignal} signal
 * @param {{left: number}} budget of records to follow
 * @param {number} depth
 */
async function follow(hop, signal, budget, depth) {
  const {topic, partition, offset} = hop, onward = new Map();
  try {
    for await (const record of objects(path`topics/${topic}/records` + query({partition, from: offset, limit: 1, decode: true}), signal)) {
      if (record.offset === +offset) hop.record = record;
    }
    for (let tries = 0; tries < maxTries; tries++) {
      /** @type {{applications: AppTrace[]}} */
      const traces = await get(path`topics/${topic}/partitions/${partition}/records/${offset}/trace`, signal);
      hop.apps = traces.applications;
      for (const app of hop.apps) {
        app.outputs = app.outputs.map(output => {
          const id = `${output.topic} ${output.partition} ${output.offset}`;
          if (onward.has(id)) return onward.get(id);
          onward.set(id, output);
          if (depth < maxHops && budget.left-- > 0) follow(output, signal, budget, depth + 1);
          return output;
        });
      }
      redraw();
      if (!hop.apps.some(app => app.state === 'pending')) break;
      await sleep(500);
    }
  } catch (e) {
    hop.error = e;
    redraw();
  }
}

/** @param {Step} step */
const stepView = step => h('li', h('span.name', step.label ?? step.node), badge(step.fate), h('code.faint', step.place),
  step.why && h('span.faint', step.why), step.released && h('span.faint', 'released by the timestamp of this record'));

/** @type {(hop: Hop) => Child} */
const hopView = hop => h('div.hop',
  h('div.arrival',
    h('div', link('topic', hop.topic), h('a.faint', {href: address('topic', hop.topic, 'follow', hop.partition, hop.offset)},
      `partition ${hop.partition}, offset ${count(+hop.offset)}`), hop.record && h('span.faint', moment(hop.record.timestamp_ms))),
    hop.record && h('code', hop.record.key != null && [preview(payloadOf(hop.record, 'key')), h('span.faint', ' → ')],
      preview(payloadOf(hop.record, 'value')))),
  problem(hop.error),
  hop.apps?.map(app => h('div.through', {key: app.app},
    h('div', link('app', app.app), app.state !== 'done' && badge(app.state), app.why && h('span.faint', app.why)),
    app.steps.length > 0 && h('ol.steps', app.steps.map(stepView)), app.outputs.map(hopView))));

/** @type {(signal: AbortSignal, topic: string, partition?: string, offset?: string) => View} */
export function traceView(signal, topic, partition, offset) {
  /** @type {Hop | null} */
  const hop = partition === undefined || offset === undefined ? null : {topic, partition, offset};
  let waiting = false;
  /** @type {unknown} */
  let error = null;
  if (hop) follow(hop, signal, {left: maxRecords}, 0);
  const next = async () => {
    if (waiting) return;
    [waiting, error] = [true, null];
    redraw();
    try {
      const at = path`topics/${topic}/trace`, idOf = (/** @type {Place} */ r) => `${r.partition}:${r.offset}`;
      /** @type {() => Promise<Place[]>} */
      const traced = async () => (await get(at, signal)).records;
      const before = new Set((await traced()).map(idOf));
      for (let tries = 0; !signal.aborted; tries++, await sleep(500)) {
        if (tries % 40 === 0) await send('POST', at);
        const record = (await traced()).find(r => !before.has(idOf(r)));
        if (!record) continue;
        location.hash = address('topic', topic, 'follow', record.partition, record.offset);
        return;
      }
    } catch (e) {
      [waiting, error] = [false, e];
      redraw();
    }
  };
  return () => card('Follow a record',
    button(waiting ? 'Waiting for a record …' : 'Follow the next record', next, {'aria-busy': String(waiting)}), problem(error),
    hop ? h('div.trace', hopView(hop), hop.apps?.length === 0 && h('p.faint', 'No application reads this topic.')) :
      empty('See which operators a record passes and what becomes of it. Follow the next one that comes, or write one.'));
}
