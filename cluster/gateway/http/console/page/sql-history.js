// The scripts that a user has run, kept in this browser.
import {confirmAction} from './dialog.js';
import {h, redraw} from './dom.js';
import {cut, moment} from './format.js';
import {button, card, empty, search} from './parts.js';

/** @import {Statement} from './sql-api.js' */
/** @typedef {{text: string, dialect: string, at: number}} Entry */

const maxEntries = 100, maxCharacters = 20000;

// The node recognizes a connector's settings. These find them in comments too, and credentials in literals and URLs.
const secretWord = /connector|passw|pwd|secret|token|credential|jaas|bearer|(api|access|private)[\W_]?key|:\/\/[^\s/]*@/i;
const freeText = /['$]|--|\/\*/;

/** @param {Statement} s */
const mayHaveSecret = s => s.secret || (secretWord.test(s.text) && freeText.test(s.text));

/**
 * @param {string} key
 * @returns {Entry[]}
 */
function read(key) {
  try {
    return JSON.parse(localStorage.getItem(key) ?? '[]').filter((/** @type {Entry} */ e) => typeof e.text === 'string');
  } catch {
    return []; // storage is disabled, or holds something else
  }
}

/**
 * @param {string} user
 * @param {(entry: Entry) => void} restore
 */
export function sqlHistory(user, restore) {
  const key = `millstream.sql.history ${location.pathname} ${user}`;
  let entries = read(key), wanted = '', note = '';
  /** @param {Entry[]} all */
  const write = all => {
    entries = all;
    try {
      localStorage.setItem(key, JSON.stringify(all));
    } catch {
      note = 'This browser does not store the history.';
    }
    redraw();
  };
  const clear = () => confirmAction('Clear history', 'This browser forgets the statements that you have run.', () => write([]));
  return {
    /**
     * Takes only parsed statements: a typo could hide that a text has a secret.
     * @param {Statement[]} statements
     * @param {string} dialect
     */
    add(statements, dialect) {
      const text = statements.map(s => `${s.text};`).join('\n');
      note = '';
      if (text.length > maxCharacters) note = 'The last script is too long to keep.';
      else if (statements.some(mayHaveSecret)) note = 'The last script is not kept, because it may have a secret.';
      else write([{text, dialect, at: Date.now()}, ...read(key).filter(e => e.text !== text)].slice(0, maxEntries));
    },
    view() {
      const found = entries.filter(e => e.text.toLowerCase().includes(wanted));
      return card('History', entries.length > 0 && button('Clear history', clear, {class: 'small'}),
        (entries.length > 5 || wanted) && h('div.controls', search('Find a statement', text => wanted = text)),
        found.length ? h('ol.sql-list', found.map(e => h('li', {key: e.text},
          button([h('code', cut(e.text, 160)), h('span.faint', moment(e.at).slice(0, -4))], () => restore(e), {class: 'entry'})))) :
          empty('No statement to show.'),
        note && h('p.sql-note', note));
    },
  };
}
