// Saves what a page shows as a file.

const numeric = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i;
// Spreadsheets skip white space before a formula, and some accept the full-width signs.
const formula = /^(?=[\t\r\n]|[\s\p{Cc}]*[=+\-@＝＋－＠])/u;
// Where the list separator is a semicolon or a tab, a spreadsheet ignores our quotes and starts a cell within the text.
const innerFormula = /([;\t\r\n])(?=[ "]*[=+\-@＝＋－＠])/g;

/** @param {unknown} value */
function cell(value) {
  if (value == null) return '';
  const text = typeof value === 'object' ? JSON.stringify(value) : String(value);
  if (numeric.test(text)) return text;
  const safe = text.replace(formula, "'").replace(innerFormula, "$1'");
  return /^$|[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/**
 * Formats rows as in RFC 4180. Text that would start a formula gets an apostrophe before it; numbers stay as they are.
 * @param {unknown[][]} rows
 */
export const csv = rows => rows.map(row => `${row.map(cell).join(',')}\r\n`).join('');

/**
 * @param {string} file
 * @param {string} text
 * @param {string} [type]
 */
export function download(file, text, type = 'text/plain') {
  const href = URL.createObjectURL(new Blob([text], {type}));
  Object.assign(document.createElement('a'), {href, download: file}).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000); // no event says when the browser has read it
}

/**
 * Saves NAME.csv, with the byte order mark by which Excel recognizes UTF-8.
 * @param {string} name
 * @param {string[]} columns
 * @param {unknown[][]} rows
 */
export const downloadCSV = (name, columns, rows) => download(`${name}.csv`, `\ufeff${csv([columns, ...rows])}`, 'text/csv');

/**
 * Saves NAME.jsonl.
 * @param {string} name
 * @param {(object | string)[]} rows a string is a line of JSON already, which keeps numbers beyond 2^53 exact
 */
export function downloadJSONLines(name, rows) {
  const lines = rows.map(row => `${typeof row === 'string' ? row : JSON.stringify(row)}\n`);
  download(`${name}.jsonl`, lines.join(''), 'application/x-ndjson');
}
