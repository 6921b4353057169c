// Sorts a connector's settings into the cards of its form.
import {ApiError} from './api.js';
import {settingField, settingFields} from './connector-field.js';
import {isOfTransforms, transformsCard} from './connector-transforms.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {many} from './format.js';
import {button, card, field, input} from './parts.js';

/** @import {Draft, Plugin, Setting} from './connector-draft.js' */

const leadingSettings = 6; // plugins describe their main settings first

// Leaving it out is not the same as its default, "all".
const tolerance = {
  name: 'errors.tolerance', default_value: null,
  documentation: 'all: every bad record is a dead letter; none: it fails the task; not set: like all, but row changes are never skipped',
};

/** @param {Setting} setting */
const isCredential = ({name, type}) => (type === 'PASSWORD' && !name.startsWith('tls.')) || /(^|\.)user(name)?$/.test(name);

/** @type {(draft: Draft, setting: Setting) => string} */
function sectionOf(draft, {name, group}) {
  if (name === 'name' || name === 'connector.class' || isOfTransforms(draft, name)) return 'elsewhere';
  if (/^(topics|topics\.regex|tasks\.max)$/.test(name)) return 'general';
  if (name.startsWith('errors.')) return 'errors';
  return /^(key|value)\.converter/.exec(name)?.[1] ?? (group === 'Connector' ? 'plugin' : 'other');
}

/**
 * Fields that are rarely needed. They open if one has an error, or a stored value.
 * @type {(draft: Draft, title: string, settings: Setting[]) => unknown}
 */
const folded = (draft, title, settings) => settings.length > 0 && h('details.more', {
  open: settings.some(s => draft.stored.has(s.name)),
  draw: (/** @type {HTMLDetailsElement} */ element) => element.open ||= settings.some(s => draft.errorsOf(s.name).length > 0),
}, h('summary', title, h('span.faint', ` · ${many(settings.length, 'setting')}`)), settingFields(draft, settings));

/**
 * @param {Draft} draft
 * @param {Setting[]} families settings whose name ends with a part that the user chooses
 */
const addSetting = (draft, families) => ask({
  title: 'Add a setting', action: 'Add', run: values => draft.set(values.setting.trim(), values.value),
  body: [
    field('Setting', input('setting', {required: true})), field('Value', input('value', {required: true})),
    families.map(s => h('p.faint', h('code', s.name), ` ${s.documentation}`)),
  ],
});

/**
 * Reads settings, or Kafka Connect's request with name and config. Numbers stay as they are written.
 * @param {string} text
 * @returns {[string, string][]}
 */
function parseSettings(text) {
  try {
    const given = JSON.parse(text.replace(/"(?:[^"\\]|\\.)*"|(-?\d[\d.e+-]*|true|false)/gi, (all, bare) => bare ? `"${bare}"` : all));
    const settings = typeof given.config === 'object' ? {name: given.name, ...given.config} : given;
    const entries = Object.entries(settings).filter(([, value]) => value != null);
    if (text.trim().startsWith('{') && entries.every(([, value]) => typeof value === 'string')) return entries;
  } catch { /* the browser's message would quote the text, which may have a secret */ }
  throw new ApiError(400, {message: 'This is not a JSON object of settings.', hint: 'Write it like {"topics": "a,b", "tasks.max": 2}.'});
}

/** @param {Draft} draft */
const editAsJSON = draft => ask({
  title: 'Edit as JSON', action: 'Apply to the form', wide: true, run: values => draft.replace(parseSettings(values.settings)),
  body: field('Settings', h('textarea', {name: 'settings', rows: 16, spellcheck: 'false'}, JSON.stringify(draft.config, null, 2))),
});

/**
 * @param {Draft} draft
 * @param {Plugin[]} plugins with converters and transforms
 * @param {Setting[]} described all that the plugin describes
 */
export function sectionsView(draft, plugins, described) {
  const groups = Object.groupBy(draft.settings, setting => sectionOf(draft, setting));
  const {general = [], plugin = [], key = [], value = [], errors = [], other = []} = groups;
  const main = plugin.filter((s, i) => i < leadingSettings || s.required || isCredential(s) || !described.some(d => d.name === s.name));
  const choices = plugins.filter(p => p.type === 'converter').map(p => p.class);
  const about = plugins.find(p => p.class === draft.plugin)?.documentation;
  const nameSetting = {name: 'name', required: true, documentation: 'the name of the connector'};
  return [
    card('Connector', button('Edit as JSON', () => editAsJSON(draft)),
      h('div.setting-grid', settingField(draft, nameSetting, {required: true, readonly: !draft.isNew}),
        general.map(s => settingField(draft, s)))),
    card(draft.plugin, h('span.faint', about), settingFields(draft, main),
      folded(draft, 'More settings', plugin.filter(s => !main.includes(s)))),
    h('div.columns',
      card('Converters', null, settingFields(draft, [...key.slice(0, 1), ...value.slice(0, 1)].map(s => ({...s, choices}))),
        folded(draft, 'Converter settings', [...key.slice(1), ...value.slice(1)])),
      card('Error handling', null, settingFields(draft, errors.map(s => s.name === tolerance.name ? {...s, ...tolerance} : s)))),
    transformsCard(draft, plugins),
    card('Topic creation and other settings', button('Add a setting', () => addSetting(draft, described.filter(s => s.name.endsWith('*')))),
      settingFields(draft, other)),
  ];
}
