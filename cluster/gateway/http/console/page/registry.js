// What the pages of the schema registry share.
import {path, send, watch} from './api.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {indent} from './format.js';
import {badge, changed, field, select} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Child} from './dom.js' */

/**
 * @typedef {{name: string, subject: string, version: number}} Reference
 * @typedef {{version: number, id: number, type: string, deleted: boolean, references: Reference[], referenced_by: Reference[]}} Version
 * @typedef {{name: string, type: string, latest: number, id: number, deleted: boolean, compatibility: string, own_compatibility: boolean,
 *   mode: string}} Summary
 * @typedef {Summary & {versions: Version[]}} Subject
 * @typedef {{schema: string, schemaType?: string, references?: Reference[]}} Schema
 */

/** @type {Record<string, string>} */
export const languages = {AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema'};

/** @type {Record<string, string>} */
const levels = {
  BACKWARD: 'A new version must read the data of the latest one. Upgrade consumers first.',
  BACKWARD_TRANSITIVE: 'A new version must read the data of all versions.',
  FORWARD: 'The latest version must read the data of a new one. Upgrade producers first.',
  FORWARD_TRANSITIVE: 'All versions must read the data of a new one.',
  FULL: 'A new version and the latest one must read each other’s data.',
  FULL_TRANSITIVE: 'A new version and all others must read each other’s data.',
  NONE: 'Any valid schema is accepted, even if it breaks consumers.',
};

/** How often to request again what changes only if a version is deleted permanently. */
export const rarelyMs = 60000;

/** @type {(signal: AbortSignal, subject: string, version: number) => Watched<Schema>} */
export const watchSchema = (signal, subject, version) =>
  watch(path`/subjects/${subject}/versions/${version}?deleted=true`, signal, rarelyMs);

/** @param {Schema} schema */
export const textOf = ({schema}) => indent(schema) ?? schema;

/** @param {Reference} r */
export const referenceLine = r => `${r.name}=${r.subject}:${r.version}`;

/** @type {(reasons: string[], yes: string, no: string) => Child} */
export const verdict = (reasons, yes, no) => h('div.verdict',
  reasons.length ? h('p', badge('incompatible', 'bad'), ' ', no) : h('p', badge('compatible', 'good'), ' ', yes),
  reasons.length > 0 && h('ul.findings', reasons.map(reason => h('li.bad', reason))));

/**
 * @param {string} subject empty for the default level
 * @param {string} current empty for a subject that follows the default
 * @param {() => unknown} refresh
 */
export function editLevel(subject, current, refresh) {
  const route = path`/config/${subject}`, choices = [...subject ? [['', 'The default']] : [], ...Object.keys(levels)];
  let level = current;
  ask({
    title: subject ? `Compatibility of ${subject}` : 'Default compatibility', action: 'Save',
    body: () => [
      field('Level', select('level', choices, {value: current, onchange: changed(v => level = v)})),
      h('p.faint', levels[level] ?? 'The subject follows the default level of the registry.'),
    ],
    async run() {
      if (level !== current) await (level ? send('PUT', route, {compatibility: level}) : send('DELETE', route));
      await refresh();
    },
  });
}
