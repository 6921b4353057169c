// Formats numbers, times and bytes for display.

const whole = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3});

/** @param {number | null} [n] */
export const count = n => n == null || n < 0 ? '–' : whole.format(Math.round(n));

/** @param {number | null} [n] */
export function brief(n) {
  n ??= 0;
  if (n >= 10000) return short.format(n);
  return n > 0 && n < 10 ? String(+n.toFixed(n < 0.1 ? 2 : 1)) : count(n);
}

/** @param {number | null} [n] */
export const rate = n => `${brief(n)}/s`;

/** @type {(n: number | undefined, word: string) => string} */
export const many = (n, word) => `${count(n)} ${word}${n === 1 ? '' : 's'}`;

/** @param {number | null} [n] */
export const cores = n => `${(100 * (n ?? 0)).toFixed(1)} %`;

/** @param {number | null} [n] */
export function bytes(n) {
  if (n == null || n < 0) return '–';
  const step = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), 4), scaled = n / 1024 ** step;
  return `${scaled.toFixed(step && scaled < 100 ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][step]}`;
}

/** @type {(n: number | string, width?: number) => string} */
const pad = (n, width = 2) => String(n).padStart(width, '0');

/** @param {number} ms */
export function clock(ms) {
  const d = new Date(ms);
  return `${pad(d.getHours())}:${pad(d.getMinutes())}:${pad(d.getSeconds())}`;
}

/**
 * moment is a time in the browser's zone, with its day unless that is today.
 * @param {number | null} [ms]
 */
export function moment(ms) {
  const d = new Date(ms ?? NaN);
  if (ms == null || ms < 0 || isNaN(d.getTime())) return '–';
  const day = d.toDateString() === new Date().toDateString() ? '' : `${d.getFullYear()}-${pad(d.getMonth() + 1)}-${pad(d.getDate())} `;
  return `${day}${clock(ms)}.${pad(d.getMilliseconds(), 3)}`;
}

/** @param {number} ms */
export function span(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 90) return `${s} s`;
  return s < 5400 ? `${Math.round(s / 60)} min` : s < 172800 ? `${Math.round(s / 3600)} h` : `${Math.round(s / 86400)} days`;
}

/** @type {(text: string, most: number) => string} */
export const cut = (text, most) => text.length > most ? `${text.slice(0, most - 1).toWellFormed()}…` : text;

/**
 * indent pretty-prints JSON without parsing its numbers, which would round those beyond 2^53. It returns null for invalid JSON.
 * @param {string} text
 */
export function indent(text) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const line = () => `\n${'  '.repeat(Math.min(depth, 40))}`;
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, token => {
    if (token === '{' || token === '[') return depth++, token + line();
    if (token === '}' || token === ']') return depth--, line() + token;
    return token === ',' ? token + line() : token === ':' ? ': ' : token.trim();
  });
}

/** @type {(text: string, encoding?: string) => Uint8Array} */
export const octets = (text, encoding) =>
  encoding === 'base64' ? Uint8Array.from(atob(text), c => c.charCodeAt(0)) : new TextEncoder().encode(text);

/** @param {Uint8Array} data */
export const hex = data => Array.from(data, b => pad(b.toString(16))).join(' ');

/** @param {Uint8Array} data */
export function hexDump(data) {
  const rows = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = data.subarray(at, at + 16), text = Array.from(row, b => b >= 32 && b < 127 ? String.fromCharCode(b) : '·').join('');
    rows.push(`${pad(at.toString(16), 6)}  ${hex(row).padEnd(47)}  ${text}`);
  }
  return rows.join('\n');
}

/**
 * pairs reads lines of name=value.
 * @type {(text: string) => [string, string][]}
 */
export const pairs = text => text.split('\n').filter(line => line.trim()).map(line => {
  const [name, ...value] = line.split('=');
  return [name.trim(), value.join('=').trim()];
});
