// Completes sources, the columns of the sources in the current statement, functions and keywords.
import {syntaxTree} from './lib/codemirror.js';
import {identifier, keywords, pseudocolumns, types} from './sql-language.js';

/** @import {Completion, CompletionContext, CompletionSource} from '@codemirror/autocomplete' */
/** @import {Catalog, Source} from './sql-catalog.js' */

const token = /--.*|\/\*[^]*?\*\/|'[^']*'|(?:"[^"]*")+|`[^`]*`|[\p{L}\p{N}_]+|\S/gu;
const beforeSource = /^(from|join|into|describe|print|table|stream|view)$/;

const fixed = [...keywords, 'null', 'true', 'false', ...types, ...pseudocolumns].map(word => ({label: word.toUpperCase()}));

/**
 * Returns the tokens of the statement around a position, in lower case and without the quotes of names.
 * @param {CompletionContext} context
 * @param {number} position
 */
function statementAt(context, position) {
  let tokens = [];
  for (const {0: text, index} of context.state.doc.toString().matchAll(token)) {
    if (text === ';' && index >= position) break;
    if (text === ';') tokens = [];
    else if (!/^(--|\/\*)/.test(text)) tokens.push({index, word: text.replace(/^["`]|["`]$/g, '').replaceAll('""', '"').toLowerCase()});
  }
  return {words: tokens.map(t => t.word), before: tokens.filter(t => t.index < position).map(t => t.word)};
}

/**
 * Finds the sources that a statement names, or only those that a qualifier names or is the alias of.
 * @param {Source[]} sources
 * @param {string[]} words
 * @param {string} [qualifier]
 */
function sourcesIn(sources, words, qualifier) {
  const aliasAt = (/** @type {number} */ i) => words[words[i + 1] === 'as' ? i + 2 : i + 1];
  const names = new Set(words.filter((word, i) => !qualifier || word === qualifier || aliasAt(i) === qualifier));
  return sources.filter(s => names.has(s.name.toLowerCase()));
}

/**
 * @param {Catalog} catalog
 * @param {Source[]} sources
 * @returns {Promise<Completion[]>}
 */
async function columnOptions(catalog, sources) {
  await Promise.all(sources.map(s => catalog.columnsOf(s).ready));
  return sources.flatMap(s => (catalog.columnsOf(s).data ?? []).map(c =>
    ({label: c.name, apply: identifier(c.name), detail: `${c.type.toLowerCase()} · ${s.name}`, boost: 2})));
}

/**
 * @param {Catalog} catalog
 * @returns {CompletionSource}
 */
export const completions = catalog => async context => {
  if (/String|Comment|Quoted|Number/.test(syntaxTree(context.state).resolveInner(context.pos, -1).name)) return null;
  const from = context.matchBefore(/[\w\u00c0-\uffff]+/)?.from ?? context.pos, {words, before} = statementAt(context, from);
  const qualifier = before.at(-1) === '.' ? before.at(-2) : undefined;
  if (from === context.pos && !qualifier && !context.explicit) return null;
  const sources = catalog.sources.map(s => ({label: s.name, apply: identifier(s.name), detail: s.kind, boost: 1}));
  if (beforeSource.test(before.at(-1) ?? '')) return {from, options: sources};
  const columns = await columnOptions(catalog, sourcesIn(catalog.sources, words, qualifier));
  if (qualifier) return {from, options: columns};
  const functions = catalog.functions.map(f => ({label: f.name, apply: `${f.name}(`, detail: 'function', info: f.description, boost: -1}));
  return {from, options: [...columns, ...sources, ...fixed, ...functions], validFor: /^\w+$/};
};
