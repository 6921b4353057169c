// The components that pages share.
import {ApiError, path} from './api.js';
import {h, redraw} from './dom.js';
import {count, many} from './format.js';

/** @import {Watched} from './api.js' */
/** @import {Child, Description, Props} from './dom.js' */

/**
 * A title; the field or function that gives the value to sort by; what the cell shows, if not that value; and its classes.
 * @template [R=any]
 * @typedef {[string, string | ((row: R) => any) | null, (((row: R) => Child) | null)?, string?]} Column
 */

/** @type {Record<string, string>} */
const sections = {topic: 'topics', group: 'groups', app: 'apps', connector: 'connectors', mirror: 'mirrors'};

/** @type {(kind: string, name: string | number, ...more: (string | number)[]) => string} */
export const address = (kind, name, ...more) => `#/${sections[kind] ?? kind}${[name, ...more].map(part => path`/${part}`).join('')}`;

/** @type {(kind: string, name: string) => Description} */
export const link = (kind, name) => h('a.name', {href: address(kind, name)}, name);

/** @type {(kind: string, names?: string[] | null) => Child} */
export const links = (kind, names) => names?.length ? names.map((name, i) => [i > 0 && ', ', link(kind, name)]) : '–';

/**
 * dotted lets a line break after the dots of a setting's name.
 * @param {string} name
 */
export const dotted = name => name.split(/(?<=\.)/).map(word => [word, h('wbr')]);

/** @type {(label: Child, onclick: (event: MouseEvent & {target: HTMLButtonElement}) => unknown, props?: Props) => Description} */
export const button = (label, onclick, props) => h('button', {type: 'button', onclick, ...props}, label);

/** @type {(label: Child, props?: Props) => Description} */
export const submit = (label, props) => h('button.primary', {type: 'submit', ...props}, label);

/** @type {(title: Child, more?: {within?: string[], beside?: Child, actions?: Child}) => Description} */
export const heading = (title, {within, beside, actions} = {}) => h('div.heading',
  h('div', within && h('a.within', {href: within[1]}, within[0]), h('div.title', h('h1', title), beside)),
  actions && h('div.actions', actions));

/** @type {(title: Child, aside: Child, ...body: Child[]) => Description} */
export const card = (title, aside, ...body) => h('section.card', h('header', h('h2', title), aside), body);

/** @param {...(Child[] | false | null | undefined)} list pairs of label and value */
export const metrics = (...list) => h('dl.metrics', list.map(one => one && h('div', h('dt', one[0]), h('dd', one[1]))));

/** @param {...Child} text */
export const empty = (...text) => h('p.empty', text);

const tones = {
  good: /^(running|stable|up|ok|healthy|written|stored|passed|done|leader)$/i,
  bad: /^(failed|dead|down|error|dead letter|offline|unhealthy)$/i,
  warn: /^(paused|warn|late|.*rebalance|(assign|reconcil|restor|mov|(re)?start|pend|wait)ing|unassigned|retried|skipped|degraded)$/i,
};

/**
 * @param {string | number} word
 * @param {string} [tone] good, warn, bad or info
 */
export function badge(word, tone = Object.entries(tones).find(([, words]) => words.test(String(word)))?.[0]) {
  return h('span.badge', {class: tone}, String(word).replace(/([a-z])([A-Z])/g, '$1 $2').toLowerCase());
}

/**
 * Says what an application or a connector of the live state has lately dropped.
 * @param {{degraded?: number, degraded_reason?: string}} [one]
 * @returns {string | false}
 */
export const dropped = one => !!one?.degraded && `${many(one.degraded, 'record')} dropped lately, last: ${one.degraded_reason}`;

/** @param {unknown} error */
const messageOf = error => error instanceof Error ? error.message : String(error);

/** @param {unknown} error */
export function problem(error) {
  if (!error) return null;
  if (!(error instanceof ApiError)) return h('p.problem', {role: 'alert'}, `The node did not respond: ${messageOf(error)}`);
  const hint = error.hint && !error.message.includes(error.hint) && h('span.hint', error.hint);
  return h('p.problem', {role: 'alert'}, error.message, hint);
}

/**
 * A browser does not request a module again after a failure, so only a reload helps.
 * @type {(what: string, error: unknown) => Description}
 */
export const notLoaded = (what, error) => h('p.problem', {role: 'alert'}, `${what} could not be loaded. `,
  button('Reload', () => location.reload(), {class: 'small'}), h('span.hint', messageOf(error)));

export const loading = () => empty('Loading …');

/**
 * loaded shows what a watch has, and never shows "loading" as "empty".
 * @type {<T>(known: Pick<Watched<T>, 'data'> & {error: unknown}, view: (data: T) => Child) => Child}
 */
export const loaded = (known, view) => [problem(known.error), known.data ? view(known.data) : !known.error && loading()];

/** @type {(kind: string, name: string, current: string, names: string[]) => Description} */
export const tabs = (kind, name, current, names) => h('nav.tabs', {'aria-label': 'Views'}, names.map(tab =>
  h('a', {href: address(kind, name, tab.toLowerCase()), 'aria-current': tab.toLowerCase() === current && 'page'}, tab)));

/** @type {(label: Child, control: Child, props?: Props) => Description} */
export const field = (label, control, props) => h('label.field', {...props}, h('span', label), control);

/** @type {(name: string, props?: Props) => Description} */
export const input = (name, props) => h('input', {name, autocomplete: 'off', spellcheck: 'false', ...props});

/**
 * A choice is a text, or [value, text]. The one with props.value is selected at first.
 * @type {(name: string, choices: (string | number | (string | number)[])[], props?: Props) => Description}
 */
export const select = (name, choices, props) => h('select', {name, ...props}, choices.map(choice => {
  const [value, text] = Array.isArray(choice) ? choice : [choice, choice];
  return h('option', {key: value, value, selected: value === props?.value}, text);
}));

/** @type {(name: string, run: (values: Record<string, string>, form: HTMLFormElement) => unknown, ...children: Child[]) => Description} */
export const form = (name, run, ...children) => h(`form.${name}`, {
  /** @param {SubmitEvent & {target: HTMLFormElement}} event */
  onsubmit(event) {
    event.preventDefault();
    run(/** @type {Record<string, string>} */ (Object.fromEntries(new FormData(event.target))), event.target);
  },
}, children);

/**
 * changed is a handler that is given the value of its control, after which the page is drawn again.
 * @type {(take: (value: any) => unknown) => (event: {target: HTMLInputElement}) => void}
 */
export const changed = take => event => {
  take(event.target.type === 'checkbox' ? event.target.checked : event.target.value);
  redraw();
};

/** @type {(label: string, take: (text: string) => unknown) => Description} */
export const search = (label, take) =>
  h('input.search', {type: 'search', 'aria-label': label, placeholder: label, oninput: changed(v => take(v.toLowerCase()))});

/** @type {(label: Child, props?: Props) => Description} */
export const check = (label, props) => h('label.check', h('input', {type: 'checkbox', ...props}), label);

/**
 * scrolling is a box that may be wider than the page, and that the arrow keys move.
 * @type {(label: string, ...children: Child[]) => Description}
 */
export const scrolling = (label, ...children) => h('div.scroll', {tabindex: 0, role: 'group', 'aria-label': label}, children);

const collator = new Intl.Collator('en', {numeric: true});
const rowsAPage = 50;

/**
 * table makes a function from rows to a table that sorts and turns pages.
 * @template [R=any]
 * @param {string} label
 * @param {(row: R) => unknown} key
 * @param {Column<NoInfer<R>>[]} columns
 * @param {Child} [none] shown without rows
 * @returns {(rows: R[]) => Child}
 */
export function table(label, key, columns, none) {
  /** @type {Column<R> | null} */
  let by = null;
  let down = false, page = 0;
  /** @type {(column: Column<R>, row: any) => any} */
  const valueOf = ([, value], row) => typeof value === 'string' ? row[value] : value?.(row);
  /** @type {(a: any, b: any) => number} */
  const compare = (a, b) => typeof a === 'number' ? a - b : collator.compare(a ?? '', b ?? '');
  /** @param {() => unknown} change */
  const act = change => () => {
    change();
    redraw();
  };
  /** @param {Column<R>} column */
  const head = column => h('th', {scope: 'col', class: column[3], 'aria-sort': by === column && (down ? 'descending' : 'ascending')},
    !column[1] ? h('span.unseen', column[0]) : button(column[0], act(() => {
      [down, by, page] = [by === column ? !down : /number/.test(column[3] ?? ''), column, 0];
    })));
  return rows => {
    if (!rows.length) return empty(none ?? 'None.');
    const order = by;
    if (order) rows = rows.toSorted((a, b) => (down ? -1 : 1) * compare(valueOf(order, a), valueOf(order, b)));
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

/**
 * number is a numeric column. A minor one is left out where the screen is narrow.
 * @type {(title: string, name: string, format?: (n: number) => Child, minor?: boolean) => Column}
 */
export const number = (title, name, format = count, minor) => [title, name, row => format(row[name]), `number${minor ? ' minor' : ''}`];

/** @type {<T extends {name: string}>(list: T[], text?: string) => T[]} */
export const named = (list, text = '') =>
  list.filter(one => one.name.toLowerCase().includes(text)).sort((a, b) => collator.compare(a.name, b.name));
