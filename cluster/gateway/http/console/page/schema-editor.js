// Edits a schema, checks its compatibility and registers it.
import {ApiError, path, query, send} from './api.js';
import {codeEditor} from './code.js';
import {h, redraw} from './dom.js';
import {address, button, card, field, form, input, loaded, problem, select, submit} from './parts.js';
import {languages, referenceLine, textOf, verdict, watchSchema} from './registry.js';

/** @import {Child, View} from './dom.js' */
/** @import {Reference, Schema, Subject} from './registry.js' */

/** @type {Map<string, string>} the edited texts by subject and version, so that a look at another page loses nothing */
const drafts = new Map();

/** @type {(text: string) => Reference[]} */
const parseReferences = text => text.split('\n').filter(line => line.trim()).map(line => {
  const match = /^([^=]+)=(.+):(\d+)$/.exec(line.trim());
  if (!match) throw new ApiError(400, {message: `"${line}" is not a reference`, hint: 'write NAME=SUBJECT:VERSION'});
  return {name: match[1].trim(), subject: match[2].trim(), version: Number(match[3])};
});

/** @type {(name: string, schema: Schema) => Promise<Child>} */
async function checkSchema(name, schema) {
  const [{messages}, {compatibilityLevel: level}] = await Promise.all([
    send('POST', path`/compatibility/subjects/${name}/versions?verbose=true`, schema),
    send('GET', path`/config/${name}?defaultToGlobal=true`),
  ]);
  return verdict(messages, `The level ${level} accepts this schema. It is not registered yet.`, `The level ${level} rejects this schema.`);
}

/** @type {(signal: AbortSignal, start: Schema, subject?: Subject) => View} */
function schemaForm(signal, start, subject) {
  const draft = subject ? `${subject.name}:${subject.id}` : '';
  /** @type {Child} */
  let result = null;
  let turn = 0;
  const forgetResult = () => {
    [result, turn] = [null, turn + 1];
    redraw();
  };
  const editor = codeEditor(signal, {
    label: 'Schema text', value: drafts.get(draft) ?? textOf(start), language: start.schemaType === 'PROTOBUF' ? undefined : 'json',
    placeholder: '{"type": "record", "name": "Order", "fields": [{"name": "cents", "type": "long"}]}',
    onchange(text) {
      drafts.set(draft, text);
      forgetResult();
    },
  });
  /** @type {typeof checkSchema} */
  async function register(name, schema) {
    const {version} = await send('POST', path`/subjects/${name}/versions`, schema);
    if (subject?.versions.some(v => v.version === version)) return h('p', `Nothing has changed: this is already version ${version}.`);
    drafts.delete(draft);
    if (!signal.aborted) location.hash = address('schemas', name, 'versions') + query({version});
  }
  /** @type {(action: typeof checkSchema, inputs: HTMLFormElement | null) => Promise<void>} */
  async function run(action, inputs) {
    if (!inputs?.reportValidity()) return;
    forgetResult();
    const began = turn, value = (/** @type {string} */ key) => String(new FormData(inputs).get(key)).trim();
    try {
      const schema = {schema: editor.text(), schemaType: value('type'), references: parseReferences(value('references'))};
      const outcome = await action(subject?.name ?? value('subject'), schema);
      if (turn === began) result = outcome; // otherwise it is about an earlier text
    } catch (error) {
      result = problem(error);
    }
    redraw();
  }
  const references = (start.references ?? []).map(referenceLine).join('\n');
  return () => card(subject ? 'New version' : 'Subject and schema', null, form('padded.fields', (_, inputs) => run(checkSchema, inputs),
    h('div.row', {oninput: forgetResult},
      !subject && field('Subject', input('subject', {required: true, placeholder: 'TOPIC-value'})),
      field('Format', select('type', Object.entries(languages), {value: start.schemaType}))),
    editor.view(),
    field('References, one NAME=SUBJECT:VERSION on each line',
      h('textarea', {name: 'references', rows: 2, spellcheck: 'false', oninput: forgetResult}, references)),
    h('div', {role: 'status'}, result),
    h('div.actions', submit('Check compatibility'), button('Register schema', event => run(register, event.target.form)))));
}

/**
 * Starts from the latest version of a subject, or without one from nothing.
 * @type {(signal: AbortSignal, subject?: Subject) => View}
 */
export function schemaEditor(signal, subject) {
  if (!subject) return schemaForm(signal, {schema: ''});
  const latest = watchSchema(signal, subject.name, subject.latest);
  /** @type {View | undefined} */
  let view;
  return () => loaded(latest, schema => (view ??= schemaForm(signal, schema, subject))());
}
