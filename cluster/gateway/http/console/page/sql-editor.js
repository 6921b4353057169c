// The SQL editor: highlighting, completion, and errors at their position.
import {codeEditor} from './code.js';
import {h, redraw} from './dom.js';
import {autocompletion, keymap, linter, Prec, setDiagnostics} from './lib/codemirror.js';
import {button} from './parts.js';
import {parse} from './sql-api.js';
import {completions} from './sql-completion.js';
import {language} from './sql-language.js';

/** @import {Mark} from './sql-api.js' */
/** @import {Session} from './sql-run.js' */

/**
 * Underlines the word at an error.
 * @param {string} text
 * @param {Mark} mark
 * @returns {import('@codemirror/lint').Diagnostic}
 */
function diagnostic(text, {from, message}) {
  const word = /^(?:[\p{L}\p{N}_]+|"[^"\n]*"|'[^'\n]*'|\S)?/u.exec(text.slice(from))?.[0] ?? '';
  return {from, to: from + word.length, message, severity: 'error'};
}

/** @type {(text: string, index: number) => string} */
function lineAndColumn(text, index) {
  const lines = text.slice(0, index).split('\n');
  return `Line ${lines.length}, column ${[...lines[lines.length - 1]].length + 1}`;
}

export class SQLEditor {
  #code;
  #session;
  /** @type {{text: string, marks: Mark[]}} the errors of the last run */
  #errors = {text: '', marks: []};

  /**
   * @param {AbortSignal} signal
   * @param {Session} session
   * @param {import('./sql-catalog.js').Catalog} catalog
   * @param {() => unknown} run
   */
  constructor(signal, session, catalog, run) {
    const runKey = () => {
      run();
      return true;
    };
    this.#session = session;
    this.#code = codeEditor(signal, {
      label: 'Statements', value: session.text, placeholder: 'SELECT * FROM orders EMIT CHANGES;', onchange: text => session.text = text,
      extensions: [
        language, autocompletion({override: [completions(catalog)], icons: false, interactionDelay: 0}), linter(() => this.#lint()),
        Prec.highest(keymap.of([{key: 'Mod-Enter', run: runKey}])),
      ],
    });
  }

  /** Checks the syntax while the user types. A text that merely ends too early is no error yet. */
  async #lint() {
    const {text, properties} = this.#session;
    const typed = await parse(text, 0, properties.dialect).then(p => p.marks, () => []); // Run reports a node that is down
    const failed = this.#errors.text === text && this.#errors.marks.length > 0;
    return (failed ? this.#errors.marks : typed.filter(mark => text.slice(mark.from).trim())).map(mark => diagnostic(text, mark));
  }

  /** The selection, or else the whole text. */
  script() {
    const {from, to, empty} = this.#code.editor.state.selection.main, text = this.#code.text();
    return empty ? {from: 0, text} : {from, text: text.slice(from, to)};
  }

  /**
   * @param {string} text what the editor held when the run began
   * @param {Mark[]} marks
   */
  showErrors(text, marks) {
    const {editor} = this.#code;
    this.#errors = {text, marks};
    if (text === this.#code.text()) editor.dispatch(setDiagnostics(editor.state, marks.map(mark => diagnostic(text, mark))));
    redraw();
  }

  /** @param {string} text */
  insert(text) { this.#edit(this.#code.editor.state.replaceSelection(text)); }

  /**
   * Adds statements after the user's text, and selects them so that Run runs only those.
   * @param {string} statements
   */
  append(statements) {
    const from = this.#code.text().length, gap = from ? '\n\n' : '', end = from + gap.length + statements.length;
    this.#edit({changes: {from, insert: gap + statements}, selection: {anchor: from ? from + gap.length : end, head: end}});
  }

  /** @param {import('@codemirror/state').TransactionSpec} change */
  #edit(change) {
    this.#code.editor.dispatch({...change, scrollIntoView: true});
    this.#code.editor.focus();
  }

  view() {
    const {text, marks} = this.#errors;
    /** @param {Mark} mark */
    const goTo = mark => this.#edit({selection: {anchor: Math.min(mark.from, this.#code.text().length)}});
    return h('div.sql-editor', this.#code.view(), marks.map(mark => h('p.problem', {role: 'alert'},
      button(lineAndColumn(text, mark.from), () => goTo(mark), {class: 'small'}), ' ', mark.message)));
  }
}
