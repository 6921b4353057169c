// Runs the statements of a script one after the other, and shows what each has returned.
import {ApiError} from './api.js';
import {h, redraw} from './dom.js';
import {cut, many} from './format.js';
import {badge, problem} from './parts.js';
import {execute, marksOf, queryEvents} from './sql-api.js';
import {entityView} from './sql-entities.js';
import {resultView} from './sql-result.js';
import {ResultSet} from './sql-rows.js';

/** @import {Mark, Properties, Statement} from './sql-api.js' */
/**
 * @typedef {{text: string, properties: Properties, rowLimit: number}} Session
 * @typedef {object} Step a statement that was started
 * @property {Statement} statement
 * @property {'running' | 'live' | 'done' | 'truncated' | 'stopped' | 'failed'} state
 * @property {{message: string}[]} notes
 * @property {(complete: boolean) => unknown} [view]
 * @property {unknown} [error]
 */

const redrawMs = 200, maxStepsShown = 100;
const tones = {running: 'info', live: 'info', done: 'good', truncated: 'warn', stopped: '', failed: 'bad'};

/** @param {Statement} statement */
export const summaryOf = statement => statement.secret ? 'CREATE CONNECTOR …' : cut(statement.text.replace(/\s+/g, ' '), 120);

/**
 * @param {Step} step
 * @param {Session} session
 * @param {AbortSignal} signal
 */
async function runQuery(step, session, signal) {
  const connection = new AbortController();
  /** @type {ResultSet | undefined} */
  let result;
  let drawn = 0;
  const timer = setInterval(() => { // a busy query must not redraw for each row
    if (result && result.changes !== drawn) redraw();
    drawn = result?.changes ?? 0;
  }, redrawMs);
  try {
    for await (const e of queryEvents(step.statement.text, session.properties, AbortSignal.any([signal, connection.signal]))) {
      if (e.event === 'header') {
        const header = JSON.parse(e.data ?? '');
        result = new ResultSet(header, session.rowLimit);
        Object.assign(step, {view: resultView(result), notes: header.warnings ?? [], state: header.push ? 'live' : 'running'});
        redraw();
      } else if (e.event === 'warning') {
        step.notes = [...step.notes.slice(-19), JSON.parse(e.data ?? '')];
        redraw();
      } else if (e.event === 'end') {
        const ending = JSON.parse(e.data ?? '');
        step.notes.push(...ending.warnings ?? [], {message: ending.finalMessage});
        step.state = ending.closed ? 'stopped' : 'done';
      } else {
        result?.apply(e);
      }
      if (result?.truncated && !result.push) {
        step.state = 'truncated';
        return;
      }
    }
  } finally {
    clearInterval(timer);
    connection.abort();
  }
}

/**
 * It is never cancelled, because the user would not know whether it has taken effect.
 * @param {Step} step
 * @param {Session} session
 * @param {string} dialect of the script, to which UNSET returns
 */
async function runCommand(step, session, dialect) {
  /** @type {import('./sql-api.js').Entity & {properties?: {name: string, value: string}[]}} */
  const entity = await execute(step.statement.text, session.properties);
  if (entity.properties) session.properties = {dialect, ...Object.fromEntries(entity.properties.map(p => [p.name, p.value]))};
  Object.assign(step, {view: entityView(entity), notes: entity.warnings, state: 'done'});
}

/** @type {(step: Step, key: number) => unknown} */
const stepView = (step, key) => h('section.card.sql-step', {key},
  h('header', h('h2', h('code', summaryOf(step.statement))), h('span', {role: 'status'}, badge(step.state, tones[step.state]))),
  problem(step.error), step.view?.(step.state === 'done'),
  step.notes.map(note => h(note.message.startsWith('warning: ') ? 'p.sql-note.warn' : 'p.sql-note', note.message)),
  step.view && /stopped|failed/.test(step.state) && h('p.sql-note.warn', 'The query did not run to its end, so rows may be missing.'));

export class ScriptRun {
  /** @type {Step[]} */
  #steps = [];
  #stop = new AbortController();
  running = true;

  /** @param {Statement[]} statements */
  constructor(statements) { this.statements = statements; }

  /** Ends the current query. Any other statement completes, but no later one starts. */
  stop() { this.#stop.abort(); }

  /** True while stop cannot take effect at once. */
  get busy() { return this.running && !this.#steps.at(-1)?.statement.query; }

  /** True while a statement may still read or change the session. */
  get needsSession() { return this.busy || (this.running && this.#steps.length < this.statements.length); }

  /**
   * Runs until the first error.
   * @param {Session} session
   * @returns {Promise<Mark[]>} the errors that have a position
   */
  async start(session) {
    const {signal} = this.#stop, {dialect} = session.properties;
    try {
      for (const statement of this.statements) {
        if (signal.aborted) break;
        /** @type {Step} */
        const step = {statement, state: 'running', notes: []};
        this.#steps.push(step);
        redraw();
        await (statement.query ? runQuery(step, session, signal) : runCommand(step, session, dialect));
      }
      return [];
    } catch (error) {
      return this.#fail(this.#steps[this.#steps.length - 1], error);
    } finally {
      this.running = false;
      redraw();
    }
  }

  /**
   * @param {Step} step
   * @param {unknown} error
   */
  #fail(step, error) {
    const {text, from, query} = step.statement;
    step.state = query && this.#stop.signal.aborted ? 'stopped' : 'failed';
    if (error instanceof ApiError && error.body.positions) return marksOf(text, from, error.body.positions);
    if (step.state === 'failed') step.error = error;
    return [];
  }

  view() {
    const earlier = Math.max(this.#steps.length - maxStepsShown, 0), later = this.statements.length - this.#steps.length;
    return [
      earlier > 0 && h('p.faint', `Done, and not shown: ${many(earlier, 'earlier statement')}.`),
      this.#steps.slice(earlier).map((step, i) => stepView(step, earlier + i)),
      later > 0 && h('p.faint', `${this.running ? 'Waiting' : 'Not run'}: ${many(later, 'later statement')}.`),
    ];
  }
}
