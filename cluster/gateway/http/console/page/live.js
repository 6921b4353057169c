// The state of the cluster from the live feed.
import {ApiError, lines, persist} from './api.js';
import {redraw} from './dom.js';

/**
 * The state, as docs/reference/live-feed.md describes it.
 * @typedef {{lag?: number, lag_since_ms?: number, lag_state?: 'behind' | 'blocked' | 'stalled' | 'inactive'}} Lagging
 * @typedef {{degraded?: number, degraded_reason?: string}} Degraded
 * @typedef {Lagging & {rate: number, internal?: boolean}} Edge
 * @typedef {{ok: boolean, reasons: string[], warnings: string[], notes: string[], damaged: number, troubled: number}} Health
 * @typedef {{address: string, controller: boolean, up: boolean, gone_since_ms?: number, error?: string, leads: number, replicas: number,
 *   free_bytes: number, cpu: number, memory_bytes: number}} Member
 * @typedef {{partitions: number, replicas: number, internal: boolean, records: number, rate: number, offline: number, bytes: number,
 *   retention_ms: number, retention_bytes: number, compacted?: boolean, remote_bytes?: number, mirror?: string}} Topic
 * @typedef {Lagging & {kind: string, state: string, members: number, rate: number, owner?: string, topics: Record<string, Edge>}} Group
 * @typedef {Lagging & Degraded & {state: string, tasks: number, running: number, failed: number, rate: number, cpu: number,
 *   memory_bytes: number, disk_bytes: number, inputs: Record<string, Edge>, outputs: Record<string, Edge>,
 *   operators: Record<string, {in: number, out: number, records: number}>, job?: boolean, instances?: number,
 *   blocked_actors?: number}} App
 * @typedef {Lagging & Degraded & {type: string, class: string, state: string, tasks: number, failed: number, error?: string, rate: number,
 *   topics: Record<string, Edge>, warnings?: number}} Connector
 * @typedef {Record<string, {rate: number, bytes_rate: number}>} Transfers
 * @typedef {{at_ms: number, cluster: string, member: number, health: Health, members: Record<string, Member>,
 *   topics: Record<string, Topic>, groups: Record<string, Group>, apps: Record<string, App>, connectors: Record<string, Connector>,
 *   clients: Record<string, {writes: Transfers, reads: Transfers}>}} State
 */

const silenceMs = 5000; // a node sends an event each second

/** @type {{state: State | null, receivedAt: number | null, goneSince: number | null, error: ApiError | null}} */
export const live = {
  state: null,
  receivedAt: null,
  goneSince: null, // ms since 1970, while the node does not respond
  error: null,
};

/**
 * merge applies a JSON merge patch. Keys are names chosen by users, so the objects have no prototype that a key could collide with.
 * @param {any} target
 * @param {unknown} patch
 */
function merge(target, patch) {
  if (patch === null || typeof patch !== 'object' || Array.isArray(patch)) return patch;
  if (target === null || typeof target !== 'object' || Array.isArray(target)) target = Object.create(null);
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete target[key];
    else target[key] = merge(target[key], value);
  }
  return target;
}

/**
 * all lists one of the state's maps, each with its name.
 * @type {<T>(map?: Record<string, T> | null) => (T & {name: string})[]}
 */
export const all = map => Object.entries(map ?? {}).map(([name, value]) => ({...value, name}));

/** @type {<K extends string>(list: Partial<Record<NoInfer<K>, number>>[], field: K) => number} */
export const sum = (list, field) => list.reduce((total, one) => total + Math.max(one[field] ?? 0, 0), 0);

/**
 * topicsOf also marks the own topics of applications and connectors as internal. The engine recognizes them by their names
 * too.
 * @param {State} state
 */
export function topicsOf(state) {
  const apps = Object.keys(state.apps), kept = (/** @type {string} */ name) => /^connect-.+-positions$/.test(name) ||
    (/-(changelog|repartition)$/.test(name) && apps.some(app => name.startsWith(`${app}-`)));
  return all(state.topics).map(t => ({...t, internal: t.internal || kept(t.name)}));
}

/** @param {AbortSignal} signal */
async function listen(signal) {
  const silent = new AbortController();
  const wait = () => setTimeout(() => silent.abort(), silenceMs);
  let timer = wait(), event = '';
  try {
    for await (const line of lines('live', AbortSignal.any([signal, silent.signal]), 'text/event-stream')) {
      if (line === '') event = ''; // the error that ends a feed has no name, and must not pass for a state
      if (line.startsWith('event:')) event = line.slice(6).trim();
      if (!line.startsWith('data:') || (event !== 'snapshot' && event !== 'change')) continue;
      clearTimeout(timer);
      timer = wait();
      live.state = merge(event === 'snapshot' ? null : live.state, JSON.parse(line.slice(5)));
      live.receivedAt = Date.now();
      live.goneSince = live.error = null;
      redraw();
    }
  } finally {
    clearTimeout(timer);
  }
}

export function connect() {
  persist(new AbortController().signal, listen, error => {
    live.error = error instanceof ApiError ? error : null;
    const denied = [401, 403].includes(live.error?.status ?? 0);
    if (!denied) live.goneSince ??= Math.max(live.receivedAt ?? Date.now(), Date.now() - silenceMs);
    redraw();
    return !denied; // each failed authentication counts against the client address
  });
}
