// Completes sources, the columns of the sources in the current statement, functions and keywords.
import {syntaxTree} from './lib/codemirror.js';
import {identifier, keywords, pseudocolumns, types} from './sql-language.js';

/** @import {Completion, CompletionContext, CompletionSource} from '@codemirror/autocomplete' */
/** @import {Catalog, Source} from './sql-catalog.js' */

const token = /--.*|\/\*[^]*?\*\/|'[^']*'|(?:"[^"]*")+|`[^`]*`|[\p{L}\p{N}_]+|\S/gu;
const beforeSource = /^(from|join|into|describe|print|table|stream|view)$/;
const maxAlias = 2; // letters of a usual table alias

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
 * @param {{words: string[], before: string[]}} statement
 * @returns {Promise<Completion[]>}
 */
async function optionsFor(catalog, {words, before}) {
  if (before.at(-1) === '.') return columnOptions(catalog, sourcesIn(catalog.sources, words, before.at(-2)));
  const sources = catalog.sources.map(s => ({label: s.name, apply: identifier(s.name), detail: s.kind, boost: 1}));
  if (beforeSource.test(before.at(-1) ?? '')) return sources;
  const functions = catalog.functions.map(f => ({label: f.name, apply: `${f.name}(`, detail: 'function', info: f.description, boost: -1}));
  return [...await columnOptions(catalog, sourcesIn(catalog.sources, words)), ...sources, ...fixed, ...functions];
}

/**
 * Enter accepts a completion, so none appears unasked where a line may end: after a complete word, or after an alias.
 * @param {Catalog} catalog
 * @returns {CompletionSource}
 */
export const completions = catalog => async context => {
  if (/String|Comment|Quoted|Number/.test(syntaxTree(context.state).resolveInner(context.pos, -1).name)) return null;
  const typed = context.matchBefore(/[\w\u00c0-\uffff]+/)?.text ?? '', from = context.pos - typed.length;
  const statement = statementAt(context, from), previous = statement.before.at(-1) ?? '';
  const expected = previous === '.' || (previous !== 'as' && typed.length > (beforeSource.test(previous) ? 0 : maxAlias));
  if (!expected && !context.explicit) return null;
  const options = await optionsFor(catalog, statement);
  return context.explicit || !options.some(o => o.label.toLowerCase() === typed.toLowerCase()) ? {from, options} : null;
};
