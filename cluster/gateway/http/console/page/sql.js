// The SQL page: an editor with its results, the catalog and the history.
import {ask} from './dialog.js';
import {h, redraw} from './dom.js';
import {count, cut} from './format.js';
import {button, changed, field, heading, problem, select} from './parts.js';
import {parse} from './sql-api.js';
import {Catalog, catalogView} from './sql-catalog.js';
import {SQLEditor} from './sql-editor.js';
import {sqlHistory} from './sql-history.js';
import {ScriptRun} from './sql-run.js';
import {params, setParams} from './url.js';

/** @import {Statement} from './sql-api.js' */

const offsetReset = 'auto.offset.reset';

/**
 * It lasts while the user visits other pages. It is never stored, because the text may have a secret.
 * @type {import('./sql-run.js').Session}
 */
const session = {text: '', properties: {dialect: 'ksql', [offsetReset]: 'earliest'}, rowLimit: 10000};

/** @param {boolean} disabled while a script runs, which was parsed with these settings */
function settingsView(disabled) {
  const {dialect, [offsetReset]: start, ...others} = session.properties;
  /** @type {(label: string, value: string, choices: (string | number)[][], take: (value: string) => unknown) => unknown} */
  const choice = (label, value, choices, take) => field(label, select(label, choices, {
    disabled, onchange: changed(take), draw: (/** @type {HTMLSelectElement} */ e) => e.value !== value && (e.value = value),
  }));
  // "Newest" unsets the property: 'latest' would also make persistent queries skip the existing records.
  /** @param {string} value */
  const setStart = value => value ? session.properties[offsetReset] = value : delete session.properties[offsetReset];
  const set = Object.entries(start === 'latest' ? {...others, [offsetReset]: start} : others);
  return [
    choice('Dialect', dialect, [['ksql', 'ksqlDB'], ['postgres', 'PostgreSQL']], value => session.properties.dialect = value),
    choice('Live queries start at', start === 'earliest' ? start : '', [['earliest', 'Oldest record'], ['', 'Newest record']], setStart),
    choice('Row limit', String(session.rowLimit), [1000, 10000, 100000].map(n => [n, count(n)]), value => session.rowLimit = +value),
    set.length > 0 && h('code.sql-set', set.map(([name, value]) => `SET '${name}' = '${value}'; `)),
  ];
}

/**
 * Calls start at once, or after the user has agreed to the statements that delete something.
 * @param {Statement[]} statements
 * @param {() => unknown} start
 */
function confirmDestructive(statements, start) {
  const destructive = statements.filter(s => s.destructive);
  if (!destructive.length) return void start();
  ask({
    title: 'Delete or replace?', action: 'Run anyway', danger: true, run: () => void start(),
    body: [
      h('p', 'These statements can delete definitions, the state of queries, and topics with their records. That cannot be undone.'),
      h('pre', {tabindex: 0}, destructive.map(s => `${cut(s.text, 2000)};`).join('\n')),
    ],
  });
}

/** @type {import('./pages.js').Page} */
export function sqlPage(signal) {
  /** @type {{run?: ScriptRun, history?: ReturnType<typeof sqlHistory>, error?: unknown, parsing?: boolean}} */
  const page = {};
  const catalog = new Catalog(signal), editor = new SQLEditor(signal, session, catalog, submit), sources = catalogView(catalog, editor);
  const history = () => catalog.listing.data && (page.history ??= sqlHistory(catalog.listing.data.user, entry => {
    if (!page.run?.needsSession) session.properties.dialect = entry.dialect;
    editor.append(entry.text);
    redraw();
  }));

  /** @type {(text: string, statements: Statement[]) => Promise<void>} */
  async function start(text, statements) {
    page.run?.stop();
    const run = page.run = new ScriptRun(statements);
    const {dialect} = session.properties, remember = () => history()?.add(statements, dialect);
    if (history()) remember();
    else catalog.refresh().then(remember); // the catalog names the user
    const marks = await run.start(session);
    if (run !== page.run || signal.aborted) return;
    editor.showErrors(text, marks);
    await catalog.refresh();
  }

  async function submit() {
    if (page.parsing || page.run?.busy) return;
    const {text} = session, script = editor.script();
    Object.assign(page, {parsing: true, error: null});
    try {
      const {statements, marks} = await parse(script.text, script.from, session.properties.dialect);
      if (signal.aborted) return;
      editor.showErrors(text, marks);
      if (statements.length) confirmDestructive(statements, () => start(text, statements));
    } catch (error) {
      page.error = error;
    }
    page.parsing = false;
    redraw();
  }

  signal.addEventListener('abort', () => page.run?.stop());
  addEventListener('pagehide', () => page.run?.stop(), {signal});
  const linked = params().get('text'); // a link only fills the editor
  if (linked) editor.append(linked.replace(/\r\n?/g, '\n'));
  setParams({text: null});
  return () => [
    heading('SQL'),
    h('div.sql',
      h('div.page',
        h('section.card', {'aria-label': 'Editor'}, editor.view(), problem(page.error),
          h('div.controls',
            h('div.actions', button('Run', submit, {'class': 'primary', 'aria-disabled': String(Boolean(page.run?.busy))}),
              button('Stop', () => page.run?.stop(), {'aria-disabled': String(!page.run?.running)})),
            settingsView(Boolean(page.run?.needsSession))),
          h('footer', 'Ctrl+Enter runs the selection, or else everything. Ctrl+Space completes. Tab leaves the editor.')),
        page.run?.view()),
      h('div.page', sources(), history()?.view())),
  ];
}
