// Requests to the member that served the page. Addresses are relative, so a proxy may put the console below a path.
import {redraw} from './dom.js';

const headers = {'X-Client-Id': 'millstream-console'};

// path`topics/${name}` keeps names in their place whatever they hold.
export const path = (fixed, ...names) => String.raw({raw: fixed}, ...names.map(encodeURIComponent));

export function query(values) {
  const given = Object.entries(values).filter(([, v]) => v != null && v !== '' && v !== false);
  return `?${new URLSearchParams(given)}`;
}

export class Refusal extends Error {
  constructor(status, body) {
    super(body.message);
    Object.assign(this, {status, hint: body.hint});
  }
}

// An address is below api/v1 unless it begins with a slash.
async function request(address, options) {
  if (/(^|\/)\.\.?(\/|$)/.test(address.split('?')[0])) {
    throw new Refusal(400, {message: 'a browser cannot ask for the name "." or ".."', hint: 'use the command line'});
  }
  // A password in the page's own address must not get into this one: fetch refuses that.
  const url = new URL(address.startsWith('/') ? `.${address}` : `api/v1/${address}`, location.origin + location.pathname);
  const answer = await fetch(url, {...options, headers: {...headers, ...options.headers}});
  if (answer.ok) return answer;
  const text = await answer.text();
  let body = {message: text.trim() || answer.statusText};
  try {
    const parsed = JSON.parse(text);
    if ((parsed.error ?? parsed).message) body = parsed.error ?? parsed;
  } catch { /* the older routes refuse in plain text */ }
  throw new Refusal(answer.status, body);
}

export const get = async (address, signal) => (await request(address, {signal, headers: {Accept: 'application/json'}})).json();

export async function send(method, address, body, type = 'application/json') {
  const answer = await request(address, {method, body: body && JSON.stringify(body), headers: body && {'Content-Type': type}});
  const text = await answer.text();
  return text ? JSON.parse(text) : null;
}

// lines yields the lines of an answer as they come.
export async function* lines(address, signal, accept = 'application/x-ndjson') {
  const answer = await request(address, {signal, headers: {Accept: accept}});
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ''; ;) {
    const {value, done} = await reader.read();
    if (done) return;
    const whole = value.split('\n');
    whole[0] = rest + whole[0];
    rest = whole.pop();
    yield* whole;
  }
}

// objects is lines for lines of JSON; one that tells of a failure is thrown.
export async function* objects(address, signal) {
  for await (const line of lines(address, signal)) {
    if (!line.trim()) continue;
    const object = JSON.parse(line);
    if (object.error) throw new Refusal(500, object.error);
    yield object;
  }
}

export const pause = ms => new Promise(done => setTimeout(done, ms));

// persist runs a stream while the tab is seen, and again when it has ended. A browser has six connections to a host for all tabs.
// failed is told why it ended; if it returns false there is no other try.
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
    await pause(1000);
  }
}

// lasting reports whether asking again would be refused again.
export const lasting = error => error instanceof Refusal && error.status < 500 && error.status !== 429;

// watch keeps {data, error} of an address fresh until signal ends. What was known stays while the member is gone.
export function watch(address, signal, everyMs = 2000) {
  let asked = 0, shown = 0;
  const known = {
    data: null,
    error: null,
    async refresh() {
      const turn = ++asked;
      try {
        const data = await get(address, signal);
        if (turn > shown) [known.data, known.error, shown] = [data, null, turn];
      } catch (e) {
        if (e instanceof Refusal) known.error = e;
        if (lasting(e)) known.data = null;
      }
      redraw();
    },
  };
  (async () => {
    while (!signal.aborted) {
      const began = performance.now();
      if (!document.hidden) await known.refresh();
      // What takes the member long is asked for less often.
      await pause(known.data ? Math.max(everyMs, 10 * (performance.now() - began)) : 2000);
    }
  })();
  return known;
}
