// The links to the sections: a sidebar, or in a narrow window a menu.
import {h, redraw} from './dom.js';
import {sections} from './pages.js';
import {button} from './parts.js';

/** @import {Section} from './pages.js' */

const groups = [...new Set(sections.map(s => s.group))];

let expanded = false;

/** @param {boolean} value */
function expand(value) {
  expanded = value;
  redraw();
}

/** @param {KeyboardEvent} event */
function onkeydown(event) {
  if (event.key !== 'Escape' || !expanded) return;
  expand(false);
  document.getElementById('menu')?.focus();
}

/** @param {Section} [current] */
export function navigation(current) {
  /** @param {Section} s */
  const entry = s => h('a', {href: `#/${s.path}`, 'aria-current': s === current && 'page', onclick: () => expand(false)}, s.title);
  return [
    button('Jump to the content', () => document.querySelector('main')?.focus(), {class: 'jump'}),
    button('Menu', () => expand(!expanded), {id: 'menu', 'aria-expanded': String(expanded), 'aria-controls': 'pages', onkeydown}),
    h('nav', {id: 'pages', 'aria-label': 'Pages', onkeydown}, groups.map(group => h('div', {role: group && 'group', 'aria-label': group},
      group && h('span', {'aria-hidden': 'true'}, group), sections.filter(s => s.group === group).map(entry)))),
  ];
}
