// Creates and edits a connector: the choice of a plugin, and its form with validation and preview.
import {path, query, send, watch} from './api.js';
import {Draft} from './connector-draft.js';
import {previewCard, requestPreview} from './connector-preview.js';
import {sectionsView} from './connector-sections.js';
import {confirmAction} from './dialog.js';
import {h, redraw} from './dom.js';
import {many} from './format.js';
import {address, button, card, check, empty, form, heading, loaded, problem, search, submit} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Plugin} from './connector-draft.js' */
/** @import {Previewed} from './connector-preview.js' */
/** @import {View} from './dom.js' */
/** @import {Page} from './pages.js' */

const rarelyMs = 600000;

/** @type {(signal: AbortSignal) => Watched<Plugin[]>} */
const watchPlugins = signal => watch('/connector-plugins?connectorsOnly=false', signal, rarelyMs);

/** @param {string} selector of an element that the next redraw shows */
function focusSoon(selector) {
  redraw();
  requestAnimationFrame(() => /** @type {HTMLElement | null} */ (document.querySelector(selector))?.focus());
}

/** @param {Draft} draft */
function findingsView(draft) {
  const {warnings = [], notes = []} = draft.validation.data ?? {}, all = [...warnings, ...notes];
  return [
    draft.errorsOf('connector.class').map(error => h('p.problem.invalid', {tabindex: -1}, error)),
    all.length > 0 && card('Warnings and notes', null, h('ul.findings', all.map(text => h('li', text)))),
  ];
}

/** @param {Draft} draft */
function store(draft) {
  if (draft.isNew) return send('POST', '/connectors', {name: draft.get('name'), config: draft.config});
  return send('PATCH', path`/connectors/${draft.get('name')}/config`, draft.patch);
}

/** @param {Draft} draft */
function cancel(draft) {
  const leave = () => location.hash = draft.isNew ? '#/connectors' : address('connector', draft.get('name'));
  if (Object.keys(draft.patch).length) confirmAction('Discard changes', 'The settings that you have entered are not saved.', leave);
  else leave();
}

/**
 * @param {AbortSignal} signal
 * @param {Draft} draft
 * @returns {View}
 */
function formView(signal, draft) {
  const plugins = watchPlugins(signal), described = watch(path`/connector-plugins/${draft.plugin}/config`, signal, rarelyMs);
  /** @type {{busy?: string, error?: unknown, validated?: number, previewed?: number, preview?: Previewed[]}} */
  const state = {};
  /** @type {(busy: string, offline: boolean, next: (revision: number) => unknown) => Promise<void>} */
  async function ifValid(busy, offline, next) {
    if (state.busy) return;
    const {revision} = draft;
    Object.assign(state, {busy, error: null, validated: undefined});
    redraw();
    try {
      if (!await draft.validate(offline)) focusSoon('[aria-invalid], .invalid');
      else if (!signal.aborted) await next(revision);
    } catch (error) {
      state.error = error;
    }
    state.busy = '';
    redraw();
  }
  const validate = () => ifValid('Testing the connection …', false, revision => state.validated = revision);
  const preview = () => ifValid('Waiting for records …', true, async revision => {
    Object.assign(state, {preview: await requestPreview(draft, signal), previewed: revision});
    focusSoon('.preview');
  });
  /** @param {Record<string, string>} values */
  const save = values => ifValid('Saving …', Boolean(values['skip test']), async () => {
    const {name} = await store(draft);
    if (!signal.aborted) location.hash = address('connector', name);
  });
  const verdict = () => {
    const errors = draft.submitted && draft.validation.data?.error_count;
    if (errors) return h('span.error', `The settings have ${many(errors, 'problem')}.`);
    return state.validated === draft.revision && 'The settings are valid.';
  };
  const body = () => form('page.connector-form', save,
    sectionsView(draft, plugins.data ?? [], described.data), findingsView(draft),
    state.preview && previewCard(state.preview, state.previewed !== draft.revision),
    h('div.card.form-bar', problem(state.error ?? draft.validation.error),
      h('div.actions', button('Validate', validate), button('Preview', preview), h('span', {role: 'status'}, state.busy || verdict())),
      h('div.actions', check('Skip the connection test', {name: 'skip test'}), button('Cancel', () => cancel(draft)),
        submit(draft.isNew ? 'Create' : 'Save', {'aria-busy': String(Boolean(state.busy))}))));
  return () => loaded([draft.validation, plugins, described].find(known => !known.data) ?? described, body);
}

/** @type {Page} */
export function pluginsPage(signal) {
  const plugins = watchPlugins(signal);
  let wanted = '';
  /** @type {(title: string, all: Plugin[]) => unknown} */
  const choices = (title, all) => card(title, null, !all.length ? empty('No plugin to show.') : h('ul.plugins', all.map(p => h('li',
    h('a', {href: `#/connectors${query({new: p.class})}`}, h('strong', p.class), h('span.hint', p.documentation))))));
  return () => [
    heading('New connector', {within: ['Connectors', '#/connectors'], actions: search('Find a plugin', text => wanted = text)}),
    loaded(plugins, all => {
      const found = all.filter(p => `${p.class} ${p.documentation}`.toLowerCase().includes(wanted));
      return [choices('Sources', found.filter(p => p.type === 'source')), choices('Sinks', found.filter(p => p.type === 'sink'))];
    }),
  ];
}

/** @type {Page} */
export function createPage(signal, plugin) {
  const view = formView(signal, new Draft(plugin));
  return () => [heading(`New ${plugin} connector`, {within: ['Plugins', '#/connectors?new']}), view()];
}

/** @type {Page} */
export function editPage(signal, name) {
  const info = watch(path`/connectors/${name}`, signal, rarelyMs);
  /** @type {View | undefined} */
  let view;
  return () => [
    heading(`Edit ${name}`, {within: [name, address('connector', name)]}),
    loaded(info, ({config, owner}) => [
      h('p.faint', 'Saving restarts the tasks from their committed offsets. ',
        owner && `The connector runs as ${owner}. Any other user who saves it becomes its owner, and must enter its secrets again.`),
      (view ??= formView(signal, new Draft(config['connector.class'], config)))(),
    ]),
  ];
}
