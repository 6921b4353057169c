// A list that the node filters and paginates, because it may be too long to send or too costly to describe as a whole.
import {query, watch} from './api.js';
import {h} from './dom.js';
import {count} from './format.js';
import {button, card, empty, loaded, scrolling} from './parts.js';
import {params, setParams} from './url.js';

/** @import {Watched} from './api.js' */
/** @import {Child} from './dom.js' */

/**
 * A title, what a row shows, and the classes of its cells.
 * @template R
 * @typedef {[string, (row: R) => Child, string?]} Field
 */

/**
 * @template R
 * @typedef {object} Options
 * @property {string} title
 * @property {string} route takes contains, offset and limit; its last segment is the key of the rows in its response
 * @property {string} find the label of the search field
 * @property {(row: R) => unknown} key
 * @property {Field<R>[]} fields
 * @property {Child} none shown without rows
 * @property {(text: string) => Record<string, unknown>} [filter] makes the parameters of a search
 * @property {number} [everyMs]
 */

const rowsAPage = 50;
const typingMs = 150;

/** @type {<R>(label: string, fields: Field<R>[], rows: R[], key: (row: R) => unknown) => Child} */
export const plainTable = (label, fields, rows, key) => scrolling(label, h('table.plain',
  h('thead', h('tr', fields.map(([title, , classes]) => h('th', {scope: 'col', class: classes}, title || h('span.unseen', 'Actions'))))),
  h('tbody', rows.map(row => h('tr', {key: key(row)}, fields.map(([, cell, classes]) => h('td', {class: classes}, cell(row))))))));

/**
 * A button in a row. Its accessible name says which row.
 * @type {(label: string, row: string, run: () => unknown) => Child}
 */
export const rowButton = (label, row, run) => button(label, run, {class: 'small', 'aria-label': `${label} ${row}`});

/** @template R */
export class Listing {
  #text = params().get('find') ?? '';
  #offset = 0;
  #request = new AbortController();
  #timer = 0;
  /** @type {Watched} */
  #known;

  /**
   * @param {AbortSignal} signal
   * @param {Options<R>} options
   */
  constructor(signal, options) {
    this.signal = signal;
    this.options = options;
    this.#known = this.#watch();
  }

  /** The whole last response, or null. */
  get data() { return this.#known.data; }

  refresh = () => this.#known.refresh();

  /** Requests a page anew. The old rows stay until it arrives, and with them the focus. */
  load(offset = 0) {
    const before = this.data;
    this.#offset = offset;
    this.#known = this.#watch();
    this.#known.data = before;
  }

  #watch() {
    const {route, filter = contains => ({contains}), everyMs} = this.options;
    this.#request.abort();
    this.#request = new AbortController();
    const address = route + query({...filter(this.#text), offset: this.#offset, limit: rowsAPage});
    return watch(address, AbortSignal.any([this.signal, this.#request.signal]), everyMs);
  }

  /** @param {{target: HTMLInputElement}} event */
  #typed = event => {
    this.#text = event.target.value.trim();
    setParams({find: this.#text});
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.load(), typingMs);
  };

  /** @param {number} total */
  #footer(total) {
    const first = this.#offset, end = Math.min(first + rowsAPage, total);
    /** @type {(label: string, possible: boolean, to: number) => Child} */
    const turn = (label, possible, to) => button(label, () => possible && this.load(to), {'aria-disabled': String(!possible)});
    return h('footer', h('span', `${count(first + 1)}–${count(end)} of ${count(total)}`),
      h('div.actions', turn('Previous', first > 0, first - rowsAPage), turn('Next', end < total, end)));
  }

  /** @param {{total: number, unlisted?: number} & Record<string, any>} data */
  #rows(data) {
    const {title, route, fields, key, none} = this.options, rows = data[route.slice(route.lastIndexOf('/') + 1)];
    if (this.#offset > 0 && this.#offset >= data.total) this.load(); // the list has shrunk
    return [
      rows.length ? plainTable(title, fields, rows, key) : empty(this.#text ? 'Nothing matches.' : none),
      data.total > rowsAPage && this.#footer(data.total),
      Boolean(data.unlisted) && h('footer', `${count(data.unlisted)} more are neither listed nor searched by text.`),
    ];
  }

  /** @param {...Child} controls are shown beside the search field */
  view(...controls) {
    const {title, find} = this.options, mount = (/** @type {HTMLInputElement} */ field) => field.value = this.#text;
    const search = h('input.search', {type: 'search', 'aria-label': find, placeholder: find, mount, oninput: this.#typed});
    return card(title, h('div.actions', controls, search), loaded(this.#known, data => this.#rows(data)));
  }
}
