// The sections of the console. The browser loads a section's modules and styles when it is first opened.

/** @import {View} from './dom.js' */

/**
 * A page gets a signal that aborts when the user leaves it, and the rest of its address.
 * @typedef {(signal: AbortSignal, ...segments: string[]) => View} Page
 */

/**
 * @typedef {object} Section
 * @property {string} path
 * @property {string} title
 * @property {'Data' | 'Processing' | 'Cluster'} [group] its heading in the navigation
 * @property {string[]} [styles]
 * @property {() => Promise<Page>} list the page at #/PATH
 * @property {() => Promise<Page>} [detail] the page at #/PATH/NAME and below
 */

/** @type {Section[]} */
export const sections = [
  {path: '', title: 'Flow', list: async () => (await import('./flow.js')).flowPage},
  {
    path: 'topics', title: 'Topics', group: 'Data',
    list: async () => (await import('./topics.js')).topicsPage, detail: async () => (await import('./topics.js')).topicPage,
  },
  {
    path: 'groups', title: 'Groups', group: 'Data',
    list: async () => (await import('./groups.js')).groupsPage, detail: async () => (await import('./groups.js')).groupPage,
  },
  {
    path: 'schemas', title: 'Schemas', group: 'Data', styles: ['admin.css'],
    list: async () => (await import('./schemas.js')).schemasPage, detail: async () => (await import('./schemas.js')).subjectPage,
  },
  {
    path: 'queues', title: 'Queues', group: 'Data', styles: ['admin.css'],
    list: async () => (await import('./queues.js')).queuesPage, detail: async () => (await import('./queues.js')).queuePage,
  },
  {
    path: 'streams', title: 'NATS streams', group: 'Data', styles: ['admin.css'],
    list: async () => (await import('./streams.js')).streamsPage, detail: async () => (await import('./streams.js')).streamPage,
  },
  {
    path: 'buckets', title: 'Buckets', group: 'Data', styles: ['admin.css'],
    list: async () => (await import('./buckets.js')).bucketsPage, detail: async () => (await import('./buckets.js')).bucketPage,
  },
  {
    path: 'iceberg', title: 'Iceberg tables', group: 'Data', styles: ['admin.css'],
    list: async () => (await import('./iceberg.js')).tablesPage, detail: async () => (await import('./iceberg.js')).tablePage,
  },
  {
    path: 'transactions', title: 'Transactions', group: 'Data', styles: ['admin.css'],
    list: async () => (await import('./transactions.js')).transactionsPage,
    detail: async () => (await import('./transactions.js')).transactionPage,
  },
  {
    path: 'apps', title: 'Applications', group: 'Processing', styles: ['apps.css', 'actors.css', 'app-workers.css', 'sql.css'],
    list: async () => (await import('./apps.js')).appsPage, detail: async () => (await import('./apps.js')).appPage,
  },
  {
    path: 'actors', title: 'Actors', group: 'Processing', styles: ['actors.css'],
    list: async () => (await import('./actors.js')).actorTypesPage, detail: async () => (await import('./actors.js')).actorsPage,
  },
  {
    path: 'sql', title: 'SQL', group: 'Processing', styles: ['sql.css'],
    list: async () => (await import('./sql.js')).sqlPage,
  },
  {
    path: 'queries', title: 'Queries', group: 'Processing', styles: ['sql.css'],
    list: async () => (await import('./queries.js')).queriesPage, detail: async () => (await import('./queries.js')).queryPage,
  },
  {
    path: 'connectors', title: 'Connectors', group: 'Processing', styles: ['connectors.css'],
    list: async () => (await import('./connectors.js')).connectorsPage, detail: async () => (await import('./connectors.js')).connectorPage,
  },
  {
    path: 'mirrors', title: 'Mirrors', group: 'Cluster', styles: ['admin.css', 'mirrors.css'],
    list: async () => (await import('./mirrors.js')).mirrorsPage, detail: async () => (await import('./mirrors.js')).mirrorPage,
  },
  {
    path: 'nodes', title: 'Nodes', group: 'Cluster', styles: ['admin.css'],
    list: async () => (await import('./nodes.js')).nodesPage, detail: async () => (await import('./nodes.js')).nodePage,
  },
  {
    path: 'balancer', title: 'Balancer', group: 'Cluster', styles: ['admin.css'],
    list: async () => (await import('./balancer.js')).balancerPage,
  },
  {
    path: 'backups', title: 'Backups', group: 'Cluster', styles: ['admin.css'],
    list: async () => (await import('./backups.js')).backupsPage,
  },
  {
    path: 'access', title: 'Access', group: 'Cluster', styles: ['admin.css'],
    list: async () => (await import('./access.js')).accessPage, detail: async () => (await import('./access.js')).accessPage,
  },
  {path: 'logs', title: 'Logs', group: 'Cluster', list: async () => (await import('./logs.js')).logsPage},
  {path: 'health', title: 'Health', group: 'Cluster', list: async () => (await import('./health.js')).healthPage},
];
