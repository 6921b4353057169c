// Compares two versions of a subject: the lines that differ, and which can read the other's data.
import {path, query, watch} from './api.js';
import {h} from './dom.js';
import {many} from './format.js';
import {diffLines} from './lib/diff.js';
import {card, changed, empty, field, loaded, select} from './parts.js';
import {rarelyMs, referenceLine, textOf, verdict, watchSchema} from './registry.js';
import {params, setParams} from './url.js';

/** @import {Watched} from './api.js' */
/** @import {Child, View} from './dom.js' */
/** @import {Schema, Subject} from './registry.js' */

const contextLines = 10;
const diffTimeoutMs = 500;

/** @param {Schema} s */
const comparedText = s => [...(s.references ?? []).map(r => `refers to ${referenceLine(r)}`), textOf(s).trimEnd(), ''].join('\n');

/** @param {{value: string, added?: boolean, removed?: boolean}} change */
function hunk({value, added, removed}) {
  const sign = added ? '+' : removed ? '-' : ' ', lines = value.replace(/\n$/, '').split('\n').map(line => `${sign} ${line}\n`);
  if (added || removed) return h(added ? 'ins' : 'del', lines.join(''));
  const hidden = lines.length - 2 * contextLines;
  if (hidden < contextLines) return lines.join('');
  return [lines.slice(0, contextLines), h('span.faint', `… ${many(hidden, 'unchanged line')}\n`), lines.slice(-contextLines)];
}

/** @type {(from: Schema, to: Schema) => Child} */
function difference(from, to) {
  const before = comparedText(from), after = comparedText(to);
  if (before === after) return empty('The two versions have the same text.');
  const changes = diffLines(before, after, {timeout: diffTimeoutMs}) ?? [{value: before, removed: true}, {value: after, added: true}];
  return h('pre.source', {tabindex: 0}, changes.map(hunk));
}

/** @type {(reasons: string[], reader: number, writer: number) => Child} */
const reads = (reasons, reader, writer) => verdict(reasons,
  `Version ${reader} reads what version ${writer} writes.`, `Version ${reader} cannot read what version ${writer} writes.`);

/** @type {(signal: AbortSignal, subject: string, versions: {from: number, to: number}) => View} */
function pair(signal, subject, {from, to}) {
  /** @type {Watched<{backward: string[], forward: string[]}>} */
  const reasons = watch(path`subjects/${subject}/comparison` + query({from, to}), signal, rarelyMs);
  const before = watchSchema(signal, subject, from), after = watchSchema(signal, subject, to);
  /** @type {Child} */
  let lines;
  return () => [
    loaded(reasons, r => h('div.padded.fields', reads(r.backward, to, from), reads(r.forward, from, to))),
    loaded(before, a => loaded(after, b => lines ??= difference(a, b))),
  ];
}

/** @type {(signal: AbortSignal, subject: Subject) => View} */
export function comparison(signal, subject) {
  const numbers = subject.versions.map(v => v.version);
  if (numbers.length < 2) return () => card('Comparison', null, empty('This subject has only one version.'));
  const [previous, newest] = numbers.slice(-2);
  const versions = {from: Number(params().get('from')) || previous, to: Number(params().get('to')) || newest};
  const choices = subject.versions.map(v => [v.version, `${v.version}${v.deleted ? ' (deleted)' : ''}`]);
  const open = (end = new AbortController()) => ({end, view: pair(AbortSignal.any([signal, end.signal]), subject.name, versions)});
  let shown = open();
  /** @type {(label: string, side: 'from' | 'to') => Child} */
  const choose = (label, side) => field(label, select(side, choices, {
    value: versions[side],
    onchange: changed(value => {
      versions[side] = Number(value);
      setParams(versions);
      shown.end.abort();
      shown = open();
    }),
  }), {class: 'inline'});
  return () => card('Comparison', h('div.actions', choose('From version', 'from'), choose('To version', 'to')), shown.view());
}
