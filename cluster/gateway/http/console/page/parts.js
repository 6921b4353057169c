// The components that pages share.
import {ApiError, path} from './api.js';
import {h, redraw} from './dom.js';
import {count, many} from './format.js';

const sections = {topic: 'topics', group: 'groups', app: 'apps', connector: 'connectors'};

export const address = (kind, name, ...more) => `#/${sections[kind]}${[name, ...more].map(part => path`/${part}`).join('')}`;
export const link = (kind, name) => h('a.name', {href: address(kind, name)}, name);
export const links = (kind, names) => names?.length ? names.map((name, i) => [i > 0 && ', ', link(kind, name)]) : '–';

// dotted lets a line break after the dots of a setting's name.
export const dotted = name => name.split(/(?<=\.)/).map(word => [word, h('wbr')]);

export const button = (label, onclick, props) => h('button', {type: 'button', onclick, ...props}, label);
export const submit = (label, props) => h('button.primary', {type: 'submit', ...props}, label);

export const heading = (title, {within, beside, actions} = {}) => h('div.heading',
  h('div', within && h('a.within', {href: within[1]}, within[0]), h('div.title', h('h1', title), beside)),
  actions && h('div.actions', actions));

export const card = (title, aside, ...body) => h('section.card', h('header', h('h2', title), aside), body);

export const metrics = (...list) => h('dl.metrics', list.map(one => one && h('div', h('dt', one[0]), h('dd', one[1]))));

export const empty = (...text) => h('p.empty', text);

const tones = {
  good: /^(running|stable|up|ok|healthy|written|stored|passed|done|leader)$/i,
  bad: /^(failed|dead|down|error|dead letter|offline|unhealthy)$/i,
  warn: /^(paused|warn|late|.*rebalance|(assign|reconcil|restart|restor|mov|start)ing|unassigned|pending|waiting|retried|skipped|degraded)$/i,
};

export function badge(word, tone = Object.keys(tones).find(t => tones[t].test(word))) {
  return h('span.badge', {class: tone}, String(word).replace(/([a-z])([A-Z])/g, '$1 $2').toLowerCase());
}

/**
 * Says what an application or a connector of the live state has lately dropped.
 * @param {{degraded?: number, degraded_reason?: string}} [one]
 * @returns {string | false}
 */
export const dropped = one => one?.degraded > 0 && `${many(one.degraded, 'record')} dropped lately, last: ${one.degraded_reason}`;

export function problem(error) {
  if (!error) return null;
  if (!(error instanceof ApiError)) return h('p.problem', {role: 'alert'}, `The node did not respond: ${error.message}`);
  const hint = error.hint && !error.message.includes(error.hint) && h('span.hint', error.hint);
  return h('p.problem', {role: 'alert'}, error.message, hint);
}

export const loading = () => empty('Loading …');

// loaded shows what a watch has, and never shows "loading" as "empty".
export const loaded = (known, view) => [problem(known.error), known.data ? view(known.data) : !known.error && loading()];

export const tabs = (kind, name, current, names) => h('nav.tabs', {'aria-label': 'Views'}, names.map(tab =>
  h('a', {href: address(kind, name, tab.toLowerCase()), 'aria-current': tab.toLowerCase() === current && 'page'}, tab)));

export const field = (label, control, props) => h('label.field', {...props}, h('span', label), control);

export const input = (name, props) => h('input', {name, autocomplete: 'off', spellcheck: 'false', ...props});

// A choice is a text, or [value, text].
export const select = (name, choices, props) => h('select', {name, ...props}, choices.map(choice => {
  const [value, text] = Array.isArray(choice) ? choice : [choice, choice];
  return h('option', {key: value, value}, text);
}));

export const form = (name, run, ...children) => h(`form.${name}`, {
  onsubmit(event) {
    event.preventDefault();
    run(Object.fromEntries(new FormData(event.target)), event.target);
  },
}, children);

// changed is a handler that is given the value of its control, after which the page is drawn again.
export const changed = take => event => {
  take(event.target.type === 'checkbox' ? event.target.checked : event.target.value);
  redraw();
};

export const search = (label, take) =>
  h('input.search', {type: 'search', 'aria-label': label, placeholder: label, oninput: changed(v => take(v.toLowerCase()))});

export const check = (label, props) => h('label.check', h('input', {type: 'checkbox', ...props}), label);

// scrolling is a box that may be wider than the page, and that the arrow keys move.
export const scrolling = (label, ...children) => h('div.scroll', {tabindex: 0, role: 'group', 'aria-label': label}, children);

const collator = new Intl.Collator('en', {numeric: true});
const rowsAPage = 50;

// table makes a function from rows to a table that sorts and turns pages.
// A column is [title, field or row → value, row → cell, class]; the last two may be left out.
export function table(label, key, columns, none) {
  let by = null, down = false, page = 0;
  const valueOf = ([, value], row) => typeof value === 'string' ? row[value] : value?.(row);
  const compare = (a, b) => typeof a === 'number' ? a - b : collator.compare(a ?? '', b ?? '');
  const act = change => () => {
    change();
    redraw();
  };
  const head = column => h('th', {scope: 'col', class: column[3], 'aria-sort': by === column && (down ? 'descending' : 'ascending')},
    !column[1] ? h('span.unseen', column[0]) : button(column[0], act(() => {
      [down, by, page] = [by === column ? !down : /number/.test(column[3]), column, 0];
    })));
  return rows => {
    if (!rows.length) return empty(none ?? 'None.');
    if (by) rows = rows.toSorted((a, b) => (down ? -1 : 1) * compare(valueOf(by, a), valueOf(by, b)));
    const last = Math.ceil(rows.length / rowsAPage) - 1, first = rowsAPage * (page = Math.min(page, last));
    const shown = rows.slice(first, first + rowsAPage);
    return [
      scrolling(label, h('table', h('thead', h('tr', columns.map(head))), h('tbody', shown.map(row => h('tr', {key: key(row)},
        columns.map(column => h('td', {class: column[3]}, column[2] ? column[2](row) : valueOf(column, row)))))))),
      last > 0 && h('footer', h('span', `${count(first + 1)}–${count(first + shown.length)} of ${count(rows.length)}`), h('div.actions',
        button('Previous', act(() => page = Math.max(page - 1, 0)), {'aria-disabled': String(page === 0)}),
        button('Next', act(() => page++), {'aria-disabled': String(page === last)}))),
    ];
  };
}

// number is a numeric column. A minor one is left out where the screen is narrow.
export const number = (title, name, format = count, minor) => [title, name, row => format(row[name]), `number${minor ? ' minor' : ''}`];

export const named = (list, text = '') =>
  list.filter(one => one.name.toLowerCase().includes(text)).sort((a, b) => collator.compare(a.name, b.name));
