// Mirrors: the list, and one mirror with its problems and topics.
import {path, send, watch} from './api.js';
import {ago, errorLine, properties} from './details.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {bytes, count, many, rate, span} from './format.js';
import {Requests} from './mirror-requests.js';
import {loadedIfEnabled} from './optional.js';
import {badge, button, card, heading, link, loaded, metrics, named, number, search, table} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Page} from './pages.js' */
/** @import {Column} from './parts.js' */
/**
 * @typedef {{name: string, state: string, partitions: number, lag_records: number | null, lag_ms: number | null, stale?: boolean,
 *   checked?: string, percent: number | null, offsets_per_second: number, bytes_per_second: number, left_ms: number | null}} Figures
 * @typedef {Figures & {reason?: string, forced?: boolean, shifted?: boolean, missed: number, beyond_cut: number,
 *   groups_behind?: number, may_lack?: number}} Topic
 * @typedef {{kind: string, what: string, remedy?: string}} Problem
 * @typedef {Figures & {healthy: boolean, problems: Problem[], source?: string, source_cluster?: string, owner?: string,
 *   states: Record<string, number>, copied?: Record<string, number>, topics?: Topic[], hidden_topics?: number,
 *   without_id?: number, lag_unknown?: number}} Mirror
 */

// The states with their tones, those first that need attention most.
const tones = new Map([
  ['removed', 'warn'], ['paused', 'warn'], ['stopped', 'bad'], ['waiting', 'warn'], ['copying', 'info'], ['following', 'good'],
  ['reversed', 'info'], ['promoted', 'good'],
]);
const problemsShown = 5;

/** @param {Figures} f */
const gravity = f => [...tones.keys()].indexOf(f.state);

/** @param {Figures} f */
const stateOf = f => badge(f.state, tones.get(f.state));

/** @param {Mirror} m */
const badges = m => [stateOf(m), !m.healthy && /copying|following|reversed|promoted/.test(m.state) && [' ', badge('degraded')]];

/** @param {Figures & {lag_unknown?: number}} f */
const lagOf = f => f.lag_records == null ? (f.state === 'promoted' ? '–' : 'unknown') : [
  count(f.lag_records), f.stale && h('div.faint', f.checked ? `as of ${ago(Date.parse(f.checked))}` : 'last known'),
  !!f.lag_unknown && h('div.faint', `unknown for ${many(f.lag_unknown, 'more topic')}`),
];

/** @param {number | null} ms */
const timeOrDash = ms => ms == null ? '–' : span(ms);

/** @param {Figures} f */
const copiedOf = f => f.percent == null ? '–' :
  h('span.copied', h('progress', {max: 100, value: f.percent, 'aria-label': `Copied of ${f.name}`}), h('span', `${f.percent} %`));

/** @type {Column<Figures>[]} */
const figureColumns = [
  ['Copied', f => f.percent ?? -1, copiedOf, 'number minor'], ['Lag', f => f.lag_records ?? -1, lagOf, 'number'],
  ['Lag in time', f => f.lag_ms ?? -1, f => timeOrDash(f.lag_ms), 'number minor'],
  number('Rate', 'bytes_per_second', n => `${bytes(n)}/s`, true),
  ['Time left', f => f.left_ms ?? -1, f => timeOrDash(f.left_ms || null), 'number minor'],
];

/** @param {Mirror} m */
const topicCount = m => Object.values(m.states).reduce((sum, n) => sum + n, 0);

/** @type {Page} */
export function mirrorsPage(signal) {
  /** @type {Watched<{mirrors: Mirror[]}>} */
  const listing = watch('mirrors', signal);
  const list = table('Mirrors', (/** @type {Mirror} */ m) => m.name, [
    ['Name', 'name', m => [link('mirror', m.name), h('div.faint', m.source)]],
    ['State', gravity, m => [badges(m), errorLine(m.problems[0]?.what)], 'wrap'],
    ['Topics', topicCount, m => count(topicCount(m)), 'number minor'], ...figureColumns,
  ], ['No mirror to show. ', h('code', 'millstream mirror add'), ' copies another cluster, and keeps its offsets.']);
  return () => [heading('Mirrors'), card('All mirrors', null, loadedIfEnabled('connectors', listing, data => list(data.mirrors)))];
}

/** @param {Problem[]} problems */
function problemsView(problems) {
  const lines = problems.map(p => h('p.problem', p.what, p.remedy && h('span.hint', p.remedy)));
  const more = lines.slice(problemsShown);
  return [
    lines.slice(0, problemsShown), more.length > 0 && h('details.mirror-problems', h('summary', many(more.length, 'more problem')), more),
  ];
}

/** @param {Topic} t */
const notesOf = t => [
  t.forced && 'forced', t.shifted && 'other offsets in the source', t.missed > 0 && `${many(t.missed, 'offset')} missed`,
  t.may_lack && `may lack ${many(t.may_lack, 'message')}`, t.beyond_cut > 0 && `${many(t.beyond_cut, 'offset')} beyond the cut`,
  t.groups_behind && `${many(t.groups_behind, 'committed offset')} not copied back`,
].filter(Boolean).join(', ');

/** @param {Record<string, number>} counts */
const counted = counts => Object.entries(counts).map(([what, n]) => `${what}: ${count(n)}`).join(', ');

/** @param {Mirror} m */
const facts = m => card('Mirror', m.state !== 'removed' && h('span.faint', 'Settings and log: ', link('connector', m.name)), properties(
  m.source && ['Source', m.source], m.source_cluster && ['Its cluster ID', m.source_cluster], m.owner && ['Owner', m.owner],
  ['Topics', counted(m.states) || 'none'], m.copied && ['Also copied', counted(m.copied)],
  !!m.hidden_topics && ['Not shown', `${many(m.hidden_topics, 'topic')} that you may not describe`],
));

/**
 * @param {Mirror} m
 * @param {Requests} requests
 * @param {() => unknown} refresh
 */
function actions(m, requests, refresh) {
  /** @type {(action: string, effect: string) => unknown} */
  const control = (action, effect) => button(action, () => ask({
    title: `${action} ${m.name}`, action, body: h('p', effect),
    run: () => send('PUT', path`/connectors/${m.name}/${action.toLowerCase()}`).then(refresh),
  }));
  return [
    m.state !== 'removed' && [
      m.state === 'paused' ? control('Resume', 'It continues where each partition ends.') :
        control('Pause', 'Nothing is copied until it is resumed. Records that the source deletes meanwhile are missed.'),
      button('Verify', () => requests.verify(), {'aria-disabled': String(requests.busy)}),
    ],
    button('Promote all', () => requests.askToPromote(), {'class': 'danger', 'aria-disabled': String(requests.busy)}),
  ];
}

/** @type {Page} */
export function mirrorPage(signal, name) {
  /** @type {Watched<Mirror>} */
  const known = watch(path`mirrors/${name}`, signal, 1000);
  const requests = new Requests(signal, name, known.refresh);
  let text = '';
  const list = table('Topics', (/** @type {Topic} */ t) => t.name, [
    ['Topic', 'name', t => link('topic', t.name)],
    ['State', gravity, t => [stateOf(t), h('div.faint', notesOf(t)), errorLine(t.reason?.split('; ')[0])], 'wrap'],
    number('Partitions', 'partitions', count, true), ...figureColumns,
    ['Actions', null, t => !/promoted|reversed/.test(t.state) && button('Promote', () => requests.askToPromote(t.name),
      {'class': 'small', 'aria-label': `Promote ${t.name}`, 'aria-disabled': String(requests.busy)})],
  ], 'No topic to show.');
  /** @param {Mirror} m */
  const body = m => [
    problemsView(m.problems),
    Boolean(m.without_id) && h('p.faint', `The source gives no ID for ${many(m.without_id ?? 0, 'topic')}, so one that is recreated and `
      + 'refilled within seconds may go unnoticed. Verify compares all records.'),
    metrics(['Copied', m.percent == null ? '–' : `${m.percent} %`], ['Lag in records', lagOf(m)], ['Lag in time', timeOrDash(m.lag_ms)],
      ['Records', rate(m.offsets_per_second)], ['Time left', timeOrDash(m.left_ms || null)]),
    card('Topics', search('Find a topic', v => text = v), list(named(m.topics ?? [], text).sort((a, b) => gravity(a) - gravity(b)))),
    facts(m),
  ];
  return () => {
    const m = known.data;
    return [
      heading(name, {within: ['Mirrors', '#/mirrors'], beside: m && badges(m), actions: m && actions(m, requests, known.refresh)}),
      requests.view(), loaded(known, body),
    ];
  };
}
