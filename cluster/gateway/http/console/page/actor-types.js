// The actor types of an application, and how many of their actors are blocked.
import {query, watch} from './api.js';
import {h} from './dom.js';
import {count, many} from './format.js';
import {address, badge} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Application} from './app-types.js' */

/**
 * @typedef {{app: string, type: string, partitions: number, status: string, job: boolean, blocked?: number, methods?: string[],
 *   allowed: string[]}} ActorType
 * @typedef {{offset: number, kind: string, time_ms: number, bytes: number, source?: string, redacted?: boolean, text?: string,
 *   base64?: string, truncated?: boolean, user?: string, from_type?: string, from_id?: string, timer?: string, method?: string}} Excerpt
 * @typedef {{id: string, since_ms: number, version?: string, error_type?: string, error?: string, traceback?: string,
 *   message: Excerpt}} Failure
 * @typedef {{name: string, due_ms: number}} Timer
 * @typedef {{id: string, found: boolean, state_base64?: string, timers: Timer[]}} Actor
 * @typedef {Actor & {state_version: string, partition: number, blocked?: Failure, retrying?: Failure, waiting: number,
 *   waiting_messages: Excerpt[], recent_messages: Excerpt[], notes: string[]}} Described
 * @typedef {{total: number, actors: Failure[], cursor: string, as_of: string}} BlockedPage
 */

/** @type {(signal: AbortSignal, app?: string) => Watched<{types: ActorType[]}>} */
export const watchTypes = (signal, app) => watch(`virtual-actors${query({app, allowed: true})}`, signal);

/**
 * Returns the type whose mailbox a topic is, if it is one of the application.
 * @type {(app: string, topic?: string | null) => string | undefined}
 */
export const typeOfMailbox = (app, topic) =>
  topic?.startsWith(app) ? /^-mailbox\.([^.]+)-repartition$/.exec(topic.slice(app.length))?.[1] : undefined;

/**
 * Maps each actor type of an application to the number of its blocked actors. A task's id begins with its sub-topology.
 * @param {Application | null} app
 */
export function blockedByType(app) {
  /** @type {Map<string, number>} */
  const blocked = new Map();
  for (const sub of app?.subtopologies ?? []) {
    const type = typeOfMailbox(app?.name ?? '', sub.inputs[0]), tasks = app?.tasks.filter(t => t.task.startsWith(`${sub.id}_`)) ?? [];
    if (type) blocked.set(type, tasks.reduce((sum, t) => sum + (t.blocked_actors ?? 0), 0));
  }
  return blocked;
}

/**
 * Links to the types of an application that have blocked actors.
 * @param {Application | null} app
 */
export function blockedLinks(app) {
  const types = [...blockedByType(app)].filter(([, blocked]) => blocked > 0);
  return app && types.length > 0 && types.map(([type, blocked]) => h('span.hint',
    h('a.failures-link', {href: address('actors', app.name, type)}, `Show ${many(blocked, 'blocked actor')} of ${type}`)));
}

/**
 * A type is green only if none of its actors is known to be blocked.
 * @param {ActorType} t
 * @param {number} [blocked]
 */
export const typeStatus = (t, blocked) => [
  blocked ? badge(`${count(blocked)} blocked`, 'bad') : null,
  t.status === 'running' ? !blocked && badge(t.status) : [blocked ? ' ' : null, badge(t.status)],
  t.job && badge('job', 'info'),
];

/** @param {Failure} f */
export const failureText = f => [f.error_type, f.error].filter(Boolean).join(': ');
