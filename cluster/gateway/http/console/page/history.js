// Charts of the last hour, from the history that the node keeps.
import {query, watch} from './api.js';
import {chart} from './chart.js';
import {h} from './dom.js';
import {brief, bytes, cores, span} from './format.js';
import {card, empty, loading, problem} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {View} from './dom.js' */
/** @typedef {{step_ms: number, until_ms: number, series: Record<string, number[]>, full: boolean}} History */
/** @typedef {{metric: string, title: string, format: (n: number) => string, ceiling: number}} Figure */

const minPoints = 12;

/** @type {(title: string) => Figure} */
const rate = title => ({metric: 'rate', title, format: brief, ceiling: 1});
const lagTime = {metric: 'lag_ms', title: 'Lag in time', format: span, ceiling: 10000};
const lagOffsets = {metric: 'lag', title: 'Lag in offsets', format: brief, ceiling: 10};
const cpu = {metric: 'cpu', title: 'CPU, in % of a core', format: cores, ceiling: 0.01};
const busy = {...cpu, title: 'Busy, in % of one task\'s time'};

const figures = {
  cluster: [rate('Records written per second'), {...lagTime, title: 'Longest lag of an active consumer'}],
  topic: [rate('Records written per second'), {metric: 'bytes', title: 'Size', format: bytes, ceiling: 1024}],
  group: [rate('Records read per second'), lagTime, lagOffsets],
  app: [rate('Records read per second'), lagTime, lagOffsets, busy],
  connector: [rate('Records per second'), lagTime, lagOffsets],
  node: [cpu, {metric: 'memory_bytes', title: 'Memory', format: bytes, ceiling: 1024}],
};

/**
 * Draws one metric from just before the first step of which anything is known, so that a short history fills its chart too.
 * @param {History} history
 * @param {Figure} figure
 */
function draw({series, step_ms: step, until_ms: until, full}, {metric, title, format, ceiling}) {
  if (!series[metric]) return empty(full ? 'The history of this node has no room for more series.' : 'Measuring …');
  const known = Math.min(...Object.values(series).map(values => values.findIndex(v => v >= 0)));
  const first = Math.max(Math.min(known - 1, series[metric].length - minPoints), 0);
  const values = series[metric].slice(first).map(v => v < 0 ? null : v);
  const x = values.map((_, i) => until - (values.length - i) * step);
  return chart(title, {x, series: [{name: title, values}], format, ceiling});
}

/**
 * Makes the charts of something in the cluster, which stay fresh until signal ends.
 * @param {AbortSignal} signal
 * @param {keyof typeof figures} kind
 * @param {string | number} [name]
 * @returns {View}
 */
export function historyCharts(signal, kind, name) {
  /** @type {Watched<History>} */
  const known = watch(`history${query({kind, name})}`, signal, 3000);
  return () => {
    const history = known.data;
    if (!history) return card('The last hour', null, problem(known.error) ?? loading());
    const shown = figures[kind].filter((figure, i) => i === 0 || history.series[figure.metric]); // a source connector has no lag
    return h('div.charts', shown.map(figure => card(figure.title, null, draw(history, figure))));
  };
}
