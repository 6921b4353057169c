// Drains a node for maintenance, ends that, and shows the progress of both.
import {path, send, watch} from './api.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {count, many} from './format.js';
import {sum} from './live.js';
import {button, card} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Child} from './dom.js' */
/**
 * @typedef {{version: string, platform: string, started_ms: number, cores: number, memory_bytes: number, heap_bytes: number}} Process
 * @typedef {{id: number, kafka: string, grpc: string, link: string, rack: string, controller: boolean, up: boolean, state: string,
 *   leads: number, replicas: number, tasks: number, disk_free_bytes: number, disk_total_bytes: number, needed: string[],
 *   process?: Process, error?: string}} ClusterNode
 * @typedef {{nodes: ClusterNode[], note?: string}} Nodes
 * @typedef {{waiting: string, planned: {total: number}, leader_transfers: number}} Balancing
 */

/** @type {(title: string, done: number, ...text: Child[]) => Child} */
const progressCard = (title, done, ...text) => card(title, h('progress', {value: done, 'aria-label': title}),
  h('p.padded', {role: 'status'}, text));

/** @type {(n: ClusterNode, most: number) => Child} */
function draining(n, most) {
  if (n.state === 'drained') return progressCard('Drained', 1, 'It leads no partitions and runs no tasks, even after a restart.');
  const left = `It still leads ${many(n.leads, 'partition')} and runs ${many(n.tasks, 'task')}.`;
  return progressCard('Draining', 1 - (n.leads + n.tasks) / most, left, n.controller && ' It is still the controller.',
    h('span.hint', 'A leader needs another replica in sync, and a task another node that runs its application.'));
}

/** @type {(n: ClusterNode, nodes: ClusterNode[], balancer: Balancing | null) => Child} */
function returning(n, nodes, balancer) {
  const share = Math.floor(sum(nodes, 'leads') / Math.max(nodes.filter(one => one.up && one.state === 'active').length, 1));
  const done = n.leads >= share || balancer?.waiting === '' && balancer.planned.total + balancer.leader_transfers === 0;
  return progressCard('Active again', done ? 1 : n.leads / share,
    `It leads ${many(n.leads, 'partition')}; an even share is about ${count(share)}.`,
    !done && balancer?.waiting && h('span.hint', `The balancer waits: ${balancer.waiting}.`));
}

/**
 * @param {AbortSignal} signal
 * @param {Watched<Nodes>} known
 */
export function drainControl(signal, known) {
  let most = 1; // leaders and tasks that the page has seen on the node
  /** @type {Watched<Balancing> | undefined} set once the page has ended a drain */
  let balancer;
  /** @param {ClusterNode} n */
  const drain = n => ask({
    title: `Drain node ${n.id}`, action: 'Drain',
    body: h('p', 'Its leaders and tasks move to other nodes, and its replicas stay. It stays drained until you undo that.'),
    run: () => send('POST', path`nodes/${n.id}/drain`).then(known.refresh),
  });
  /** @type {(n: ClusterNode, action: string) => void} */
  const undrain = (n, action) => ask({
    title: `Make node ${n.id} active`, action, body: h('p', 'It gets leaders and tasks again, usually within a minute.'),
    async run() {
      await send('POST', path`nodes/${n.id}/undrain`);
      balancer ??= watch('balancer', signal);
      await known.refresh();
    },
  });
  return {
    /** @param {ClusterNode} n */
    button(n) {
      if (n.state === 'active') return known.data?.nodes.length !== 1 && button('Drain', () => drain(n));
      const label = n.state === 'leaving' ? 'Cancel removal' : 'Undo drain';
      return button(label, () => undrain(n, label));
    },
    /** @param {ClusterNode} n */
    progress(n) {
      most = Math.max(most, n.leads + n.tasks);
      if (n.state.startsWith('drain')) return draining(n, most);
      return n.state === 'active' && balancer && returning(n, known.data?.nodes ?? [], balancer.data);
    },
  };
}
