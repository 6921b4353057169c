// Requests to the node that served the page. URLs are relative, so a proxy may put the console below a path.
import {redraw} from './dom.js';

/**
 * @template [T=any]
 * @typedef {{data: T | null, error: ApiError | null, refresh: () => Promise<void>}} Watched
 */

const headers = {'X-Client-Id': 'millstream-console'};

/**
 * path`topics/${name}` percent-encodes the names.
 * @type {(fixed: TemplateStringsArray, ...names: (string | number)[]) => string}
 */
export const path = (fixed, ...names) => String.raw({raw: fixed}, ...names.map(encodeURIComponent));

/** @param {Record<string, unknown>} values */
export function query(values) {
  const given = Object.entries(values).filter(([, v]) => v != null && v !== '' && v !== false);
  return `?${new URLSearchParams(given.map(([name, v]) => [name, String(v)]))}`;
}

export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {{message: string, hint?: string} & Record<string, any>} body
   */
  constructor(status, body) {
    super(body.message);
    this.status = status;
    this.hint = body.hint;
    this.body = body;
  }
}

/**
 * An address is below api/v1 unless it begins with a slash.
 * @param {string} address
 * @param {RequestInit} options
 */
export async function request(address, options) {
  if (/(^|\/)\.\.?(\/|$)/.test(address.split('?')[0])) {
    throw new ApiError(400, {message: 'a browser cannot request the name "." or ".."', hint: 'use the command line'});
  }
  // Credentials in the page's own URL must not get into this one: fetch rejects them.
  const url = new URL(address.startsWith('/') ? `.${address}` : `api/v1/${address}`, location.origin + location.pathname);
  const response = await fetch(url, {...options, headers: {...headers, ...options.headers}});
  if (response.ok) return response;
  const text = await response.text();
  let body = {message: text.trim() || response.statusText};
  try {
    const parsed = JSON.parse(text);
    if ((parsed.error ?? parsed).message) body = parsed.error ?? parsed;
  } catch { /* the older routes send errors as plain text */ }
  throw new ApiError(response.status, body);
}

/** @type {(address: string, signal?: AbortSignal) => Promise<any>} */
export const get = async (address, signal) => (await request(address, {signal, headers: {Accept: 'application/json'}})).json();

/**
 * @param {string} method
 * @param {string} address
 * @param {unknown} [body]
 * @param {string} [type]
 * @returns {Promise<any>}
 */
export async function send(method, address, body, type = 'application/json') {
  const response = await request(address, {method, ...body ? {body: JSON.stringify(body), headers: {'Content-Type': type}} : {}});
  const text = await response.text();
  return text ? JSON.parse(text) : null;
}

/**
 * lines yields the lines of a response as they arrive.
 * @param {string} address
 * @param {AbortSignal} signal
 * @param {string} [accept]
 */
export async function* lines(address, signal, accept = 'application/x-ndjson') {
  yield* linesOf(await request(address, {signal, headers: {Accept: accept}}));
}

/**
 * @param {Response} response
 * @returns {AsyncGenerator<string>}
 */
export async function* linesOf(response) {
  if (!response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ''; ;) {
    const {value, done} = await reader.read();
    if (done) return;
    const whole = value.split('\n');
    whole[0] = rest + whole[0];
    rest = whole.pop() ?? '';
    yield* whole;
  }
}

/**
 * objects is lines for lines of JSON; a line with an error is thrown.
 * @param {string} address
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<any>}
 */
export async function* objects(address, signal) {
  for await (const line of lines(address, signal)) {
    if (!line.trim()) continue;
    const object = JSON.parse(line);
    if (object.error) throw new ApiError(500, object.error);
    yield object;
  }
}

/** @param {number} ms */
export const sleep = ms => new Promise(done => setTimeout(done, ms));

/**
 * persist runs a stream, and restarts it when it ends, but only while the tab is visible: all tabs share six connections to a host.
 * failed gets the reason why the stream ended; if it returns false there is no retry.
 * @param {AbortSignal} signal
 * @param {(until: AbortSignal) => Promise<unknown>} run
 * @param {(error: unknown) => unknown} failed
 */
export async function persist(signal, run, failed) {
  while (!signal.aborted) {
    if (document.hidden) {
      await new Promise(seen => document.addEventListener('visibilitychange', seen, {once: true}));
      continue;
    }
    const hidden = new AbortController();
    document.addEventListener('visibilitychange', () => hidden.abort(), {signal: hidden.signal});
    let error = null;
    try {
      await run(AbortSignal.any([signal, hidden.signal]));
    } catch (e) {
      error = e;
    }
    const wanted = signal.aborted || hidden.signal.aborted;
    hidden.abort();
    if (wanted) continue;
    if (failed(error) === false) return;
    await sleep(1000);
  }
}

/**
 * isPermanent reports whether a retry would fail in the same way.
 * @param {unknown} error
 */
export const isPermanent = error => error instanceof ApiError && error.status < 500 && error.status !== 429;

/**
 * watch keeps {data, error} of an address fresh until signal ends. The last data stay while the node is down.
 * @template [T=any]
 * @param {string | (() => Promise<T>)} address or a function that sends another request than GET
 * @param {AbortSignal} signal
 * @param {number} [everyMs]
 * @returns {Watched<T>}
 */
export function watch(address, signal, everyMs = 2000) {
  let asked = 0, shown = 0;
  /** @type {Watched<T>} */
  const known = {
    data: null,
    error: null,
    async refresh() {
      const turn = ++asked;
      try {
        const data = await (typeof address === 'string' ? get(address, signal) : address());
        if (turn > shown) [known.data, known.error, shown] = [data, null, turn];
      } catch (e) {
        if (e instanceof ApiError) known.error = e;
        if (isPermanent(e)) known.data = null;
      }
      redraw();
    },
  };
  (async () => {
    while (!signal.aborted) {
      const began = performance.now();
      if (!document.hidden) await known.refresh();
      // Slow requests are repeated less often.
      await sleep(known.data ? Math.max(everyMs, 10 * (performance.now() - began)) : 2000);
    }
  })();
  return known;
}
