// One setting of a connector as a field, with its description and errors.
import {hidden} from './connector-draft.js';
import {h} from './dom.js';
import {changed, check, dotted, field, input, select} from './parts.js';

/** @import {Draft, Setting} from './connector-draft.js' */
/** @import {Props} from './dom.js' */

/**
 * An input would drop the line breaks of a certificate or a query.
 * @type {(draft: Draft, setting: Setting) => boolean}
 */
const isMultiline = (draft, {name, documentation = ''}) =>
  /\bPEM\b/.test(documentation) || /(^|\.)(query|pipeline)$/.test(name) || `${draft.get(name)}${draft.stored.get(name)}`.includes('\n');

/**
 * @param {Draft} draft
 * @param {Setting} setting
 * @param {Props} props
 */
function control(draft, setting, props) {
  const {name, type, default_value: usual} = setting, value = draft.get(name), shown = value === hidden ? '' : value;
  const choices = setting.choices ?? (type === 'BOOLEAN' ? ['true', 'false'] : null);
  props = {
    ...props,
    oninput: changed(text => draft.set(name, text || (draft.stored.get(name) === hidden ? hidden : ''))),
    // As a property, so that a typed secret is in no attribute.
    draw: (/** @type {HTMLInputElement} */ element) => element.value !== shown && (element.value = shown),
  };
  const unset = ['', usual ? `Default (${usual})` : 'Not set'];
  if (choices) return select(name, [unset, ...new Set([...choices, shown].filter(Boolean))], props);
  props.placeholder = value === hidden ? 'Stored, and unchanged' : usual;
  if (isMultiline(draft, setting)) return h('textarea', {name, rows: 2, spellcheck: 'false', autocomplete: 'off', ...props});
  const masked = type === 'PASSWORD' && !/^\$\{(env|file):/.test(value);
  return input(name, {...props, ...masked && {type: 'password', autocomplete: 'new-password'}});
}

/**
 * @param {Draft} draft
 * @param {Setting} setting
 * @param {Props} [props] of its control
 */
export function settingField(draft, setting, props) {
  const {name, required} = setting, errors = draft.errorsOf(name), id = `about-${encodeURIComponent(name)}`;
  const states = {'aria-describedby': id, 'aria-invalid': errors.length > 0 && 'true', 'aria-required': required && 'true'};
  return h('div.setting', {key: name},
    field([dotted(name), required && h('span.faint', ' (required)')], control(draft, setting, {...states, ...props})),
    h('div', {id}, errors.map(error => h('p.error', error)),
      h('p.hint', setting.documentation, setting.type === 'LIST' && ' (separated by commas)')),
    draft.stored.get(name) === hidden && check('Remove the stored secret', {
      onchange: changed(remove => draft.set(name, remove ? '' : hidden)),
      draw: (/** @type {HTMLInputElement} */ box) => box.checked = !draft.values.has(name),
    }));
}

/** @type {(draft: Draft, settings: Setting[]) => unknown} */
export const settingFields = (draft, settings) => settings.length > 0 && h('div.setting-grid', settings.map(s => settingField(draft, s)));
