// What a statement can name: sources with their columns, and functions.
import {watch} from './api.js';
import {h, redraw} from './dom.js';
import {count} from './format.js';
import {loadedIfEnabled} from './optional.js';
import {button, card, empty, link, loaded, named, search} from './parts.js';
import {execute, quoted, watchStatement} from './sql-api.js';
import {identifier} from './sql-language.js';

/** @import {Entity} from './sql-api.js' */
/**
 * @typedef {{name: string, type: string, key: boolean}} SourceColumn
 * @typedef {{name: string, kind: string, topic: string, columns: SourceColumn[]}} Source
 * @typedef {{data: SourceColumn[] | null, error: unknown, ready?: Promise<unknown>}} Columns
 */

const refreshMs = 10000, functionsRefreshMs = 3600000, pageSize = 50;

/** The topics that applications and connectors keep for themselves. */
const plumbing = /-(changelog|repartition)$|^connect-.+-positions$|^_/;

export class Catalog {
  /** @type {Map<string, Columns>} */
  #inferred = new Map();
  #functions;

  /** @param {AbortSignal} signal */
  constructor(signal) {
    /** @type {import('./api.js').Watched<{user: string, sources: Source[]}>} */
    this.listing = watch('sql/catalog', signal, refreshMs);
    this.#functions = watchStatement('SHOW FUNCTIONS', signal, functionsRefreshMs);
  }

  get sources() { return this.listing.data?.sources.filter(s => s.kind !== 'topic' || !plumbing.test(s.name)) ?? []; }

  /** @returns {{name: string, signatures: string[], description: string}[]} */
  get functions() { return this.#functions.data?.functions ?? []; }

  refresh() {
    this.#inferred.clear();
    return this.listing.refresh();
  }

  /**
   * The node reads records to infer the columns of a plain topic, so they are requested only when they are needed.
   * @param {Source} source
   * @returns {Columns}
   */
  columnsOf(source) {
    if (source.columns.length) return {data: source.columns, error: null};
    const known = this.#inferred.get(source.name) ?? {data: null, error: null};
    this.#inferred.set(source.name, known);
    known.ready ??= execute(`DESCRIBE ${quoted(source.name)}`).then(({sourceDescription: {fields}}) => {
      known.data = fields.map((/** @type {Entity} */ f) => ({name: f.name, type: f.schema.sql, key: f.type === 'KEY'}));
    }, error => known.error = error).then(redraw);
    return known;
  }
}

/**
 * @param {Catalog} catalog
 * @param {{insert: (text: string) => void, append: (statement: string) => void}} editor
 * @returns {import('./dom.js').View}
 */
export function catalogView(catalog, editor) {
  const opened = new Set();
  let wanted = '', shown = pageSize;
  /** @param {SourceColumn} c */
  const columnView = c => button([h('code', c.name), h('span.faint', c.key && 'key · ', c.type.toLowerCase())],
    () => editor.insert(identifier(c.name)), {class: 'column'});
  /** @param {Source} s */
  const details = s => [
    loaded(catalog.columnsOf(s), columns => columns.map(columnView)),
    h('div.actions', button('Select rows', () => editor.append(`SELECT * FROM ${identifier(s.name)} LIMIT 100;`), {class: 'small'}),
      s.topic && link('topic', s.topic)),
  ];
  /** @param {Source} s */
  const sourceView = s => h('li', {key: s.name}, h('details', {
    open: opened.has(s.name),
    ontoggle(/** @type {{target: HTMLDetailsElement}} */ {target}) {
      opened[target.open ? 'add' : 'delete'](s.name);
      redraw();
    },
  }, h('summary', h('span.name', s.name), h('span.faint', s.kind)), opened.has(s.name) && details(s)));
  const showMore = () => {
    shown += pageSize;
    redraw();
  };
  return () => card('Catalog', search('Find a source', text => wanted = text), loadedIfEnabled('SQL', catalog.listing, () => {
    const found = named(catalog.sources, wanted).sort((a, b) => Number(a.kind === 'topic') - Number(b.kind === 'topic'));
    return [
      found.length ? h('ul.sql-list', found.slice(0, shown).map(sourceView)) : empty('No stream, table or topic to show.'),
      found.length > shown && h('footer', `${count(shown)} of ${count(found.length)}`, button('Show more', showMore, {class: 'small'})),
    ];
  }));
}
