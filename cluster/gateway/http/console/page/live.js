// The state of the cluster from the live feed, and its last five minutes for charts.
import {ApiError, lines, persist} from './api.js';
import {redraw} from './dom.js';

const keptPoints = 300;
const silenceMs = 5000; // a node sends an event each second

export const live = {
  state: null,
  receivedAt: null,
  goneSince: null, // ms since 1970, while the node does not respond
  error: null,
};

// merge applies a JSON merge patch. Keys are names chosen by users, so the objects have no prototype that a key could collide with.
function merge(target, patch) {
  if (patch === null || typeof patch !== 'object' || Array.isArray(patch)) return patch;
  if (target === null || typeof target !== 'object' || Array.isArray(target)) target = Object.create(null);
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete target[key];
    else target[key] = merge(target[key], value);
  }
  return target;
}

// all lists one of the state's maps, each with its name.
export const all = map => Object.entries(map ?? {}).map(([name, value]) => ({...value, name}));

export const sum = (list, field) => list.reduce((total, one) => total + Math.max(one[field] ?? 0, 0), 0);

// topicsOf also marks the own topics of applications and connectors as internal. The engine recognizes them by their names
// too.
export function topicsOf(state) {
  const apps = Object.keys(state.apps), kept = name => /^connect-.+-positions$/.test(name) ||
    (/-(changelog|repartition)$/.test(name) && apps.some(app => name.startsWith(`${app}-`)));
  return all(state.topics).map(t => ({...t, internal: t.internal || kept(t.name)}));
}

const traces = new Set();

// trace records a metric each second from now on, until signal ends.
export function trace(metric, signal) {
  const t = {metric, points: []};
  traces.add(t);
  signal?.addEventListener('abort', () => traces.delete(t));
  if (live.state) note(t);
  return t.points;
}

function note({metric, points}) {
  if (live.state.at_ms - points.at(-1)?.[0] > silenceMs) points.length = 0; // the values in the gap are unknown
  points.push([live.state.at_ms, metric(live.state) ?? 0]);
  if (points.length > keptPoints) points.shift();
}

async function listen(signal) {
  const silent = new AbortController();
  const wait = () => setTimeout(() => silent.abort(), silenceMs);
  let timer = wait(), event = '';
  try {
    for await (const line of lines('live', AbortSignal.any([signal, silent.signal]), 'text/event-stream')) {
      if (line.startsWith('event:')) event = line.slice(6).trim();
      if (!line.startsWith('data:') || (event !== 'snapshot' && event !== 'change')) continue;
      clearTimeout(timer);
      timer = wait();
      live.state = merge(event === 'snapshot' ? null : live.state, JSON.parse(line.slice(5)));
      live.receivedAt = Date.now();
      live.goneSince = live.error = null;
      if (event === 'change') traces.forEach(note); // a first snapshot has no rates yet
      redraw();
    }
  } finally {
    clearTimeout(timer);
  }
}

export function connect() {
  persist(new AbortController().signal, listen, error => {
    live.error = error instanceof ApiError ? error : null;
    const denied = [401, 403].includes(live.error?.status);
    if (!denied) live.goneSince ??= Math.max(live.receivedAt ?? Date.now(), Date.now() - silenceMs);
    redraw();
    return !denied; // each failed authentication counts against the client address
  });
}
