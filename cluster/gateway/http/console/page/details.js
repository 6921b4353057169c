// Parts of the pages that describe one thing.
import {h} from './dom.js';
import {moment, span} from './format.js';
import {live} from './live.js';

/** @import {Child} from './dom.js' */

/** @param {...(Child[] | false | '' | undefined)} list pairs of label and value */
export const properties = (...list) => h('dl.properties', list.map(one => one ? h('div', h('dt', one[0]), h('dd', one[1])) : null));

/** @param {...Child} text */
export const caution = (...text) => h('p.caution', text);

/** @param {string} [text] */
export const errorLine = text => text ? h('div.error', text) : null;

/** @param {number} ms a time, which is shown to the second */
export const timeOf = ms => moment(ms).replace(/\.\d+$/, '');

/** @param {number} ms a time by the node's clock */
export const msSince = ms => (live.state?.at_ms ?? Date.now()) - ms;

/** @param {number} ms */
export const ago = ms => ms < 0 ? '–' : `${span(msSince(ms))} ago`;
