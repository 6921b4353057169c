// The live log of nodes and tasks, the newest line first.
import {ApiError, isPermanent, objects, persist, query} from './api.js';
import {h, redraw} from './dom.js';
import {moment} from './format.js';
import {all, live} from './live.js';
import {badge, card, empty, field, form, heading, input, link, named, problem, select, submit} from './parts.js';

/**
 * @typedef {{key: number, time_ms: number, level: string, message: string, member: number, instance?: string, task?: string,
 *   app?: string, connector?: string, attrs?: Record<string, string>}} Line
 * @typedef {{stop: AbortController, lines: Line[], error: ApiError | null}} Reading
 */

const maxKept = 200;
const levels = [['', 'All'], ['info', 'Info and above'], ['warn', 'Warnings and errors'], ['error', 'Errors']];

/**
 * logsView shows the lines of only one application or connector, or of everything if that is left out.
 * @param {AbortSignal} signal
 * @param {{app?: string, connector?: string}} [only]
 */
export function logsView(signal, only) {
  /** @type {Reading} */
  let reading;
  let numbered = 0;
  /** @param {Record<string, string>} asked */
  const begin = asked => {
    reading?.stop.abort();
    /** @type {Reading} */
    const r = reading = {stop: new AbortController(), lines: [], error: null};
    persist(AbortSignal.any([signal, r.stop.signal]), async until => {
      let fresh = true; // each retry begins with the last lines again
      for await (const line of objects(`logs${query({...only, ...asked, limit: maxKept, follow: true})}`, until)) {
        r.lines = [{...line, key: numbered++}, ...fresh ? [] : r.lines.slice(0, maxKept - 1)];
        [fresh, r.error] = [false, null];
        redraw();
      }
    }, error => {
      r.error = error instanceof ApiError ? error : null;
      redraw();
      return !isPermanent(error);
    });
    redraw();
  };
  /** @param {Line} l */
  const origin = l => [l.member > 0 && `node ${l.member}`, l.instance, l.task && `task ${l.task}`].filter(Boolean).join(' · ');
  /** @param {Line} l */
  const row = l => h('li', {key: l.key}, h('span.time', moment(l.time_ms)), badge(l.level),
    h('div', h('span.message', l.message), !only && [l.app && link('app', l.app), l.connector && link('connector', l.connector)],
      h('span.faint', origin(l)),
      h('code', Object.entries(l.attrs ?? {}).map(([k, v]) => [h('span.faint', `${k}=`), `${v} `]))));
  /** @param {{target: HTMLSelectElement}} event */
  const onchange = ({target}) => target.form?.requestSubmit();
  const apps = () => named(all(live.state?.apps)).map(a => a.name);
  begin({});
  return () => card('Log', h('span.tailing', 'Live'),
    form('controls', begin,
      !only && field('Application', select('app', [['', 'All, and the nodes'], ...apps()], {onchange}), {class: 'wide'}),
      field('Level', select('level', levels, {onchange}), {class: 'wide'}), field('Contains', input('contains'), {class: 'wide'}),
      h('div.actions', submit('Show'))),
    problem(reading.error),
    reading.lines.length ? h('ol.log', reading.lines.map(row)) : !reading.error && empty('No matching line yet.'));
}

/** @param {AbortSignal} signal */
export function logsPage(signal) {
  const view = logsView(signal);
  return () => [heading('Logs'), view()];
}
