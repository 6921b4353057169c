// The words of both dialects, for highlighting, completion and quoting.
import {SQLDialect} from './lib/codemirror.js';
import {quoted} from './sql-api.js';

/** @param {string} text */
const words = text => text.trim().split(/\s+/);

export const keywords = words(`
  advance all and any array as asc beginning between by cascade case cast changes connector connectors create cross current day days delete
  desc describe distinct drop else emit end escape except exists explain extended fetch filter final first following for from full function
  functions grace group having hopping hour hours if ilike in inner insert intersect interval into is join key last lateral left like limit
  materialized milliseconds minute minutes natural not nulls of offset on or order outer over partition pause period preceding primary print
  properties queries range recursive replace resume retention right row rows second seconds select session set show sink size source stream
  streams system_time table tables terminate then topic topics tumbling unbounded union unset using values view views watermark when where
  window with within`);

export const types = words('bigint boolean bytes date decimal double int integer json map numeric struct text time timestamp varchar');

export const pseudocolumns = words('rowtime rowpartition rowoffset rowkey windowstart windowend');

const special = new Set([...keywords, ...words('true false null user default check column to only both some current_date current_user')]);

/**
 * Writes a name as a statement needs it.
 * @param {string} name
 */
export const identifier = name => /^[a-z_]\w*$/i.test(name) && !special.has(name.toLowerCase()) ? name : quoted(name);

export const {language} = SQLDialect.define({
  keywords: keywords.join(' '), types: types.join(' '), builtin: pseudocolumns.join(' '), identifierQuotes: '"`',
  doubleDollarQuotedStrings: true,
});
