// The editable settings of a topic or a group.
import {send} from './api.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {badge, button, dotted, field, input, table} from './parts.js';

/** @typedef {{name: string, value: string, default: boolean, doc?: string}} Setting */

/**
 * Makes a table of settings, each with a button that edits it.
 * @param {string} route takes a PATCH with configs
 * @param {() => unknown} refresh runs after a change
 * @returns {(settings: Setting[]) => unknown}
 */
export function settingsTable(route, refresh) {
  const edit = (/** @type {Setting} */ setting) => ask({
    title: setting.name, action: 'Save',
    body: [setting.doc && h('p', setting.doc), field('Value; empty for the default', input('value', {value: setting.value}))],
    run: ({value}) => send('PATCH', route, {configs: {[setting.name]: value.trim() || null}}).then(refresh),
  });
  return table('Settings', s => s.name, [
    ['Setting', 'name', s => dotted(s.name), 'wrap'],
    ['Value', 'value', s => [h('code', s.value), !s.default && badge('set', 'info')], 'wrap'],
    ['Change', null, s => button('Edit', () => edit(s), {class: 'small', 'aria-label': `Edit ${s.name}`}), 'number'],
  ]);
}
