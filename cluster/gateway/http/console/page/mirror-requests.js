// The verification and the promotion of a mirror. Both may take long, and end when the user leaves the page.
import {ApiError, linesOf, path, request} from './api.js';
import {ago, caution} from './details.js';
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {count, cut, many} from './format.js';
import {badge, button, card, check, field, input, link, number, problem, table} from './parts.js';

/** @import {Child} from './dom.js' */
/**
 * @typedef {{name: string, verdict: string, records: number, behind: number, expired?: number, details?: string[]}} Verified
 * @typedef {{name: string, cut: number[], end?: number[], already?: boolean, forced?: boolean, reverse?: boolean, lag_records: number,
 *   lag_known_ms?: number}} Promoted
 * @typedef {{verification?: {topics: Verified[]}, promoted?: {topics: Promoted[], warnings?: string[]}}} Result
 * @typedef {{title: string, stop: AbortController, running: boolean, result: Result, error: unknown}} Run
 */

const verdicts = new Map([['differs', 'bad'], ['cannot be compared', 'warn'], ['equal', 'good']]);

/** @param {Verified} t */
const rank = t => [...verdicts.keys()].indexOf(t.verdict);

/** @param {Promoted} t */
function lostOf(t) {
  if (!t.forced) return null;
  if (t.lag_records < 0) return 'forced; its lag is unknown';
  if (t.lag_records === 0) return `forced; it had no lag${t.lag_known_ms ? ' when last checked' : ''}`;
  return `forced, with a lag of ${many(t.lag_records, 'record')}${t.lag_known_ms ? ` ${ago(t.lag_known_ms)}` : ''}`;
}

/** Requests runs one request at a time, and shows the result of the last. */
export class Requests {
  /** @type {Run | null} */
  #last = null;

  #verified = table('Verified topics', (/** @type {Verified} */ t) => t.name, [
    ['Topic', 'name', t => link('topic', t.name)],
    ['Result', rank, t => [badge(t.verdict, verdicts.get(t.verdict)), t.details?.map(line => h('div.faint', line))], 'wrap'],
    number('Compared', 'records'), number('Not copied yet', 'behind', count, true), number('Expired', 'expired', n => count(n ?? 0), true),
  ], 'The mirror has no topic to compare.');

  #promoted = table('Promoted topics', (/** @type {Promoted} */ t) => t.name, [
    ['Topic', 'name', t => link('topic', t.name)],
    ['Result', null, t => [badge(t.already ? 'promoted before' : 'promoted', 'good'), t.reverse && [' ', badge('reversed', 'info')],
      h('div.faint', lostOf(t))], 'wrap'],
    ['End offsets', null, t => cut((t.end ?? t.cut).join(', '), 200), 'wrap minor'],
  ], 'No topic was promoted.');

  /**
   * @param {AbortSignal} signal
   * @param {string} name of the mirror
   * @param {() => unknown} refresh
   */
  constructor(signal, name, refresh) {
    this.signal = signal;
    this.name = name;
    this.refresh = refresh;
  }

  /** Another request would cancel the one that runs, and hide what a promotion has done. */
  get busy() { return Boolean(this.#last?.running); }

  verify() { this.#run('Verification', 'verify', {}); }

  /** @param {string} [topic] all without one */
  askToPromote(topic) {
    if (this.busy) return;
    const word = topic ?? this.name;
    ask({
      title: topic ? `Promote ${topic}` : `Promote all topics of ${this.name}`, action: 'Promote', danger: true,
      body: [
        h('p', 'Stop the producers at the source first. A promoted topic is writable, and gets no more records from the source. ',
          'This cannot be undone.'),
        check('Copy new records back to the source', {name: 'reverse'}),
        check('Force it: the source is lost, or records may be missing', {name: 'force'}),
        field(['Type ', h('code', word), ' to confirm'], input('name', {required: true})),
      ],
      run: ({name, reverse, force}, inputs) => {
        if (name !== word) {
          /** @type {HTMLInputElement} */ (inputs.querySelector('[name=name]')).select();
          return false;
        }
        this.#run('Promotion', 'promote', {topics: topic ? [topic] : undefined, reverse: Boolean(reverse), force: Boolean(force)});
        return true;
      },
    });
  }

  /**
   * @param {string} title
   * @param {string} route
   * @param {object} body
   */
  async #run(title, route, body) {
    if (this.busy) return;
    /** @type {Run} */
    const now = {title, stop: new AbortController(), running: true, result: {}, error: null};
    this.#last = now;
    redraw();
    try {
      const response = await request(path`mirrors/${this.name}/${route}`, {
        method: 'POST', body: JSON.stringify(body), headers: {'Content-Type': 'application/json'},
        signal: AbortSignal.any([this.signal, now.stop.signal]),
      });
      let last = '';
      for await (const line of linesOf(response)) last = line.trim() || last;
      if (!last) throw new Error('the response has ended without a result');
      const {error, ...result} = JSON.parse(last);
      [now.result, now.error] = [result, error && new ApiError(500, error)];
    } catch (error) {
      now.error = now.stop.signal.aborted ? new ApiError(499, {message: 'It was canceled. The topics show what was done.'}) : error;
    }
    now.running = false;
    if (!this.signal.aborted) this.refresh();
  }

  /** @returns {Child} */
  view() {
    const last = this.#last;
    if (!last) return null;
    if (last.running) {
      return card(last.title, button('Cancel', () => last.stop.abort()),
        h('div.progress', h('progress', {'aria-label': last.title}), 'It ends if you leave this page.'));
    }
    const {verification, promoted} = last.result;
    const close = () => {
      this.#last = null;
      redraw();
    };
    return card(last.title, button('Close', close), problem(last.error), promoted?.warnings?.map(text => caution(text)),
      verification && this.#verified(verification.topics.toSorted((a, b) => rank(a) - rank(b))),
      promoted && this.#promoted(promoted.topics));
  }
}
