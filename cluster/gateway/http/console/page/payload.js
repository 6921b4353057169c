// Shows the bytes of a key, a value or a header: decoded, as JSON, as text or in hex.
import {h} from './dom.js';
import {bytes, cut, hex, hexDump, indent, octets} from './format.js';

/** @typedef {{text: string, format: string, schema_id?: number, window?: {start: string, end?: string}, error?: string}} Decoded */
/** @typedef {{text: string | null, encoding?: string, decoded?: Decoded}} Payload */

const maxShown = 64 << 10; // of a value that is opened

export const formats = [['auto', 'Automatic'], ['json', 'JSON'], ['text', 'Text'], ['hex', 'Hex']];

/** @type {(record: Record<string, any>, part: string) => Payload} */
export const payloadOf = (record, part) => ({text: record[part], encoding: record[`${part}_encoding`], decoded: record[`${part}_decoded`]});

/**
 * Escapes bidirectional and control characters, which would make a value look like another.
 * @param {string} text
 */
export const visible = text => text.replace(/(?![\t\n])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, c =>
  `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** @type {(text: string, encoding?: string) => string} */
const asText = (text, encoding) => encoding === 'base64' ? new TextDecoder().decode(octets(text, encoding)) : text;

/** @type {(p: Payload, format: string) => Decoded | undefined} */
const decodedIn = (p, format) => format === 'text' || format === 'hex' ? undefined : p.decoded;

/** @type {(p: Payload, format: string) => boolean} */
function inHex(p, format) {
  if (format !== 'auto') return format === 'hex';
  return p.decoded ? p.decoded.format === 'hex' && !p.decoded.window : p.encoding === 'base64';
}

/** @type {(decoded?: Decoded) => string} */
const windowOf = decoded => [decoded?.window?.start, decoded?.window?.end].filter(Boolean).join('/');

/**
 * The beginning of a payload, for one line.
 * @param {Payload} p
 */
export function preview(p, format = 'auto') {
  if (p.text == null) return h('span.null', 'null');
  if (p.text === '') return h('span.null', 'empty');
  const start = p.text.slice(0, 400), decoded = decodedIn(p, format);
  if (inHex(p, format)) return hex(octets(start, p.encoding).subarray(0, 80));
  const text = visible(cut(decoded?.text ?? asText(start, p.encoding), 300));
  return decoded?.window ? [text, h('span.window', ` @ ${windowOf(decoded)}`)] : text;
}

/**
 * @param {string} title
 * @param {Payload} p
 */
export function whole(title, p, format = 'auto') {
  if (p.text == null) return null;
  const data = octets(p.text, p.encoding), decoded = decodedIn(p, format), dump = inHex(p, format);
  const text = decoded?.text ?? asText(p.text, p.encoding), tooLong = (dump ? data : text).length > maxShown;
  const json = format !== 'text' && !dump && !tooLong ? indent(text) : null;
  const notes = [
    bytes(data.length), decoded?.format, decoded?.schema_id && `schema ${decoded.schema_id}`,
    decoded?.window && `window ${windowOf(decoded)}`, decoded?.error,
    format === 'json' && json === null && 'not JSON', tooLong && `the first ${bytes(maxShown)} are shown`,
  ];
  return h('div.payload', h('h3', title, h('span', notes.filter(Boolean).join(' · '))),
    h('pre', {tabindex: 0, class: dump && 'hex'}, dump ? hexDump(data.subarray(0, maxShown)) : visible(json ?? text.slice(0, maxShown))));
}
