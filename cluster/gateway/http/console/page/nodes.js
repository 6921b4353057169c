// The nodes of the cluster, and one node with its resources and settings.
import {path, watch} from './api.js';
import {caution, msSince, properties} from './details.js';
import {h} from './dom.js';
import {bytes, clock, cores, count, span} from './format.js';
import {historyCharts} from './history.js';
import {live} from './live.js';
import {actorsView} from './node-actors.js';
import {drainControl} from './node-drain.js';
import {memoryView} from './node-memory.js';
import {address, badge, card, dotted, empty, heading, loaded, metrics, named, number, search, table, tabs} from './parts.js';
import {settingsTable} from './settings.js';

/** @import {Watched} from './api.js' */
/** @import {ClusterNode, Nodes} from './node-drain.js' */
/** @import {Page} from './pages.js' */
/** @import {Setting} from './settings.js' */

/** @param {ClusterNode} n */
function stateOf(n) {
  const since = live.state?.members[n.id]?.gone_since_ms;
  return h('span.actions',
    n.up && !since ? badge('up') : badge(since ? `down since ${clock(since)}` : 'down', 'bad'),
    n.state !== 'active' && badge(n.state, 'warn'), n.controller && badge('controller', 'info'));
}

/** @param {ClusterNode} n */
const cpuOf = n => (n.process && live.state?.members[n.id]?.cpu) ?? -1;

/** @param {ClusterNode} n */
const cpuText = n => cpuOf(n) < 0 ? '–' : cores(cpuOf(n));

/** @param {ClusterNode} n */
function diskOf({up, disk_free_bytes: free, disk_total_bytes: total}) {
  if (!up || free < 0) return '–';
  const share = total > 0 ? free / total : 1;
  return h('span.lag', {class: share < 0.05 ? 'bad' : share < 0.2 && 'warn'},
    bytes(free), total > 0 && [' ', h('small', `of ${bytes(total)}`)]);
}

/** @param {Nodes} data */
const controllerNote = ({note}) => note && caution(`The controller has not reported, so this may be out of date: ${note}`);

/** @type {Page} */
export function nodesPage(signal) {
  /** @type {Watched<Nodes>} */
  const known = watch('nodes', signal);
  const actors = actorsView(signal);
  const list = table('Nodes', (/** @type {ClusterNode} */ n) => n.id, [
    ['Node', 'id', n => h('a.name', {href: address('nodes', n.id)}, `Node ${n.id}`)], ['State', n => +n.up, stateOf],
    ['Address', 'kafka', n => n.kafka || '–', 'minor'], ['Version', n => n.process?.version ?? '–', null, 'wrap minor'],
    ['CPU', cpuOf, cpuText, 'number minor'],
    ['Memory', n => n.process?.memory_bytes ?? -1, n => bytes(n.process?.memory_bytes), 'number minor'],
    ['Free on disk', 'disk_free_bytes', diskOf, 'number'],
    number('Leaders', 'leads', count, true), number('Replicas', 'replicas', count, true),
  ]);
  return () => [
    heading('Nodes'),
    known.data && controllerNote(known.data),
    card('Cluster', h('code.faint', live.state?.cluster), loaded(known, data => list(data.nodes))),
    known.error?.status !== 403 && actors(),
  ];
}

/** @type {Page} */
function settingsView(signal, id) {
  /** @type {Watched<{settings: Record<string, string>}>} */
  const known = watch(path`nodes/${id}/settings`, signal, 30000);
  let text = '';
  const list = table('Settings', s => s.name, [
    ['Setting', 'name', s => dotted(s.name), 'wrap'],
    ['Value', 'value', s => s.value ? h('code', s.value) : h('span.null', 'not set'), 'wrap'],
  ], 'No setting matches.');
  return () => card('Settings at startup, without secrets', search('Find a setting', v => text = v),
    loaded(known, ({settings}) => list(named(Object.entries(settings).map(([name, value]) => ({name, value})), text))));
}

/** @type {Page} */
function defaultsView(signal) {
  /** @type {Watched<{configs: (Setting & {read_only: boolean})[]}>} */
  const known = watch('cluster/configs', signal, 10000);
  const list = settingsTable('cluster/configs', known.refresh);
  return () => card('Defaults that all nodes share', null, loaded(known, ({configs}) => list(configs.filter(c => !c.read_only))));
}

/** @param {ClusterNode} n */
const nodeMetrics = n => metrics(['CPU', cpuText(n)], ['Memory', bytes(n.process?.memory_bytes)], ['Free on disk', diskOf(n)],
  ['Leaders', count(n.leads)], ['Replicas', count(n.replicas)], ['Tasks', count(n.tasks)]);

/** @param {ClusterNode} n */
const nodeDetails = ({process: p, kafka, grpc, link, rack, needed, up}) => card('Details', null, properties(
  p && ['Version', p.version], p && ['Platform', p.platform], p && ['Uptime', span(msSince(p.started_ms))], p && ['Cores', p.cores],
  p && ['Go heap', bytes(p.heap_bytes)], kafka && ['Kafka', kafka], grpc && ['gRPC', grpc], link && ['Link', link], rack && ['Rack', rack],
  up && ['Safe to stop', needed.length ? `No: ${needed.join('; ')}` : 'Yes: everything stays writable'],
));

/** @type {Page} */
export function nodePage(signal, id, tab = 'overview') {
  /** @type {Watched<Nodes>} */
  const known = watch('nodes', signal, 1000);
  const other = new Map([['memory', memoryView], ['settings', settingsView], ['defaults', defaultsView]]).get(tab);
  const view = other ? other(signal, id) : historyCharts(signal, 'node', id), drain = drainControl(signal, known);
  return () => {
    const n = known.data?.nodes.find(one => String(one.id) === id);
    return [
      heading(`Node ${id}`, {within: ['Nodes', '#/nodes'], beside: n && stateOf(n), actions: n && drain.button(n)}),
      loaded(known, data => !n ? empty('The cluster has no such node.') :
        [controllerNote(data), n.error && caution(`The node has not reported: ${n.error}`), nodeMetrics(n), drain.progress(n)]),
      tabs('nodes', id, tab, ['Overview', 'Memory', 'Settings', 'Defaults']),
      other ? view() : n && [view(), nodeDetails(n)],
    ];
  };
}
