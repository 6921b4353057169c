// Shows the bytes of a key, a value or a header: by its schema, as JSON, as text or in hex.
import {h} from './dom.js';
import {bytes, cut, hex, hexDump, indent, octets} from './format.js';

const maxShown = 64 << 10; // of a value that is opened

export const formats = [['auto', 'Automatic'], ['json', 'JSON'], ['text', 'Text'], ['hex', 'Hex']];

export const payloadOf = (record, part) => ({text: record[part], encoding: record[`${part}_encoding`], schema: record[`${part}_schema`]});

// Bidirectional and invisible control characters would make a value look like another.
const visible = text => text.replace(/[\0-\x08\x0b-\x1f\x7f\u202a-\u202e\u2066-\u2069]/g, c =>
  `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);

const asText = p => p.encoding === 'base64' ? new TextDecoder().decode(octets(p.text, p.encoding)) : p.text;
const decoded = (p, format) => format !== 'text' && format !== 'hex' ? p.schema?.json : undefined;
const inHex = (p, format) => format === 'hex' || (format === 'auto' && p.encoding === 'base64' && !p.schema?.json);

// preview is the beginning of a payload, for one line.
export function preview(p, format = 'auto') {
  if (p.text == null) return h('span.null', 'null');
  const start = {...p, text: p.text.slice(0, 400)};
  if (p.text === '') return h('span.null', 'empty');
  return inHex(p, format) ? hex(octets(start.text, p.encoding).subarray(0, 80)) : visible(cut(decoded(p, format) ?? asText(start), 300));
}

export function whole(title, p, format = 'auto') {
  if (p.text == null) return null;
  const data = octets(p.text, p.encoding), text = decoded(p, format) ?? asText(p);
  const json = format !== 'text' && !inHex(p, format) && text.length <= maxShown ? indent(text) : null;
  const notes = [
    bytes(data.length), p.schema && `${p.schema.type}, schema ${p.schema.id}`, format === 'json' && json === null && 'shown as text',
    data.length > maxShown && `the first ${bytes(maxShown)} are shown`,
  ];
  return h('div.payload', h('h3', title, h('span', notes.filter(Boolean).join(' · '))),
    h('pre', {tabindex: 0, class: inHex(p, format) && 'hex'},
      inHex(p, format) ? hexDump(data.subarray(0, maxShown)) : visible(json ?? text.slice(0, maxShown))));
}
