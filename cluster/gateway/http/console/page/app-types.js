// The description of an application, as GET apps/NAME returns it.

/**
 * @typedef {{topic?: string, partition: number, offset: number}} RecordPlace without a topic, there is no record
 * @typedef {{records: number, window_ms: number, busy: number, backpressure: number, cause?: string, topic?: string}} Load
 * @typedef {RecordPlace & {at_ms: number, outcome: string, operator?: string, message: string, count: number}} TaskError
 * @typedef {{app: string, topic: string, partition: number, reason: string}} Hold
 * @typedef {RecordPlace & {task: string, state: string, error?: string, member?: number, moves_to?: number, restarts: number,
 *   lag_records: number, blocked_actors?: number, skew?: number, load?: Load, last_errors?: TaskError[],
 *   clock?: {stream_time_ms: number, held_by?: Hold},
 *   restoring?: {store: string, next: number, end: number}[], passed?: {node: string, why: string, records: number}[]}} Task
 * @typedef {{kind: string, tasks: string[], text: string, hint: string}} Finding
 * @typedef {{state: string, instances: number, error?: string, failed_ms?: number}} Job
 * @typedef {{member: number, address?: string, workers: number, fingerprint: string, error?: string}} Host
 * @typedef {{name: string, kind: string, window_ms: number, in_memory: boolean, changelog: string}} Store
 * @typedef {{name: string, version: string, runtime: string, node: number, draining: boolean, connected_ms: number}} ConnectedWorker
 * @typedef {RecordPlace & {actor_type: string, version: string, error_type: string, at_ms: number, blocking: boolean, source?: string,
 *   redacted?: boolean, actor_id?: string, timer?: string, value?: string, error?: string, traceback?: string}} WorkerFailure
 * @typedef {{version: string, owner?: string, problem?: string, error?: string, connected: ConnectedWorker[],
 *   failures: WorkerFailure[]}} Workers
 * @typedef {{name: string, state: string, lag_records: number, tasks: Task[], stores: Store[], hosts?: Host[], job?: Job,
 *   findings?: Finding[], workers?: Workers, subtopologies: {id: number, inputs: string[]}[], degraded?: {detail?: string}}} Application
 * @typedef {import('./api.js').Watched<Application>} WatchedApp
 * @typedef {(signal: AbortSignal, name: string, app: WatchedApp) => import('./dom.js').View} AppTab
 */

export {};
