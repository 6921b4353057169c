// Shows the rows of a query as a table or a chart, and downloads them.
import {h, redraw} from './dom.js';
import {downloadCSV, downloadJSONLines} from './download.js';
import {cut, many} from './format.js';
import {button, table} from './parts.js';
import {visible} from './payload.js';
import {resultChart} from './sql-chart.js';
import {isNumeric, textOf} from './sql-rows.js';

/** @import {Column} from './parts.js' */
/** @import {ResultColumn, ResultSet, Row} from './sql-rows.js' */

const maxCellCharacters = 2000;

/**
 * @param {ResultColumn} column
 * @param {number} i
 * @returns {Column<Row>}
 */
function tableColumn(column, i) {
  /** @param {Row} row */
  const cell = row => {
    const text = textOf(row.cells[i]);
    return text === null ? h('span.null', 'NULL') : h('span.cell', visible(cut(text, maxCellCharacters)));
  };
  if (isNumeric(column)) return [column.name, row => Number(textOf(row.cells[i]) ?? -Infinity), cell, 'number'];
  return [column.name, row => textOf(row.cells[i]), cell];
}

/** @param {ResultSet} result */
function truncation(result) {
  const kept = `${result.scrolls ? 'newest' : 'first'} ${many(result.size, 'row')}`;
  return `The result is truncated: the table, the chart and downloads have only the ${kept}. Narrow the query, or raise the row limit.`;
}

/**
 * @param {ResultSet} result
 * @returns {(complete: boolean) => unknown} complete: the query has ended by itself
 */
export function resultView(result) {
  const rows = table('Result', (/** @type {Row} */ row) => row.id, result.columns.map(tableColumn),
    result.push ? 'No rows so far.' : 'No rows.');
  const views = {Table: () => rows(result.scrolls ? result.rows.reverse() : result.rows), Chart: resultChart(result)};
  let shown = views.Table;
  const switches = () => Object.entries(views).map(([label, view]) => button(label, () => {
    shown = view;
    redraw();
  }, {'class': 'small', 'aria-pressed': String(shown === view)}));
  return complete => {
    const file = result.truncated || (!complete && !result.push) ? 'result-truncated' : 'result';
    const saveCSV = () => downloadCSV(file, result.columns.map(c => c.name), result.rows.map(row => row.cells.map(textOf)));
    return [
      h('div.sql-tools',
        h('div.actions', switches(), h('span.faint', many(result.size, 'row'), result.keyed && ` after ${many(result.changes, 'change')}`,
          result.scrolls && result.size > 1 && ', newest first')),
        h('div.actions', button('Download CSV', saveCSV, {class: 'small'}),
          button('Download JSON', () => downloadJSONLines(file, result.jsonLines()), {class: 'small'}))),
      result.truncated && h('p.sql-note.warn', truncation(result)),
      h('div', {key: shown === views.Table}, shown()),
    ];
  };
}
