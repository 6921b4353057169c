// The transforms and predicates in a connector's form. Each has an alias in a list, and its settings below that alias.
import {settingFields} from './connector-field.js';
import {confirmAction} from './dialog.js';
import {h} from './dom.js';
import {button, card, empty} from './parts.js';

/** @import {Draft, Plugin, Setting} from './connector-draft.js' */
/** @typedef {'transforms' | 'predicates'} List */

/** @type {List[]} */
const lists = ['transforms', 'predicates'];
const predicateTypes = ['HasHeaderKey', 'RecordIsTombstone', 'TopicNameMatches'];

/**
 * An alias may have dots, so the longest one that fits is meant.
 * @type {(draft: Draft, list: List, name: string) => string | undefined}
 */
const aliasOf = (draft, list, name) => draft.list(list).filter(alias => name.startsWith(`${list}.${alias}.`)).sort().at(-1);

/** @type {(draft: Draft, name: string) => boolean} */
export const isOfTransforms = (draft, name) => lists.some(list => name === list || aliasOf(draft, list, name));

/** @type {(draft: Draft, list: List) => void} */
function add(draft, list) {
  const aliases = draft.list(list);
  let n = 1;
  while (aliases.includes(`${list[0]}${n}`)) n++;
  draft.set(list, [...aliases, `${list[0]}${n}`].join(','));
}

/** @type {(draft: Draft, list: List, alias: string) => void} */
function remove(draft, list, alias) {
  for (const name of draft.values.keys()) {
    if (aliasOf(draft, list, name) === alias) draft.set(name, '');
  }
  draft.set(list, draft.list(list).filter(other => other !== alias).join(','));
}

/**
 * The settings of an alias, with choices for those that name a type or a predicate.
 * @type {(draft: Draft, plugins: Plugin[], list: List, alias: string) => Setting[]}
 */
function settingsOf(draft, plugins, list, alias) {
  const predicates = draft.list('predicates'), transforms = plugins.filter(p => p.type === 'transformation');
  return draft.settings.filter(s => aliasOf(draft, list, s.name) === alias).flatMap(setting => {
    const own = setting.name.slice(`${list}.${alias}.`.length), value = draft.get(setting.name);
    if (own === 'type' && list === 'predicates') return {...setting, choices: predicateTypes};
    if (own === 'type') {
      return {...setting, choices: transforms.map(t => t.class), documentation: transforms.find(t => t.class === value)?.documentation};
    }
    if (/^(predicate|negate)$/.test(own) && !predicates.length && !value) return [];
    return own === 'predicate' ? {...setting, choices: predicates} : setting;
  });
}

/** @type {(draft: Draft, plugins: Plugin[], list: List) => unknown[]} */
const listView = (draft, plugins, list) => draft.list(list).map((alias, i, all) => {
  const moveUp = () => i > 0 && draft.set(list, all.toSpliced(i - 1, 2, alias, all[i - 1]).join(','));
  const askToRemove = () => confirmAction(`Remove ${alias}`, 'Its settings are removed from the form.', () => remove(draft, list, alias));
  return h('div.transform', {key: `${list} ${alias}`},
    h('div.actions', h('h3', list === 'transforms' ? `${i + 1}. Transform ${alias}` : `Predicate ${alias}`),
      list === 'transforms' && all.length > 1 && button(`Move ${alias} up`, moveUp, {'class': 'small', 'aria-disabled': String(i === 0)}),
      button(`Remove ${alias}`, askToRemove, {class: 'small danger'})),
    settingFields(draft, settingsOf(draft, plugins, list, alias)));
});

/** @type {(draft: Draft, plugins: Plugin[]) => unknown} */
export function transformsCard(draft, plugins) {
  const items = lists.flatMap(list => listView(draft, plugins, list));
  return card('Transforms',
    h('div.actions', button('Add a transform', () => add(draft, 'transforms')), button('Add a predicate', () => add(draft, 'predicates'))),
    settingFields(draft, draft.settings.filter(s => lists.some(list => list === s.name) && draft.errorsOf(s.name).length > 0)),
    items.length ? items : empty('Transforms mask, drop, cast or route records, in their order.'));
}
