// The statement of a persistent query, on its own page and on that of its application.
import {h} from './dom.js';
import {card, link} from './parts.js';
import {watchStatement} from './sql-api.js';

/** @import {Entity} from './sql-api.js' */

/**
 * Numbers the lines, to which operators refer.
 * @param {Entity} query
 */
export function statementView(query) {
  const lines = String(query.queryString).split(/\r\n?|\n/);
  return h('div.sql-text', h('pre.numbered', {tabindex: 0}, lines.map(line => h('span', `${line}\n`))));
}

/**
 * Shows nothing unless the application runs a query that the user may see.
 * @param {AbortSignal} signal
 * @param {string} app
 * @returns {import('./dom.js').View}
 */
export function statementCard(signal, app) {
  const all = app.startsWith('sql-') ? watchStatement('SHOW QUERIES', signal, 10000) : null;
  return () => {
    const query = all?.data?.queries.find((/** @type {Entity} */ q) => q.application === app);
    return query && card('Statement', link('queries', query.id), statementView(query));
  };
}
