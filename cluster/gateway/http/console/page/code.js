// An editor for code, in the console's colours. CodeMirror is large: import this only from a module that is loaded on demand.
import {host} from './dom.js';
import {
  bracketMatching, defaultKeymap, EditorState, EditorView, HighlightStyle, history, historyKeymap, json, keymap, lineNumbers, placeholder,
  syntaxHighlighting, tags,
} from './lib/codemirror.js';

const theme = EditorView.theme({
  '&': {border: '1px solid var(--control)', borderRadius: '7px', background: 'var(--card)', maxHeight: '60vh'},
  '&.cm-focused': {outline: '2px solid var(--accent)', outlineOffset: '-1px'},
  '.cm-scroller': {font: '13px/1.55 var(--mono)', borderRadius: '7px'},
  '.cm-content, .cm-gutter': {minHeight: '130px'},
  '.cm-content': {caretColor: 'var(--text)'},
  '.cm-gutters': {background: 'var(--sunken)', color: 'var(--faint)', border: 'none'},
  '.cm-placeholder': {color: 'var(--faint)'},
  // CodeMirror underlines with a data: image, which the content security policy blocks.
  '.cm-content .cm-lintRange': {backgroundImage: 'none', textDecoration: 'underline wavy var(--bad)', textDecorationSkipInk: 'none'},
  '.cm-tooltip': {border: '1px solid var(--line)', background: 'var(--card)', color: 'var(--text)'},
  '.cm-tooltip-autocomplete ul li[aria-selected]': {background: 'var(--accent)', color: 'var(--on-accent)'},
});

const colours = HighlightStyle.define([
  {tag: tags.keyword, color: 'var(--app)'},
  {tag: tags.string, color: 'var(--good)'},
  {tag: [tags.number, tags.bool, tags.null], color: 'var(--warn)'},
  {tag: [tags.typeName, tags.propertyName, tags.standard(tags.name)], color: 'var(--group)'},
  {tag: tags.comment, color: 'var(--faint)', fontStyle: 'italic'},
]);

/**
 * Makes an editor that lasts until signal ends. Tab leaves it, as it leaves any field.
 * @param {AbortSignal} signal
 * @param {object} options
 * @param {string} options.label
 * @param {string} [options.value]
 * @param {'json'} [options.language]
 * @param {boolean} [options.readOnly]
 * @param {string} [options.placeholder]
 * @param {import('@codemirror/state').Extension} [options.extensions] they take precedence
 * @param {(text: string) => void} [options.onchange]
 */
export function codeEditor(signal, options) {
  const editor = new EditorView({
    doc: options.value,
    extensions: [
      options.extensions ?? [], options.language === 'json' ? json() : [], options.placeholder ? placeholder(options.placeholder) : [],
      theme, syntaxHighlighting(colours), lineNumbers(), bracketMatching(), EditorView.lineWrapping,
      history(), keymap.of([...defaultKeymap, ...historyKeymap]), EditorState.readOnly.of(Boolean(options.readOnly)),
      EditorView.contentAttributes.of({'aria-label': options.label, tabindex: '0'}),
      EditorView.updateListener.of(update => update.docChanged && options.onchange?.(update.state.doc.toString())),
    ],
  });
  signal.addEventListener('abort', () => editor.destroy());
  return {
    editor,
    view: () => host(editor.dom),
    text: () => editor.state.doc.toString(),
    setText: (/** @type {string} */ insert) => editor.dispatch({changes: {from: 0, to: editor.state.doc.length, insert}}),
  };
}
