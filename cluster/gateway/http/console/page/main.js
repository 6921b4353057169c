// Finds the page for the address, and draws what is around every page.
import {appPage, appsPage} from './apps.js';
import {connectorPage, connectorsPage} from './connectors.js';
import {dialog, dismiss} from './dialog.js';
import {h, paintWith, redraw, render} from './dom.js';
import {flowPage} from './flow.js';
import {clock, span} from './format.js';
import {groupPage, groupsPage} from './groups.js';
import {healthPage, problemCount} from './health.js';
import {connect, live} from './live.js';
import {logsPage} from './logs.js';
import {nodesPage} from './nodes.js';
import {badge, empty, heading, problem} from './parts.js';
import {topicPage, topicsPage} from './topics.js';

// A section has a list page and a detail page. A page gets a signal that aborts when the user leaves it and the rest of its URL, and
// returns its view.
const sections = [
  ['', 'Flow', flowPage], ['topics', 'Topics', topicsPage, topicPage], ['groups', 'Groups', groupsPage, groupPage],
  ['apps', 'Applications', appsPage, appPage], ['connectors', 'Connectors', connectorsPage, connectorPage],
  ['nodes', 'Nodes', nodesPage], ['logs', 'Logs', logsPage], ['health', 'Health', healthPage],
];

const formerNames = new Map([['members', 'nodes']]); // bookmarks keep working

const notFoundPage = () => () => [
  heading('No such page'), empty('There is no page at this address. ', h('a', {href: '#/'}, 'See the flow'), '.'),
];
const part = id => document.getElementById(id);

let current = null;

function words() {
  try {
    return location.hash.replace(/^#\/?/, '').split('/').map(decodeURIComponent);
  } catch {
    return ['?'];
  }
}

function visit() {
  const [given, ...rest] = words(), first = formerNames.get(given) ?? given;
  const section = sections.find(s => s[0] === first), leave = new AbortController();
  const page = (rest[0] ? section?.[3] : section?.[2]) ?? notFoundPage, before = current;
  before?.leave.abort();
  dismiss();
  current = {section, leave, subject: `${first}/${rest[0]}`, view: page(leave.signal, ...rest)};
  document.title = [rest[0], section?.[1], 'Millstream'].filter(Boolean).join(' · ');
  paint();
  // Between the tabs of one subject the focus stays on the tab.
  if (before && before.subject !== current.subject) {
    part('page').focus({preventScroll: true});
    scrollTo(0, 0);
  }
}

function status() {
  if (live.goneSince) return badge('down');
  if (!live.state) return null;
  const state = problemCount(live.state) ? badge('needs attention', 'warn') : badge('live', 'good');
  return h('a', {href: '#/health'}, h('span.self', `node ${live.state.member}`), state);
}

function notice() {
  if (!live.goneSince) return live.error && h('div.notice', problem(live.error));
  return h('p.notice.gone', h('strong', `The node has been down since ${clock(live.goneSince)}`),
    h('span', {'aria-hidden': 'true'}, ` (${span(Date.now() - live.goneSince)})`),
    live.error ? `: ${live.error.message}.` : '. This is its last known state; the page reconnects by itself.');
}

function paint() {
  render(part('pages'), sections.map(s => h('a', {href: `#/${s[0]}`, 'aria-current': s === current.section && 'page'}, s[1])));
  render(part('status'), status());
  render(part('notice'), notice());
  document.body.classList.toggle('stale', Boolean(live.goneSince));
  render(part('page'), h('div.page', {key: current.subject}, current.view()));
  render(part('dialog'), dialog());
}

paintWith(paint);
addEventListener('hashchange', visit);
addEventListener('resize', redraw);
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', redraw);
connect();
visit();
