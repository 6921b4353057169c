// Draws the rows of a query: lines over a time or a number, and bars over anything else.
import {chart} from './chart.js';
import {h} from './dom.js';
import {many} from './format.js';
import {changed, empty, field, select} from './parts.js';
import {isNumeric, textOf} from './sql-rows.js';

/** @import {ResultColumn, ResultSet} from './sql-rows.js' */
/** @typedef {{x: number, y: number, series: number}} Axes indexes of columns; -1: none */

const maxSeries = 8, maxBars = 100;
const {format} = new Intl.NumberFormat('en', {maximumSignificantDigits: 6, notation: 'compact'});

/** @param {ResultColumn} column */
const isTime = column => /^(TIMESTAMP|DATE)/.test(column.type) ||
  (isNumeric(column) && /^(rowtime|window_?(start|end))$/i.test(column.name));

/**
 * @param {ResultColumn} column
 * @param {string | null} text
 * @returns {number | string} NaN if the value has no place on the axis
 */
function positionOf(column, text) {
  if (isNumeric(column)) return Number(text ?? NaN);
  if (!isTime(column)) return text ?? 'NULL';
  return Date.parse((text ?? '').replace(/[T ]([\d:.]+)$/, 'T$1Z')); // the node's times are UTC
}

/**
 * @param {ResultSet} result
 * @param {Axes} axes
 */
function plotted(result, axes) {
  const along = result.columns[axes.x], bars = Boolean(along) && !isTime(along) && !isNumeric(along);
  /** @type {Map<string, Map<number | string, number>>} */
  const lines = new Map();
  const positions = new Set();
  for (const [i, {cells}] of result.rows.entries()) {
    const x = along ? positionOf(along, textOf(cells[axes.x])) : i + 1, y = Number(cells[axes.y]);
    const name = axes.series < 0 ? result.columns[axes.y].name : textOf(cells[axes.series]) ?? 'NULL';
    const fits = bars ? positions.has(x) || positions.size < maxBars : Number.isFinite(x);
    if (!fits || !Number.isFinite(y) || (!lines.has(name) && lines.size === maxSeries)) continue;
    positions.add(x);
    lines.set(name, (lines.get(name) ?? new Map()).set(x, y));
  }
  const x = bars ? [...positions] : [...positions].sort((a, b) => a - b);
  const series = [...lines].map(([name, points]) => ({name, values: x.map(at => points.get(at) ?? null)}));
  const omitted = [...lines.values()].reduce((rest, points) => rest - points.size, result.size);
  return {x, series, bars, time: Boolean(along) && isTime(along), spanGaps: true, format, omitted};
}

/**
 * @param {ResultSet} result
 * @returns {import('./dom.js').View}
 */
export function resultChart(result) {
  const {columns} = result, choices = columns.map((column, i) => [i, column.name]);
  const y = columns.findLastIndex(c => isNumeric(c) && !isTime(c));
  if (y < 0) return () => empty('A chart needs a numeric column.');
  const time = columns.findIndex(isTime), category = columns.findIndex(c => !isNumeric(c) && !isTime(c));
  /** @type {Axes} */
  const axes = {x: [time, category, y > 0 ? 0 : -1].find(i => i >= 0) ?? -1, y, series: time >= 0 ? category : -1};
  /** @type {(label: string, axis: keyof Axes, options: (string | number)[][]) => unknown} */
  const control = (label, axis, options) =>
    field(label, select(axis, options, {value: axes[axis], onchange: changed(v => axes[axis] = +v)}));
  return () => {
    const data = plotted(result, axes);
    return [
      h('div.controls', control('X axis', 'x', [[-1, 'Row number'], ...choices]),
        control('Y axis', 'y', choices.filter((_, i) => isNumeric(columns[i]))), control('Series', 'series', [[-1, 'One'], ...choices])),
      data.x.length ? h('div', {key: JSON.stringify(axes)}, chart('Result as a chart', data)) : empty('No values to draw.'),
      data.omitted > 0 && h('p.sql-note', `The chart leaves out ${many(data.omitted, 'row')}. It has no NULLs, at most ${maxSeries} `,
        `series and ${maxBars} bars, and only the last row for each point.`),
    ];
  };
}
