// Finds the page for the address, and draws what is around every page.
import {appPage, appsPage} from './apps.js';
import {connectorPage, connectorsPage} from './connectors.js';
import {dialog, dismiss} from './dialog.js';
import {h, paintWith, redraw, render} from './dom.js';
import {flowPage} from './flow.js';
import {clock, span} from './format.js';
import {groupPage, groupsPage} from './groups.js';
import {healthPage, troubles} from './health.js';
import {connect, live} from './live.js';
import {logsPage} from './logs.js';
import {membersPage} from './members.js';
import {badge, empty, heading, problem} from './parts.js';
import {topicPage, topicsPage} from './topics.js';

// A room has a page for all and one for a name. A page is given a signal that ends when it is left and the rest of its address, and
// returns its view.
const rooms = [
  ['', 'Flow', flowPage], ['topics', 'Topics', topicsPage, topicPage], ['groups', 'Groups', groupsPage, groupPage],
  ['apps', 'Applications', appsPage, appPage], ['connectors', 'Connectors', connectorsPage, connectorPage],
  ['members', 'Members', membersPage], ['logs', 'Logs', logsPage], ['health', 'Health', healthPage],
];

const lostPage = () => () => [heading('No such page'), empty('The address leads nowhere. ', h('a', {href: '#/'}, 'See the flow'), '.')];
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
  const [first, ...rest] = words(), room = rooms.find(r => r[0] === first), leave = new AbortController();
  const page = (rest[0] ? room?.[3] : room?.[2]) ?? lostPage, before = current;
  before?.leave.abort();
  dismiss();
  current = {room, leave, subject: `${first}/${rest[0]}`, view: page(leave.signal, ...rest)};
  document.title = [rest[0], room?.[1], 'Millstream'].filter(Boolean).join(' · ');
  paint();
  // Between the tabs of one subject the focus stays on the tab.
  if (before && before.subject !== current.subject) {
    part('page').focus({preventScroll: true});
    scrollTo(0, 0);
  }
}

function standing() {
  if (live.goneSince) return badge('gone');
  if (!live.state) return null;
  const state = troubles(live.state) ? badge('needs care', 'warn') : badge('live', 'good');
  return h('a', {href: '#/health'}, h('span.member', `member ${live.state.member}`), state);
}

function notice() {
  if (!live.goneSince) return live.refusal && h('div.notice', problem(live.refusal));
  return h('p.notice.gone', h('strong', `The member is gone since ${clock(live.goneSince)}`),
    h('span', {'aria-hidden': 'true'}, ` (${span(Date.now() - live.goneSince)})`),
    live.refusal ? `: ${live.refusal.message}.` : '. This is what it last told; the page comes back with it.');
}

function paint() {
  render(part('pages'), rooms.map(room => h('a', {href: `#/${room[0]}`, 'aria-current': room === current.room && 'page'}, room[1])));
  render(part('standing'), standing());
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
