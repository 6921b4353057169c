// The settings in a connector's form, and what the node says about them. The node decides which fields there are.
import {path, send} from './api.js';
import {redraw} from './dom.js';

/**
 * @typedef {object} Setting
 * @property {string} name
 * @property {string} [type]
 * @property {string} [group]
 * @property {boolean} [required]
 * @property {string | null} [default_value]
 * @property {string} [documentation]
 * @property {string[]} [choices]
 */
/** @typedef {{definition: Setting, value: {errors: string[]}}} Checked */
/** @typedef {{error_count: number, configs: Checked[], warnings?: string[], notes?: string[]}} Validation */
/** @typedef {{class: string, type: string, documentation?: string, guarantee?: string}} Plugin */

/** Stands for a stored secret, in both directions. */
export const hidden = '[hidden]';

const typingMs = 300;

export class Draft {
  /** @type {{data: Validation | null, error: unknown}} */
  validation = {data: null, error: null};
  /** Counts the edits, so that a result can tell that it is out of date. */
  revision = 0;
  /** Empty fields show their errors only from the first validation that the user asks for. */
  submitted = false;
  /** @type {Setting[]} the field that was edited last, which must not vanish when it is emptied */
  #editing = [];
  #timer = 0;
  #requests = 0;

  /**
   * @param {string} plugin
   * @param {Record<string, string>} [stored] of an existing connector
   */
  constructor(plugin, stored) {
    this.plugin = plugin;
    this.isNew = !stored;
    this.stored = new Map(Object.entries(stored ?? {'connector.class': plugin}));
    this.values = new Map(this.stored);
    this.#request(true);
  }

  /** @param {string} name */
  get(name) { return this.values.get(name) ?? ''; }

  /** @param {string} name */
  list(name) { return [...new Set(this.get(name).split(',').map(item => item.trim()).filter(Boolean))]; }

  /**
   * @param {string} name
   * @param {string} value empty: the setting is removed
   */
  set(name, value) {
    this.#editing = this.settings.filter(s => s.name === name);
    if (value) this.values.set(name, value);
    else this.values.delete(name);
    this.#edited();
  }

  /** @param {[string, string][]} entries */
  replace(entries) {
    this.values = new Map([['connector.class', this.get('connector.class')], ...entries]);
    if (!this.isNew) this.values.set('name', this.stored.get('name') ?? '');
    this.#edited();
  }

  #edited() {
    this.revision++;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#request(true), typingMs);
    redraw();
  }

  get config() { return Object.fromEntries(this.values); }

  /** Only what the user has changed, so that secrets and concurrent edits of other settings stay. */
  get patch() {
    const changed = [...this.stored.keys(), ...this.values.keys()].filter(name => this.stored.get(name) !== this.values.get(name));
    return Object.fromEntries(changed.map(name => [name, this.values.get(name) ?? null]));
  }

  /** @returns {Setting[]} those that the node describes, and any other that has a value */
  get settings() {
    const described = this.validation.data?.configs.map(c => c.definition) ?? [], names = new Set(described.map(s => s.name));
    const others = new Map([...[...this.values.keys()].map(name => ({name})), ...this.#editing].map(s => [s.name, s]));
    return [...described, ...[...others.values()].filter(s => !names.has(s.name))];
  }

  /** @param {string} name */
  errorsOf(name) {
    if (!this.submitted && !this.values.has(name)) return [];
    return this.validation.data?.configs.find(c => c.definition.name === name)?.value.errors ?? [];
  }

  /** @param {boolean} offline without a test of the connection */
  async validate(offline) {
    this.submitted = true;
    return (await this.#request(offline)).data?.error_count === 0;
  }

  /** @param {boolean} offline */
  async #request(offline) {
    clearTimeout(this.#timer);
    const turn = ++this.#requests, address = path`/connector-plugins/${this.plugin}/config/validate?offline=${String(offline)}`;
    const result = await send('PUT', address, this.config).then(data => ({data, error: null}), error => ({data: null, error}));
    if (turn === this.#requests) this.validation = {data: result.data ?? this.validation.data, error: result.error};
    redraw();
    return result;
  }
}
