// The rows of a query. A cell stays the JSON text that the node sent, because JSON.parse would round BIGINT and DECIMAL values.
import {elementsOf} from './json-text.js';

/**
 * @typedef {{name: string, type: string}} ResultColumn
 * @typedef {{id: string | number, cells: string[], size: number}} Row
 */

const maxCharacters = 64 << 20;

/**
 * @param {string} cell
 * @returns {string | null}
 */
export const textOf = cell => cell === 'null' || cell.startsWith('"') ? JSON.parse(cell) : cell;

/** @param {ResultColumn} column */
export const isNumeric = column => /^(INTEGER|BIGINT|DOUBLE|DECIMAL|NUMERIC)/.test(column.type);

export class ResultSet {
  /** @type {Map<string | number, Row>} in the order of their arrival */
  #rows = new Map();
  #characters = 0;
  #oldest = 0;
  changes = 0;
  keyed = false;
  truncated = false;

  /**
   * @param {{columnNames: string[] | null, columnTypes: string[], push: boolean}} header
   * @param {number} limit
   */
  constructor(header, limit) {
    /** @type {ResultColumn[]} */
    this.columns = (header.columnNames ?? []).map((name, i) => ({name, type: header.columnTypes[i]}));
    this.push = header.push;
    this.limit = limit;
  }

  /** A push query without keys keeps its newest rows. Any other keeps the first ones, and those stay up to date. */
  get scrolls() { return this.push && !this.keyed; }

  get rows() { return [...this.#rows.values()]; }

  get size() { return this.#rows.size; }

  /** @param {import('./sql-api.js').QueryEvent} change */
  apply({event, key, data = '[]'}) {
    const id = key ?? this.changes;
    this.changes++;
    this.keyed = key !== undefined;
    if (this.keyed && event === 'tombstone') return this.#delete(id);
    while (!this.#rows.has(id) && (this.size >= this.limit || this.#characters > maxCharacters)) {
      this.truncated = true;
      if (!this.scrolls) return;
      this.#delete(this.#oldest++);
    }
    this.#characters += data.length - (this.#rows.get(id)?.size ?? 0);
    this.#rows.set(id, {id, cells: elementsOf(data), size: data.length});
  }

  /** @param {string | number} id */
  #delete(id) {
    this.#characters -= this.#rows.get(id)?.size ?? 0;
    this.#rows.delete(id);
  }

  /** One object for each row. A repeated column name gets a number, so that no value is lost. */
  jsonLines() {
    const names = new Set();
    for (const {name} of this.columns) {
      let unique = name;
      for (let n = 2; names.has(unique); n++) unique = `${name}_${n}`;
      names.add(unique);
    }
    const keys = [...names].map(name => JSON.stringify(name));
    return this.rows.map(row => `{${keys.map((key, i) => `${key}:${row.cells[i]}`).join(',')}}`);
  }
}
