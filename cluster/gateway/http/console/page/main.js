// Finds the page for the address, and draws what is around every page.
import {dialog, dismiss} from './dialog.js';
import {h, paintWith, redraw, render} from './dom.js';
import {findings} from './findings.js';
import {clock, span} from './format.js';
import {identify, signedIn} from './identity.js';
import {connect, live} from './live.js';
import {navigation} from './navigation.js';
import {sections} from './pages.js';
import {badge, empty, heading, loading, notLoaded, problem} from './parts.js';
import {loadStyle} from './styles.js';
import {route, segments} from './url.js';

/** @import {View} from './dom.js' */
/** @import {Page, Section} from './pages.js' */

const formerNames = new Map([['members', 'nodes']]); // bookmarks keep working

/** @type {Page} */
const notFoundPage = () => () => [
  heading('No such page'), empty('There is no page at this address. ', h('a', {href: '#/'}, 'See the flow'), '.'),
];

/** @param {string} id */
const part = id => /** @type {HTMLElement} */ (document.getElementById(id));

/** @type {Map<() => Promise<Page>, Page>} */
const loadedPages = new Map();

/** @type {{section?: Section, leave: AbortController, route: string, subject: string, key: number, view: View}} */
let current = {leave: new AbortController(), route: '', subject: '', key: 0, view: loading};

/**
 * @param {() => Promise<Page>} load
 * @param {string[]} [styles]
 * @returns {Promise<Page>}
 */
async function loadPage(load, styles = []) {
  try {
    const [page] = await Promise.all([load(), ...styles.map(loadStyle)]);
    loadedPages.set(load, page);
    return page;
  } catch (error) {
    return () => () => notLoaded('This page', error);
  }
}

async function visit() {
  const [given, ...rest] = segments() ?? ['?'], first = formerNames.get(given) ?? given;
  const section = sections.find(s => s.path === first), load = rest[0] ? section?.detail : section?.list;
  const before = current, leave = new AbortController(), subject = `${first}/${rest[0]}`;
  // Between the tabs of one subject the elements stay, and so the focus stays on the tab.
  const otherTab = before.subject === subject && before.route !== route();
  before.leave.abort();
  dismiss();
  current = {section, leave, route: route(), subject, key: before.key + (otherTab ? 0 : 1), view: loading};
  document.title = [rest[0], section?.title, 'Millstream'].filter(Boolean).join(' · ');
  if (before.subject && !otherTab) {
    part('page').focus({preventScroll: true});
    scrollTo(0, 0);
  }
  if (load && !loadedPages.has(load)) paint();
  const page = load ? loadedPages.get(load) ?? await loadPage(load, section?.styles) : notFoundPage;
  if (leave.signal.aborted) return;
  current.view = page(leave.signal, ...rest);
  paint();
}

function status() {
  if (live.goneSince) return badge('down');
  if (!live.state) return null;
  const state = findings(live.state).length ? badge('needs attention', 'warn') : badge('live', 'good');
  return h('a', {href: '#/health'}, h('span.self', `node ${live.state.member}`), state);
}

function notice() {
  if (!live.goneSince) return live.error && h('div.notice', problem(live.error));
  return h('p.notice.gone', h('strong', `The node has been down since ${clock(live.goneSince)}`),
    h('span', {'aria-hidden': 'true'}, ` (${span(Date.now() - live.goneSince)})`),
    live.error ? `: ${live.error.message}.` : '. This is its last known state; the page reconnects by itself.');
}

function paint() {
  render(part('navigation'), navigation(current.section));
  render(part('status'), status(), signedIn());
  render(part('notice'), notice());
  document.body.classList.toggle('stale', Boolean(live.goneSince));
  render(part('page'), h('div.page', {key: current.key}, current.view()));
  render(part('dialog'), dialog());
}

paintWith(paint);
addEventListener('hashchange', visit);
addEventListener('resize', redraw);
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', redraw);
connect();
identify();
visit();
