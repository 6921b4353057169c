// The statement of a persistent query, on its own page and on that of its application.
import {h} from './dom.js';
import {card, link} from './parts.js';
import {watchStatement} from './sql-api.js';

/** @import {Entity} from './sql-api.js' */

/** @param {Entity} query */
export const statementView = query => h('div.sql-text', h('pre', {tabindex: 0}, query.queryString));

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
