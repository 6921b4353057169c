// Draws the charts of chart.js with uPlot.
import {brief, bytes, clock, cut, moment, span} from './format.js';
import {uPlot} from './lib/uplot.js';

/** @import {Chart} from './chart.js' */

const height = 170;
const palette = ['accent', 'app', 'heat', 'good', 'connector', 'group', 'warn', 'edge'];

const decimalIncrements = Array.from({length: 28}, (_, i) => [1, 2, 5].map(digit => Number(`${digit}e${i - 9}`))).flat();

/** @type {Map<unknown, number[]>} the distances between grid lines that are round in a format */
const increments = new Map();
increments.set(bytes, Array.from({length: 53}, (_, i) => 2 ** i));
increments.set(span, [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 3600, 7200, 21600, 86400, 864000, 8640000].map(s => s * 1000));

/** @type {WeakMap<HTMLElement, {plot: uPlot, chart: Chart, shape: string, data: string}>} */
const plots = new WeakMap();

/** @param {Chart} chart */
const hasCategories = chart => typeof chart.x[0] === 'string';

/**
 * @param {() => Chart} latest
 * @returns {{scale: uPlot.Scale, axis: uPlot.Axis, text: (x: number) => string}}
 */
function horizontal(latest) {
  if (hasCategories(latest())) {
    const text = (/** @type {number} */ i) => String(latest().x[i] ?? '');
    return {
      scale: {time: false, range: () => [-0.5, latest().x.length - 0.5]}, text,
      axis: {incrs: [1, 2, 5, 10, 20, 50, 100, 500, 5000], values: (_, ticks) => ticks.map(i => cut(text(i), 12))},
    };
  }
  if (latest().time === false) return {scale: {time: false}, axis: {}, text: String};
  /** @type {(ms: number, step: number) => string} */
  const tick = (ms, step) => {
    if (step >= 86400000) return new Date(ms).toLocaleDateString('sv'); // year-month-day
    return step < 1000 ? moment(ms).slice(-9) : clock(ms).slice(0, step < 60000 ? 8 : 5);
  };
  return {
    scale: {time: true}, text: ms => moment(ms).replace(/\.000$/, ''),
    axis: {values: (_plot, ticks, _axis, _space, step) => ticks.map(ms => tick(ms, step))},
  };
}

/**
 * The indexes of values between two gaps, which no line shows.
 * @type {(plot: uPlot, series: number) => number[]}
 */
const isolated = (plot, series) =>
  Array.from(plot.data[series]).flatMap((v, i, all) => v != null && all[i - 1] == null && all[i + 1] == null ? [i] : []);

/**
 * @param {HTMLElement} element
 * @param {() => Chart} latest
 * @returns {uPlot.Options}
 */
function optionsOf(element, latest) {
  const {series, bars, spanGaps, format = brief, ceiling = 0} = latest(), x = horizontal(latest), style = getComputedStyle(element);
  const colour = (/** @type {string} */ name) => style.getPropertyValue(`--${name}`);
  const axis = {stroke: colour('faint'), font: `11px ${style.fontFamily}`, ticks: {show: false}, grid: {stroke: colour('line'), width: 1}};
  const signed = (/** @type {number} */ n) => n < 0 ? `-${format(-n)}` : format(n);
  /** @type {(text: (n: number) => string) => uPlot.Series.Value} without a cursor, the legend shows the last values */
  const readout = text => (plot, value, i, at) => {
    const shown = at == null ? Array.from(plot.data[i] ?? []).findLast(v => v != null) : value;
    return shown == null ? 'not known' : text(shown);
  };
  return {
    width: element.clientWidth, height, ms: 1, padding: [10, 24, 0, 0], cursor: {y: false, drag: {x: false}},
    scales: {x: x.scale, y: {range: (_, min, max) => [Math.min(min, 0) * 1.1, Math.max(max * 1.1, ceiling) || 1]}},
    axes: [
      {...axis, ...x.axis, size: 26, space: 84, grid: {show: false}},
      {...axis, size: 64, incrs: increments.get(format) ?? decimalIncrements, values: (_, ticks) => ticks.map(signed)},
    ],
    series: [{label: 'At', value: readout(x.text)}, ...series.map(({name}, i) => {
      const stroke = colour(palette[i % palette.length]);
      const look = bars ? {paths: uPlot.paths.bars?.({size: [0.7, 60]}), fill: `${stroke}99`, points: {show: false}} :
        {width: 2, spanGaps, fill: series.length === 1 ? `${stroke}1f` : undefined, points: {show: false, filter: isolated, fill: stroke}};
      return {label: name, stroke, value: readout(signed), ...look};
    })],
  };
}

/**
 * Draws a chart into an element, or updates the one that is there.
 * @param {HTMLElement} element
 * @param {Chart} chart
 */
export function draw(element, chart) {
  const x = chart.x.map((value, i) => typeof value === 'string' ? i : value);
  /** @type {uPlot.AlignedData} */
  const columns = [x, ...chart.series.map(s => s.values)];
  const data = JSON.stringify([chart.x, chart.series]), theme = getComputedStyle(element).color;
  const shape = JSON.stringify([chart.series.map(s => s.name), chart.bars, chart.time, hasCategories(chart), theme]);
  const known = plots.get(element);
  if (known?.shape !== shape) {
    remove(element);
    const plot = new uPlot(optionsOf(element, () => plots.get(element)?.chart ?? chart), columns, element);
    plots.set(element, {plot, chart, shape, data});
    return;
  }
  known.chart = chart;
  if (known.plot.width !== element.clientWidth) known.plot.setSize({width: element.clientWidth, height});
  if (known.data !== data) known.plot.setData(columns);
  known.data = data;
}

/** @param {HTMLElement} element */
export function remove(element) {
  plots.get(element)?.plot.destroy();
  plots.delete(element);
}

/**
 * Moves the cursor by the arrow keys, Home and End.
 * @param {KeyboardEvent & {currentTarget: HTMLElement}} event
 */
export function moveCursor(event) {
  const plot = plots.get(event.currentTarget)?.plot;
  if (!plot || event.altKey || event.metaKey) return;
  const last = plot.data[0].length - 1, at = plot.cursor.idx ?? last;
  const to = {ArrowLeft: Math.max(at - 1, 0), ArrowRight: Math.min(at + 1, last), Home: 0, End: last}[event.key];
  if (to === undefined) return;
  event.preventDefault();
  plot.setCursor({left: plot.valToPos(plot.data[0][to], 'x'), top: 0});
}
